/** Removals in clusters with Go etcd. */

import { expect, test } from "vitest";
import { Cluster, type ClusterMember, type Kind, until } from "../../harness/cluster/cluster.js";

function remove(through: ClusterMember, { id }: ClusterMember) {
  return until("a healthy cluster", 30_000, () =>
    through.client.cluster.memberRemove(id).catch((error: Error) => {
      if (/unhealthy cluster/.test(error.message)) return undefined;
      throw error;
    }),
  );
}

async function withCluster(kinds: readonly Kind[], run: (members: readonly ClusterMember[]) => Promise<void>) {
  const cluster = await Cluster.start({ kinds });
  try {
    await cluster.moveLeader(cluster.members[0]);
    await run(cluster.members);
  } finally {
    await cluster.close();
  }
}

test.concurrent(
  "a removed Go leader of two serves no read that lacks a write of the survivor",
  () =>
    withCluster(["go", "ours"], async ([go, ours]) => {
      await remove(ours, go);
      await ours.client.kv.put("k", "new");
      const read = await go.client.kv.get("k", { timeoutMs: 1000 }).catch(() => "no response");
      expect(read).toBe("no response");
    }),
  60_000,
);

test.concurrent(
  "a Go member that was removed while it was down stops when our members refuse it",
  () =>
    withCluster(["ours", "ours", "go"], async ([leader, , go]) => {
      await go.process.stop();
      await remove(leader, go);
      await expect(go.process.boot()).rejects.toThrow("permanently removed");
    }),
  60_000,
);

test.concurrent.each<Kind[]>([
  ["ours", "go"],
  ["ours", "go", "go"],
])(
  "our leader removes itself and is killed, beside Go etcd (%#)",
  (...kinds) =>
    withCluster(kinds, async ([leader, survivor]) => {
      await remove(leader, leader);
      await leader.process.stop({ force: true });
      await until("a write", 20_000, () =>
        survivor.client.kv.put("k", "v", { timeoutMs: 1000 }).catch(() => undefined),
      );
    }),
  60_000,
);

test.concurrent.each<Kind[]>([
  ["go", "ours"],
  ["go", "ours", "go"],
  ["ours", "ours", "go"],
])(
  "our follower responds to its own removal beside Go etcd (%#)",
  (...kinds) =>
    withCluster(kinds, async ([, follower]) => {
      expect((await remove(follower, follower)).members).toHaveLength(kinds.length - 1);
    }),
  60_000,
);
