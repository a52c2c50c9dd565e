/** Adds a replica to a cluster of real processes, and uses it as clients do. */

import assert from "node:assert/strict";
import { connect, type EtcdClient } from "@etcd-ts/client";
import type { Member, MemberOptions } from "../member.js";
import { freePort } from "../ports.js";
import { commands, until } from "./cluster.js";

/** A replica is ready only when it has caught up. */
const readyTimeoutMs = 300_000;

/** Adds a learner through `voter`, and returns what starts it as a replica. */
export async function addReplica(
  voter: EtcdClient,
  flags: readonly string[] = [],
  name = "replica",
): Promise<MemberOptions> {
  const peerPort = await freePort();
  const { member: added, members } = await until("healthy cluster", 30_000, () =>
    voter.cluster.memberAdd([`http://127.0.0.1:${peerPort}`], { learner: true }).catch((error: Error) => {
      // Members count as healthy only after five seconds.
      if (!/unhealthy cluster/.test(error.message)) throw error;
      return undefined;
    }),
  );
  const initial = members.map((each) => `${each.id === added?.id ? name : each.name}=${each.peerUrls[0]}`).join();
  const joining = [`--initial-cluster=${initial}`, "--initial-cluster-state=existing", "--replica"];
  return { name, command: commands.ours, peerPort, flags: [...joining, ...flags], readyTimeoutMs };
}

/** Makes each kind of call through the replica alone, and rejects when one goes wrong. It leaves authentication on. */
export async function useReplica(replica: Member, own: EtcdClient, voter: EtcdClient): Promise<void> {
  assert.equal((await own.maintenance.status()).isLearner, true);
  await readAndWatch(own, voter);
  await useLeases(own);
  await useLocks(replica);
  assert.equal((await replica.get("/readyz"))?.status, 200);
  await own.auth.userAdd("root", "secret");
  await own.auth.userGrantRole("root", "root");
  await own.auth.enable();
  await assert.rejects(own.kv.get("key"), /user name is empty/);
  await using signedIn = connect(replica.endpoint, { credentials: { username: "root", password: "secret" } });
  await signedIn.keyspace("").put("key", "signed in");
  assert.equal((await signedIn.keyspace("").get("key"))?.value, "signed in");
}

async function readAndWatch(own: EtcdClient, voter: EtcdClient): Promise<void> {
  const first = (await own.kv.put("key", "0")).header.revision;
  const watcher = own.watch("key", { startRevision: first + 1 });
  for (let n = 1; n <= 50; n++) {
    await voter.kv.put("key", String(n));
    assert.equal(await own.kv.getText("key"), String(n));
  }
  const revisions: number[] = [];
  for await (const { events, header } of watcher) {
    if (events.length === 0 && header.revision === first + 51) break;
    revisions.push(...events.map(({ kv }) => kv?.modRevision ?? 0));
    if (events.length === 0 || revisions.length < 50) continue;
    await own.kv.put("other", "");
    watcher.requestProgress();
  }
  assert.deepEqual(
    revisions,
    Array.from({ length: 50 }, (_, n) => first + 1 + n),
  );
}

async function useLeases(own: EtcdClient): Promise<void> {
  const { id } = await own.lease.grant(60);
  await own.kv.put("leased", "", { lease: id });
  assert.equal((await own.lease.keepAliveOnce(id)).ttl, 60);
  assert.equal((await own.lease.timeToLive(id, { keys: true })).keys.length, 1);
  await own.lease.revoke(id);
  assert.equal((await own.kv.get("leased")).count, 0);
}

/** Through the HTTP gateway, which reaches the server's own lock and election services and its transactions. */
async function useLocks(replica: Member): Promise<void> {
  const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
    const response = await replica.post(`/v3/${path}`, JSON.stringify(body));
    assert.equal(response?.status, 200, response?.body);
    return JSON.parse(response.body);
  };
  const { ID: lease } = await post("lease/grant", { TTL: 60 });
  const { key } = await post("lock/lock", { name: btoa("lock"), lease });
  const { succeeded } = await post("kv/txn", { compare: [{ key, target: "LEASE", result: "EQUAL", lease }] });
  assert.equal(succeeded, true);
  await post("lock/unlock", { key });
  await post("election/campaign", { name: btoa("election"), lease, value: btoa("me") });
  assert.match(JSON.stringify(await post("election/leader", { name: btoa("election") })), new RegExp(btoa("me")));
}
