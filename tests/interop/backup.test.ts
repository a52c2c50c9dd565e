/** Backups of Go etcd, which keeps no journal: exact where a backup was taken, and labeled between. */

import { expect, test } from "vitest";
import { checkRandomHistory } from "../../harness/backups/random-history.js";
import { checkMembersAsSources } from "../../harness/backups/sources.js";

test("a restore equals the whole state at its revision, or says what is approximate, or names why it fails", async () => {
  const counts = await checkRandomHistory("go", 3, 120);
  for (const name of ["exact", "approximate", "restores"]) expect(counts[name], name).toBeGreaterThan(0);
});

test("a learner and a member without a quorum are backed up, and say so", () => checkMembersAsSources("go"));
