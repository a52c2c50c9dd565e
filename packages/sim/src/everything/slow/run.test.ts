/** A sample of `npm run sim -- --everything`. */

import { expect, test } from "vitest";
import { drawOptions, type Overrides } from "../../options.js";
import { simulate } from "../../simulation.js";

const all: Overrides = { everything: true, users: true, members: 3, clients: 2, heartbeatMs: 200 };

test.each([
  { way: "etcdctl recover", seed: 1, recoveries: 1 },
  { way: "a forced start", seed: 9, recoveries: 0 },
])("$way brings back a lost quorum", async ({ seed, recoveries }) => {
  const options = drawOptions(seed, {
    ...all,
    features: [],
    replicas: 0,
    join: "urls",
    seconds: 8,
    faults: [],
    incidents: ["lose-quorum"],
  });
  const counts = { clusters: 2, remedies: 1, recoveries };
  expect(await simulate(options)).toMatchObject({ violation: undefined, counts });
});

test("a member of three that is restarted goes through its whole clean stop", async () => {
  const options = drawOptions(3, { ...all, features: [], replicas: 0, seconds: 8, faults: [], incidents: ["restart"] });
  const { violation, counts } = await simulate(options);
  expect(violation).toBeUndefined();
  expect(counts!.cleanStops).toBeGreaterThan(0);
});

test("the same seed is the same run", async () => {
  const options = drawOptions(2, {
    ...all,
    features: ["backup"],
    members: 1,
    seconds: 5,
    incidents: ["manual-backup"],
  });
  const [first, second] = [await simulate(options), await simulate(options)];
  expect(first.counts!.restores).toBeGreaterThan(0);
  expect(second).toEqual(first);
});
