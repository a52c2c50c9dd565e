/**
 * Clusters of our members and Go's: each side leads, members are replaced by the other kind while puts go on, and at
 * every pause all members hold the same.
 *
 *   node build/tests/interop/mixed.js [--sample]
 */

import { EtcdClient } from "@etcd-ts/client";
import { Checks, report, type Totals } from "../../harness/checks/checks.js";
import { Cluster, type ClusterMember, type Kind, statusOf, until } from "../../harness/cluster/cluster.js";
import { Load, WatchRecord } from "../../harness/cluster/load.js";
import { changeUsers } from "./mixed-users.js";

/** Fails with what is wrong with the members now. */
async function pause(cluster: Cluster): Promise<void> {
  const hashes = await cluster.hashes();
  if (new Set(hashes.map(({ hash }) => hash)).size !== 1) {
    throw new Error(`the members differ: ${JSON.stringify(hashes)}`);
  }
}

function demand(condition: boolean, what: string): void {
  if (!condition) throw new Error(what);
}

/** Everything a client does, through each member, while each member leads. */
async function eachLeads(kinds: readonly Kind[]): Promise<void> {
  const cluster = await Cluster.start({ kinds, proxied: false });
  try {
    for (const leader of cluster.members) {
      await until(`${leader.name} leading`, 30_000, async () => {
        await cluster.moveLeader(leader).catch(() => undefined);
        return (await statusOf(leader))?.leader === leader.id ? true : undefined;
      });
      for (const member of cluster.members) await useMember(cluster, leader, member);
      await pause(cluster);
    }
    await versionIs(cluster, "3.7.0");
  } finally {
    await cluster.close();
  }
}

async function useMember(cluster: Cluster, leader: ClusterMember, member: ClusterMember): Promise<void> {
  const { client } = member;
  const key = `${leader.name}/${member.name}`;
  const { header } = await client.kv.put(key, "x".repeat(1000));
  for (const reader of cluster.members) {
    const { kvs } = await reader.client.kv.get(key);
    demand(kvs[0]?.modRevision === header.revision, `${reader.name} does not read what ${member.name} wrote`);
  }
  const { id } = await client.lease.grant(60);
  await client.kv.put(`${key}/leased`, "x", { lease: id });
  demand((await client.lease.keepAliveOnce(id)).ttl === 60, `${member.name} cannot renew a lease`);
  const left = await client.lease.timeToLive(id, { keys: true });
  const found = `${left.keys.length} keys, ${left.ttl} of ${left.grantedTtl} seconds left`;
  demand(left.keys.length === 1 && left.ttl > 50, `${member.name}, ${leader.name} leading: a lease with ${found}`);
  await client.lease.revoke(id);
  demand((await client.kv.get(`${key}/leased`)).count === 0, "a revoked lease's key is still there");
}

async function versionIs(cluster: Cluster, expected: string): Promise<void> {
  for (const member of cluster.members) {
    await until(`cluster version ${expected} at ${member.name}`, 20_000, async () => {
      const answer = await member.process.get("/version");
      return answer?.body.includes(`"etcdcluster":"${expected}"`) === true ? true : undefined;
    });
  }
}

/** One member after the other is replaced by the other kind, twice, under load. */
async function replaced(checks: Checks): Promise<void> {
  const cluster = await Cluster.start({ kinds: ["go", "go", "go"] });
  const watching = new EtcdClient({ endpoints: cluster.endpoints });
  const watch = new WatchRecord(watching, "replace/");
  const load = new Load({
    clients: () => cluster.members.map(({ client }) => client),
    writers: 3,
    prefix: "replace/",
    pauseMs: 50,
  });
  try {
    await watch.created;
    for (const [from, to] of [
      ["go", "ours"],
      ["ours", "go"],
    ] as const) {
      for (const leaving of cluster.members.filter(({ kind }) => kind === from)) {
        await checks.run(`${leaving.name} is replaced by one of ${to}`, async () => {
          load.start();
          const learner = await cluster.add(to, { learner: true });
          await until(`promotion of ${learner.name}`, 30_000, async () => {
            const through = (await cluster.leader()).client;
            return through.cluster.memberPromote(learner.id).catch((error: Error) => {
              if (/in sync with leader|unhealthy/.test(error.message)) return undefined;
              throw error;
            });
          });
          await cluster.remove(leaving);
          watching.setEndpoints(cluster.endpoints);
          await cluster.leader();
          await load.more(20);
          await load.stop();
          await pause(cluster);
          for (const member of cluster.members) {
            const wrong = await load.check(member.client);
            demand(wrong.length === 0, `${member.name}: ${wrong.slice(0, 3).join("; ")}`);
          }
          const wrong = await watch.check(watching);
          demand(wrong.length === 0, wrong.join("; "));
        });
      }
    }
  } finally {
    await load.stop();
    watching.close();
    await watch.close();
    await cluster.close();
  }
}

/** `changes` are made to users and roles in each cluster that has them changed. */
export async function run({ changes = 200, seed = 1, isSample = false } = {}): Promise<Totals> {
  const checks = new Checks();
  await checks.run("one of three is Go's, each leads", () => eachLeads(["ours", "ours", "go"]));
  if (isSample) return checks;
  await checks.run("two of three are Go's, each leads", () => eachLeads(["go", "ours", "go"]));
  for (const kinds of [
    ["ours", "ours", "go"],
    ["go", "ours", "go"],
  ] as const) {
    await checks.run(`${changes} changes of users and roles on ${kinds.join(", ")}`, () =>
      changeUsers(kinds, { changes, seed }),
    );
  }
  await checks.run("a cluster of Go's becomes one of ours and goes back", () => replaced(checks));
  return checks;
}

if (import.meta.filename === process.argv[1]) {
  process.exitCode = report(await run({ isSample: process.argv.includes("--sample") }));
}
