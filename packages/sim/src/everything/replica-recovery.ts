/** The way for Go etcd and earlier releases to recover a lost quorum, if a replica has the most writes. */

import { restoreSnapshot } from "@etcd-ts/server/internal";
import type { Node } from "../cluster.js";
import { founderCount } from "../join-setup.js";
import { snapshotOf } from "../restore.js";
import { beginHistory } from "./backup-operator.js";
import type { Site } from "./site.js";

const file = "/replica.db";

/** Founds a new cluster from a snapshot of the replica. That cluster must have all that the replica had applied. */
export async function recoverFromReplica(site: Site, { member }: Node): Promise<void> {
  const { timeline, timelines, cluster } = site;
  if (member === undefined || timeline === undefined) return;
  const index = member.appliedIndex + timeline.indexOffset;
  const snapshot = await snapshotOf(member);
  const nodes = site.replaceMachines();
  const founders = nodes.slice(0, founderCount(site.options));
  site.restoredSnapshot = { timeline, index };
  for (const node of founders) {
    const { env, process } = site.tool(node);
    node.machine.disk.put(file, snapshot);
    await restoreSnapshot(env, {
      ...{ file, skipHashCheck: true, bumpRevision: "start" },
      ...{ name: node.name, advertisedPeerUrls: [node.peerUrl], dataDir: `/${node.name}`, walDir: undefined },
      initialCluster: founders.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(","),
      initialClusterToken: `restored-${timelines.length}`,
    });
    process.kill();
  }
  for (const node of nodes) cluster.boot(node);
  if (site.has("backup")) await beginHistory(site);
}
