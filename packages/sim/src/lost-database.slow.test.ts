/** A member whose database is lost rebuilds it from its log or refuses to start; it never goes on with other data. */

import { expect, test } from "vitest";
import { drawOptions } from "./options.js";
import { lagging, regressionOverrides, small } from "./regression/recorded-runs.js";
import { simulate } from "./simulation.js";

test.each([
  { restored: true, snapshotCount: 100_000 },
  { restored: true, snapshotCount: 10 },
  { restored: false, snapshotCount: 100_000 },
  { restored: false, snapshotCount: 10 },
])("restored: $restored, a snapshot record every $snapshotCount entries", async (options) => {
  const faults = ["lose-database", "kill", "isolate"] as const;
  const overrides = {
    ...regressionOverrides,
    ...lagging,
    requestsPerSecond: 5,
    ...options,
    faults,
    faultIntervalMs: 500,
  };
  const { violation, steps } = await simulate(drawOptions(1, overrides));
  expect(violation).toBeUndefined();
  expect(steps.filter(({ text }) => text.startsWith("lose-database")).length).toBeGreaterThan(2);
});

test.each([1, 3])("a member of %i keeps its database when CURRENT is lost", async (members) => {
  const overrides = { ...regressionOverrides, ...small, members, restored: true, faults: ["lose-current"] as const };
  const { violation, steps } = await simulate(drawOptions(1, overrides));
  expect(violation).toBeUndefined();
  expect(steps.length).toBeGreaterThan(2);
});
