/** What the restore of a snapshot and the restore to a point in time have in common. */

import assert from "node:assert/strict";
import { apiServerPort } from "./api-server.js";
import { type Cluster, page } from "./cluster.js";
import type { Machine } from "./machine.js";
import type { Write } from "./writer.js";

/**
 * Stops all control planes, calls `restoreOn` for each, and starts them again. `restoreOn` returns the revision that it
 * has restored. Afterwards exactly the writes up to that revision must exist. Returns the others.
 */
export async function restore(
  cluster: Cluster,
  name: string,
  restoreOn: (machine: Machine) => Promise<number>,
): Promise<readonly Write[]> {
  const { members, writer } = cluster;
  let undone: readonly Write[] = [];
  await cluster.step(name, [], async () => {
    await Promise.all(members.map((machine) => machine.run(page.block("mv /etc/kubernetes/manifests/{etcd,"))));
    await writer.stop();
    const revisions = await Promise.all(members.map(restoreOn));
    assert.equal(new Set(revisions).size, 1, `the members have restored the revisions ${revisions}`);
    undone = writer.forget(({ revision }) => revision > Math.max(...revisions));
    assert(undone.length > 0, "the restore had no write to undo");
    assert(writer.acknowledged.length > 0, "the restore had no write to keep");
    for (const machine of members) await machine.run(page.block("mv /etc/kubernetes/{etcd,"));
  });
  for (const machine of members) {
    const listed = await machine.run(`${kubectlAt(machine)} get configmaps --output=name`);
    for (const write of undone) assert(!listed.includes(write.name), `${machine.name} still lists ${write.name}`);
  }
  return undone;
}

/** The command that uses this machine's API server, and not the load balancer. */
export function kubectlAt({ address }: Machine): string {
  return `kubectl --server=https://${address}:${apiServerPort}`;
}
