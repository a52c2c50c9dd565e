/** A member whose database is lost rebuilds it from its log or refuses to start; it never goes on with other data. */

import { expect, test } from "vitest";
import { databasesOf } from "../damage.js";
import { drawOptions } from "../options.js";
import { lagging, regressionOverrides, small } from "../regression/recorded-runs.js";
import { DatabaseContent } from "../sim-database.js";
import { simulate } from "../simulation.js";
import { Scenario } from "../testing/scenario.js";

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

// A backup takes a member that has started behind it for another cluster's, and begins a history that is not current.
test.each([
  { damage: "lost", snapshotCount: 100_000 },
  { damage: "lost", snapshotCount: 10 },
  { damage: "unreadable", snapshotCount: 10 },
] as const)("a member with its log does not start behind its backups: %o", async ({ damage, snapshotCount }) => {
  const scenario = new Scenario(1, { ...regressionOverrides, ...small, snapshotCount });
  const node = await scenario.leader();
  for (let i = 0; i < 30; i++) await scenario.put(node);
  await scenario.run(2000);
  const { openedIndex, end } = node.member!.journal;
  expect(openedIndex).toBeLessThan(end.index);
  scenario.cluster.crash(node, { losesPower: false, downMs: 100 });
  node.wasDamaged = true;
  for (const [path] of databasesOf(node)) node.machine.databases.set(path, DatabaseContent[damage]());
  await scenario.until("a restart", 30_000, () => node.serving);
  expect(node.member!.journal.openedIndex).toBe(end.index);
});
