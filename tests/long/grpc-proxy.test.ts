/** `etcd grpc-proxy start`: many clients before one cluster. */

import { watch } from "@etcd-ts/api";
import { compare, EtcdClient, type EtcdClientOptions, op, toText, type Watcher } from "@etcd-ts/client";
import { GrpcChannel } from "@etcd-ts/grpc";
import { afterEach, expect, it } from "vitest";
import { ourServer } from "../../harness/checks/comparison.js";
import { Member, splitCommand } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { ProgramBeside } from "../../harness/programs/program-beside.js";

/** Far more bytes than wait for a client anywhere between. */
const putCount = 200;
const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function startMember(): Promise<Member> {
  const member = await Member.start({ name: "behind", command: splitCommand(ourServer) });
  closers.push(() => member.close());
  return member;
}

/** Its endpoint. */
async function startProxy(member: Member, ...flags: string[]): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const own = [`--listen-addr=${address}`, `--advertise-client-url=${address}`, `--endpoints=${member.endpoint}`];
  const proxy = await ProgramBeside.start(["grpc-proxy", "start", ...own, ...flags], "started gRPC proxy");
  closers.push(() => proxy.close());
  return address;
}

function clientOf(endpoint: string, options: Partial<EtcdClientOptions> = {}): EtcdClient {
  const client = new EtcdClient({ endpoints: [endpoint], ...options });
  closers.push(() => client.close());
  return client;
}

function withResolvers(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = (): void => {};
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

/** Key and value of the next `count` events. */
async function nextEvents(watcher: Watcher, count: number): Promise<string[]> {
  const seen: string[] = [];
  for await (const { events } of watcher) {
    seen.push(
      ...events.map(({ kv }) => `${toText(kv?.key ?? new Uint8Array())}=${toText(kv?.value ?? new Uint8Array())}`),
    );
    if (seen.length >= count) return seen;
  }
  return seen;
}

async function watchersOf(member: Member): Promise<number> {
  const metrics = (await member.get("/metrics"))?.body ?? "";
  return Number(/^etcd_debugging_mvcc_watcher_total (\S+)$/m.exec(metrics)?.[1]);
}

it("asks a member once for what many watch, from wherever each of them begins", async () => {
  const member = await startMember();
  const proxy = await startProxy(member);
  const [writer, clients] = [clientOf(member.endpoint), Array.from({ length: 8 }, () => clientOf(proxy))];
  const { header } = await writer.kv.put("k/0", "old");
  const now = clients.map((client) => client.watch("k/", { prefix: true }));
  await Promise.all(now.map(({ created }) => created));
  const past = clients.map((client) => client.watch("k/", { prefix: true, startRevision: header.revision }));
  const future = clients.map((client) => client.watch("k/", { prefix: true, startRevision: header.revision + 2 }));
  await Promise.all([...past, ...future].map(({ created }) => created));
  await writer.kv.put("k/1", "new");
  await writer.kv.put("k/2", "newer");
  for (const watcher of past) expect(await nextEvents(watcher, 3)).toEqual(["k/0=old", "k/1=new", "k/2=newer"]);
  for (const watcher of future) expect(await nextEvents(watcher, 1)).toEqual(["k/2=newer"]);
  for (const watcher of now) expect(await nextEvents(watcher, 2)).toEqual(["k/1=new", "k/2=newer"]);
});

it("holds nobody up for a client that does not read, and leaves nothing out when it does", async () => {
  const member = await startMember();
  const proxy = await startProxy(member);
  const writer = clientOf(member.endpoint);
  const seen: number[] = [];
  const channel = new GrpcChannel({ target: { host: "127.0.0.1", port: Number(proxy.replace(/^.*:/, "")) } });
  closers.push(() => channel.close());
  const { promise: isCreated, resolve: onCreated } = withResolvers();
  const { promise: isWhole, resolve: onWhole } = withResolvers();
  const { request, response, path } = watch.watch;
  const slow = channel.open(
    path,
    {},
    {
      onMessage(bytes) {
        const { created, events } = response.decode(bytes.slice());
        if (created) onCreated();
        seen.push(...events.map(({ kv }) => kv?.version ?? 0));
        if (seen.length === putCount) onWhole();
      },
      onEnd: () => {},
    },
  );
  const create = { requestUnion: { kind: "createRequest", value: { key: new TextEncoder().encode("k") } } } as const;
  slow.send(request.size(create), (target, offset) => void request.encode(create, target, offset));
  await isCreated;
  slow.pauseReceiving();
  const fast = clientOf(proxy).watch("k");
  await fast.created;
  const value = new Uint8Array(256 * 1024);
  for (let i = 0; i < putCount; i++) await writer.kv.put("k", value);
  expect(await nextEvents(fast, putCount)).toHaveLength(putCount);
  expect(seen.length).toBeLessThan(putCount);
  slow.resumeReceiving();
  await isWhole;
  expect(seen).toEqual(Array.from({ length: putCount }, (_, i) => i + 1));
});

it("tells how far a watch is when it is asked", async () => {
  const member = await startMember();
  const client = clientOf(await startProxy(member));
  const watcher = client.watch("quiet");
  await watcher.created;
  const { header } = await client.kv.put("other", "v");
  client.requestProgress();
  const { value } = await watcher.next();
  expect(value).toMatchObject({ events: [], header: { revision: header.revision } });
});

it("gives the member back the watches that have joined another", async () => {
  const member = await startMember();
  const proxy = await startProxy(member);
  const watchers = Array.from({ length: 20 }, () => clientOf(proxy).watch("k"));
  await Promise.all(watchers.map(({ created }) => created));
  // A cancelled watch is gone once the member has taken the request after it.
  await expect.poll(() => watchersOf(member), { timeout: 30_000 }).toBe(1);
});

it("shows and writes the keys of its namespace only", async () => {
  const member = await startMember();
  const inside = clientOf(await startProxy(member, "--namespace=app/"));
  const outside = clientOf(member.endpoint);
  await outside.kv.put("a", "not seen");
  await outside.kv.put("b", "not seen");
  const watcher = inside.watch("", { fromKey: true });
  await watcher.created;
  const { id } = await inside.lease.grant(100);
  const { succeeded } = await inside.kv.txn({
    compare: [compare.version("a", "=", 0)],
    success: [op.put("a", "seen", { lease: id }), op.get("a")],
  });
  expect(succeeded).toBe(true);
  expect(await nextEvents(watcher, 1)).toEqual(["a=seen"]);
  const { kvs } = await inside.kv.get("", { prefix: true });
  expect(kvs.map(({ key }) => toText(key))).toEqual(["a"]);
  expect((await inside.lease.timeToLive(id, { keys: true })).keys.map(toText)).toEqual(["a"]);
  expect(await outside.kv.getText("app/a")).toBe("seen");
  await inside.kv.delete("", { fromKey: true });
  expect((await outside.kv.get("", { prefix: true })).kvs.map(({ key }) => toText(key))).toEqual(["a", "b"]);
  await expect(inside.kv.put("", "x")).rejects.toMatchObject({ reason: "emptyKey" });
});

it("lets each client do what its own user may", async () => {
  const member = await startMember();
  const proxy = await startProxy(member);
  const direct = clientOf(member.endpoint);
  await direct.auth.userAdd("root", "pw");
  await direct.auth.userGrantRole("root", "root");
  await direct.auth.userAdd("guest", "pw");
  await direct.auth.enable();
  const root = clientOf(proxy, { credentials: { username: "root", password: "pw" } });
  const guest = clientOf(proxy, { credentials: { username: "guest", password: "pw" } });
  const watched = root.watch("k");
  await watched.created;
  await expect(guest.watch("k").created).rejects.toMatchObject({ reason: "permissionDenied" });
  await expect(guest.kv.put("k", "v")).rejects.toMatchObject({ reason: "permissionDenied" });
  await root.kv.put("k", "v");
  expect(await nextEvents(watched, 1)).toEqual(["k=v"]);
});

it("knows the other proxies of its prefix", async () => {
  const member = await startMember();
  const flags = ["--resolver-prefix=proxies", "--resolver-ttl=60"];
  const proxies = [await startProxy(member, ...flags), await startProxy(member, ...flags)];
  const client = clientOf(proxies[0] ?? "");
  const listed = async () => (await client.cluster.memberList()).members.flatMap(({ clientUrls }) => clientUrls).sort();
  await expect.poll(listed, { timeout: 30_000 }).toEqual(proxies.sort());
});

it("starts with serializable ordering before a cluster that requires authentication", async () => {
  const member = await startMember();
  const { auth, kv } = clientOf(member.endpoint);
  await kv.put("k", "v");
  await auth.userAdd("root", "secret");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  const proxy = await startProxy(member, "--experimental-serializable-ordering");
  const root = clientOf(proxy, { credentials: { username: "root", password: "secret" } });
  expect(await root.kv.getText("k", { serializable: true })).toBe("v");
  await expect(clientOf(proxy).kv.get("k")).rejects.toMatchObject({ reason: "userEmpty" });
});
