/** Random lives of a cluster, and every revision of them restored. `npm run soak -- backups` runs many more. */

import { expect, test } from "vitest";
import { checkContinuousHistory } from "../../harness/backups/continuous-history.js";
import { checkRandomHistory } from "../../harness/backups/random-history.js";

test("a restore equals the whole state at its revision, or says what is approximate, or names why it fails", async () => {
  const total = {};
  for (const seed of [1, 2, 3]) {
    for (const [name, count] of Object.entries(await checkRandomHistory("ours", seed, 120))) {
      total[name] = (total[name] ?? 0) + count;
    }
  }
  expect(total.exact).toBeGreaterThan(150);
  expect(total.histories).toBeGreaterThan(3);
  for (const name of ["approximate", "refused", "restarts", "restores"]) expect(total[name], name).toBeGreaterThan(0);
});

test("the same holds under continuous, encrypted backup with changes of leader and a store that fails", async () => {
  const counts = await checkContinuousHistory(3, 100);
  expect(counts.exact).toBeGreaterThan(10);
  expect(counts.leaderChanges).toBeGreaterThan(1);
  expect(counts.merged).toBeGreaterThan(0);
});
