/** `etcdctl backup` from each kind of member that `snapshot save` works with, into one directory. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, historiesIn } from "@etcd-ts/backup";
import { Cluster, type ClusterMember, type Kind } from "../cluster/cluster.js";
import { restoredStateOf, stateOf } from "./state.js";
import { runTool } from "./subject.js";

/** Throws an `AssertionError`. */
export async function checkMembersAsSources(kind: Kind): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-backups-"));
  const cluster = await Cluster.start({ kinds: [kind], flags: ["--strict-reconfig-check=false"] });
  const backUp = async ({ process }: ClusterMember, ...flags: readonly string[]): Promise<string> =>
    (await runTool("etcdctl", `--endpoints=${process.endpoint}`, "backup", directory, ...flags)).stdout;
  try {
    const voter = await cluster.leader();
    const learner = await cluster.add(kind, { learner: true });
    const { kv, lease } = voter.client;
    await kv.put("a", "1");
    await cluster.caughtUp();
    assert.match(await backUp(learner), /^All up to revision 2 .*, a learner: the cluster may have later revisions\n/s);

    await lease.grant(1000, { id: 1n });
    await kv.put("a", "2", { lease: 1n });
    assert.match(await backUp(voter), /^Revisions 3 to 3 saved .* found identical\n/);

    // Two voters, of which one stops: the other has no quorum.
    const second = learner;
    await cluster.caughtUp();
    await voter.client.cluster.memberPromote(second.id);
    await kv.put("a", "3");
    await cluster.caughtUp();
    const state = await stateOf(voter.client);
    await voter.process.stop({ force: true });
    const output = await backUp(second, "--command-timeout=6s");
    assert.match(output, /^Revisions 4 to 4 saved .*, which has no quorum: the cluster may have later revisions\n/s);

    const point = await findRestorePoint(directory, undefined);
    assert.deepEqual([await restoredStateOf(point), point.approximate], [state, []]);
    assert.equal((await historiesIn(directory)).length, 1);
  } finally {
    await cluster.close();
    rmSync(directory, { recursive: true });
  }
}
