import { describe, expect, test } from "vitest";
import { drawOptions } from "../options.js";
import { bugs } from "../regression/bugs.js";
import { compileModule } from "../regression/compile.js";
import { hunt } from "../regression/hunt.js";
import { regressionOverrides } from "../regression/recorded-runs.js";
import { simulate } from "../simulation.js";

/**
 * What the simulator has found in this server; each is fixed and kept as a regression bug: with the bug the recorded
 * run fails, without it passes.
 */
const finds = [
  {
    find: "a leader that removed itself from a cluster of two stopped before the other voter knew that it was committed",
    bug: "removed-leader-stops-at-once",
  },
  {
    find: "a leader that was paused beyond an election proposed to revoke leases that its successor had extended",
    bug: "stale-leader-revokes",
  },
  {
    find: "a leader that lost and regained leadership while it was being confirmed revoked leases that were renewed since",
    bug: "revokes-of-earlier-term",
  },
  {
    find: "a leader that was paused beyond an election renewed a lease that a client had revoked at its successor",
    bug: "stale-leader-renews",
  },
  {
    find: "a record whose length field filled its sector, and was lost with it, was taken for damage",
    bug: "torn-length-refused",
  },
  {
    find: "a batch whose sync failed twice, the second time at a start, was taken for durable by the next start",
    bug: "rewritten-batch-marked",
  },
  {
    find: "the second voter of a cluster asked a learner that was behind, and never joined",
    bug: "joins-by-first-response",
  },
];

describe("finds", () => {
  for (const { find, bug: name } of finds) {
    const replay = bugs.find((one) => one.name === name)?.replay;
    if (replay === undefined) continue;
    test(`${find}: no more`, async () => {
      const { seed, overrides } = replay;
      const { violation } = await simulate(drawOptions(seed, { ...regressionOverrides, ...overrides }));
      expect(violation).toBeUndefined();
    });
  }
});

test("a bug that does not parse is an error", () => {
  expect(() => compileModule("const = 1;", { path: "raft/src/x.ts" })).toThrow("raft/src/x.ts does not parse");
});

/** Shows that the machinery works. `npm run regressions -- --recorded` replays every bug. */
test("a past bug is found again", async () => {
  const bug = bugs.find(({ name }) => name === "commit-without-quorum")!;
  const { seed, overrides } = bug.replay!;
  // A seed belongs to one commit, so the seeds after it are tried too.
  const { found } = await hunt(bug, {
    firstSeed: seed,
    seedsMax: 40,
    overrides: { ...regressionOverrides, ...overrides },
    skipsCleanRun: true,
  });
  expect(found).toBeDefined();
});
