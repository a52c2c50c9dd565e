/** No guard fires on heavy but legitimate use by Go's client. `npm run soak -- heavy-use` has the full counts. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { buildHeavyUse, useHeavily } from "../../harness/clients/heavy-use.js";
import { Member } from "../../harness/member.js";

let member: Member;

beforeAll(async () => {
  await buildHeavyUse();
  member = await Member.start({ name: "heavy", command: [process.execPath, "bin/etcd"], flags: ["--unsafe-no-fsync"] });
});

afterAll(() => member?.close());

test.each([
  "watch-cancel 2000",
  "mutex 100",
  "short-deadlines 4000",
  "large-metadata 4",
  "large-events 300 1",
  "large-ranges 32 40",
  "streams 5000",
])("%s", async (scenario) => {
  await useHeavily(member.endpoint, scenario);
  const metrics = await (await fetch(`http://${member.endpoint}/metrics`)).text();
  expect(new Set(metrics.match(/(?<=^etcd_ts_client_limits_reached_total\S+ ).*/gm))).toEqual(new Set(["0"]));
});
