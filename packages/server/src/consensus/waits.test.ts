import { expect, test } from "vitest";
import { Waits } from "./waits.js";

test.each([
  ["a late tick beside long work", 400, 1, true],
  ["a late tick of a process that was stopped", 400, 0, false],
  ["long work that delays no tick", 100, 1, false],
])("whether %s excuses a leader", (_name, idleMs, slices, expected) => {
  const waits = new Waits({
    raft: { id: 1n, lead: 1n, term: 2, committed: 0, lastIndex: 0, stableIndex: 0 },
    applier: { index: 0 },
    ...{ heartbeatMs: 100, electionTimeoutMs: 1000, longWorkSlices: () => slices },
  });
  waits.tick(1000, idleMs);
  // The same slices do not count twice.
  waits.tick(2000, 1000);
  expect(waits.overworkedAtMs).toBe(expected ? 1000 : Number.NEGATIVE_INFINITY);
});
