/** Where `@etcd-ts/client/compat/etcd3` does otherwise than the npm package `etcd3`: the tables of docs/guides/etcd3.md. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { isEtcdError } from "@etcd-ts/client";
import {
  Etcd3,
  EtcdLeaseInvalidError,
  GRPCDeadlineExceededError,
  type IKeyValue,
  Isolation,
} from "@etcd-ts/client/compat/etcd3";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { type Server, subject } from "../../harness/contract/client-servers.js";
import { CuttableProxy } from "../../harness/network/proxy.js";

let server: Server;
let client: Etcd3;
/** Connected through the proxy. */
let distant: Etcd3;
let proxy: CuttableProxy;

beforeAll(async () => {
  server = await subject.start();
  const { hostname, port } = new URL(server.endpoint);
  proxy = await CuttableProxy.start({ host: hostname, port: Number(port) });
  client = new Etcd3({ hosts: server.endpoint });
  distant = new Etcd3({ hosts: `127.0.0.1:${proxy.port}` });
});
afterAll(async () => {
  client?.close();
  distant?.close();
  await proxy?.close();
  await server?.close();
});
beforeEach(async () => {
  await client.delete().all();
});

it("a write whose connection breaks is done once at most, and the error says what is known", async () => {
  const watcher = await client.watch().key("counted").create();
  const [rounds, writesMax] = [10, 50];
  let done = 0;
  const outcomes: unknown[] = [];
  for (let round = 0; round < rounds; round++) {
    // Cut when etcd has done the first of them, whose answers are on their way.
    watcher.once("put", () => proxy.cut());
    const writes = Array.from({ length: writesMax }, () => distant.put("counted").value(round).exec());
    for (const result of await Promise.allSettled(writes)) {
      if (result.status === "fulfilled") done++;
      else outcomes.push(isEtcdError(result.reason.cause) ? result.reason.cause.outcome : result.reason);
    }
  }
  await watcher.cancel();
  const version = Number((await client.get("counted").exec()).kvs[0]?.version);
  const unknown = outcomes.filter((outcome) => outcome === "unknown").length;
  expect(outcomes.filter((outcome) => outcome !== "unknown" && outcome !== "notDone")).toEqual([]);
  expect([version >= done, version <= done + unknown]).toEqual([true, true]);
});

it("a watch has every event once, whenever its connection breaks", async () => {
  const { revision } = (await client.put("k").value("0")).header;
  for (let value = 1; value < 50; value++) await client.put("k").value(value);
  const watcher = distant.watch().key("k").startRevision(revision).watcher();
  const seen: number[] = [];
  const all = new Promise<void>((resolve) => {
    watcher.on("put", ({ value }: IKeyValue) => {
      if (seen.push(Number(value)) === 100) resolve();
    });
  });
  watcher.on("connected", () => {
    if (proxy.accepted < 6) proxy.cut();
  });
  for (let value = 50; value < 100; value++) {
    await client.put("k").value(value);
    if (value % 10 === 0) proxy.cut();
  }
  await all;
  expect(seen).toEqual(Array.from({ length: 100 }, (_, value) => value));
  await watcher.cancel();
});

it("a lock that was not had is left to others at once", async () => {
  const lock = client.lock("l").options({ deadline: 1 });
  await expect(lock.acquire()).rejects.toThrow(GRPCDeadlineExceededError);
  const id = await lock.leaseId();
  const isThere = async () => (await client.leaseClient.leaseLeases()).leases.some(({ ID }) => ID === id);
  while (await isThere());
  await (await client.lock("l").acquire()).release();
});

it("who has resigned, or has lost its lease, is not elected any more", async () => {
  const election = client.election("e", 1);
  const leader = client.election("e").campaign("leader");
  await leader.wait();
  expect(await leader.wait()).toBe(leader);
  const [resigned, lost, next] = [election.campaign("resigned"), election.campaign("lost"), election.campaign("next")];
  const elected: string[] = [];
  resigned.on("elected", () => elected.push("resigned"));
  lost.on("elected", () => elected.push("lost"));
  await Promise.all([resigned, lost, next].map((campaign) => campaign.proclaim(`${elected.length}`)));
  await resigned.resign();
  const isLost = new Promise((resolve) => lost.on("error", resolve));
  const key = await lost.getCampaignKey();
  await client.leaseClient.leaseRevoke({ ID: key.slice(key.lastIndexOf("/") + 1) });
  expect(await isLost).toBeInstanceOf(EtcdLeaseInvalidError);
  await leader.resign();
  await next.wait();
  expect(elected).toEqual([]);
  await next.resign();
});

it("a software transaction writes keys that were changed after others it reads, but not since it began", async () => {
  await client.put("older").value("1");
  await client.put("newer").value("1");
  await client.stm({ retries: 0 }).transact(async (tx) => {
    await tx.get("older");
    await tx.put("newer").value("2");
  });
  const late = client.stm({ retries: 0 }).transact(async (tx) => {
    await tx.get("absent");
    await client.put("newer").value("3");
    await tx.put("newer").value("4");
  });
  await expect(late).rejects.toThrow("A conflict occurred");
});

it("a software transaction touches keys without losing what it or others write", async () => {
  await client.put("k").value("1");
  await client.put("l").value("1");
  const stm = client.stm({ isolation: Isolation.ReadCommitted });
  const seen = await stm.transact(async (tx) => {
    await tx.put("k").touch();
    await tx.put("l").value("2");
    await tx.put("l").touch();
    await client.put("k").value("2");
    await expect(stm.transact(() => {})).rejects.toThrow("another transact() call is active");
    return [await tx.get("k"), await tx.get("l")];
  });
  expect([seen, await client.getAll()]).toEqual([["2", "2"], { k: "2", l: "2" }]);
});

it("a software transaction of a namespace fetches the namespace's keys", async () => {
  await client.put("a/k").value("inner");
  const stm = client.namespace("a/").stm({ prefetch: ["k"], retries: 0 });
  const read = stm.transact(async (tx) => {
    const value = await tx.get("k");
    await client.put("k").value("outer");
    return value;
  });
  expect(await read).toBe("inner");
});

it("closing a client ends what it does, without errors that nobody listens for", async () => {
  const own = new Etcd3({ hosts: server.endpoint });
  const leader = client.election("e").campaign("leader");
  await leader.wait();
  const observer = await own.election("e").observe();
  const waiting = own.election("e").campaign("waiting").wait();
  const watcher = await own.watch().prefix("election/e/").startRevision("1").create();
  const ended = once(watcher, "end");
  own.close();
  await ended;
  await expect(waiting).rejects.toThrow("the client was already closed");
  await observer.cancel();
  await leader.resign();
});

it("the hash of the keys can be asked for", async () => {
  expect((await client.maintenance.hashKV({ revision: 0 })).hash).toEqual(expect.any(Number));
});

// As `etcd3`: on a busy machine the first connection takes its time.
it("the first call waits for a server that is slow to answer", async () => {
  const { hostname, port } = new URL(server.endpoint);
  // Longer than a call waits for a server that is gone.
  const slowly = createServer((socket) => {
    const upstream = connect(Number(port), hostname);
    for (const end of [socket, upstream]) end.on("error", () => {});
    setTimeout(() => socket.pipe(upstream).pipe(socket), 1_500);
  });
  await once(slowly.listen(0, "127.0.0.1"), "listening");
  const patient = new Etcd3({ hosts: `127.0.0.1:${(slowly.address() as AddressInfo).port}` });
  try {
    expect(await patient.get("nothing")).toBeNull();
  } finally {
    patient.close();
    slowly.close();
  }
});
