import { auth, errorSpecs, kv, watch } from "@etcd-ts/api";
import type { WatchRequest, WatchResponseInit } from "@etcd-ts/api/etcdserverpb";
import { describe, expect, it } from "vitest";
import { EtcdClient } from "./client.js";
import { settle } from "./testing/fake-clock.js";
import { ScriptedServer, type ServerStream } from "./testing/scripted-server.js";
import { waitingBytesMax } from "./watcher.js";

const key = new TextEncoder().encode("k");
type Stream = ServerStream<WatchRequest, WatchResponseInit>;

/** Events of the key at these revisions. */
function events(...revisions: readonly number[]) {
  return revisions.map((modRevision) => ({ kv: { key, modRevision } }));
}

function creates({ requests }: Stream) {
  return requests.flatMap(({ requestUnion }) => (requestUnion?.kind === "createRequest" ? [requestUnion.value] : []));
}

function cancels({ requests }: Stream) {
  return requests.flatMap(({ requestUnion }) =>
    requestUnion?.kind === "cancelRequest" ? [requestUnion.value.watchId] : [],
  );
}

function accept(stream: Stream, watchId: bigint, revision: number): void {
  stream.send({ header: { revision }, watchId, created: true });
}

async function revisionsOf(
  watcher: AsyncIterator<{ events: readonly { kv?: { modRevision: number } | undefined }[] }>,
) {
  const { value } = await watcher.next();
  return value.events.map((event: { kv?: { modRevision: number } }) => event.kv?.modRevision);
}

describe("watches", () => {
  it("share a stream, and get what is theirs", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const [a, b] = [server.client.watch("a"), server.client.watch("b", { prefix: true, startRevision: 4 })];
    await settle();
    expect(streams.length).toBe(1);
    const stream = streams[0]!;
    accept(stream, 1n, 9);
    await settle();
    expect(creates(stream)).toMatchObject([
      { watchId: 1n, startRevision: 0, fragment: true },
      { watchId: 2n, startRevision: 4, rangeEnd: new TextEncoder().encode("c") },
    ]);
    accept(stream, 2n, 9);
    stream.send({ header: { revision: 12 }, watchId: 2n, events: events(5, 12) });
    stream.send({ header: { revision: 13 }, watchId: 1n, events: events(13) });
    expect((await a.created).revision).toBe(9);
    expect(await revisionsOf(b)).toEqual([5, 12]);
    expect(await revisionsOf(a)).toEqual([13]);
  });

  it("take no progress for their own that was reported before they were registered", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    server.client.watch("a");
    await settle();
    accept(streams[0]!, 1n, 9);
    server.client.requestProgress();
    const [fresh, replaying] = [server.client.watch("b"), server.client.watch("c", { startRevision: 2 })];
    streams[0]!.send({ header: { revision: 9 }, watchId: -1n });
    accept(streams[0]!, 2n, 9);
    accept(streams[0]!, 3n, 9);
    streams[0]!.send({ header: { revision: 9 }, watchId: 3n, events: events(5) });
    expect(await revisionsOf(replaying)).toEqual([5]);
    expect(fresh.nextRevision).toBe(10);
  });

  it.each([
    ["times out", "never"],
    ["meets an overloaded member", { status: errorSpecs.requestTooManyRequests }],
  ] as const)("outlive a login that %s, but not a wrong password", async (_, failure) => {
    const server = new ScriptedServer();
    const { transport, clock } = server;
    const client = new EtcdClient({ transport, clock, timeoutMs: 5000, credentials: { username: "u", password: "p" } });
    const wrongPassword = { status: errorSpecs.authFailed };
    server.unary(auth.authenticate, failure, { token: "1" }, failure, { token: "2" }, wrongPassword);
    const streams = server.stream(watch.watch);
    const watcher = client.watch("k");
    await clock.advance(6000);
    streams[0]?.end(errorSpecs.invalidAuthToken);
    await clock.advance(6000);
    expect(streams.length).toBe(2);
    accept(streams[1]!, 2n, 9);
    streams[1]!.send({ header: { revision: 10 }, watchId: 2n, events: events(10) });
    expect(await revisionsOf(watcher)).toEqual([10]);

    streams[1]!.end(errorSpecs.invalidAuthToken);
    await clock.advance(6000);
    await expect(watcher.next()).rejects.toMatchObject({ reason: "authFailed" });
  });

  it("wait up to five minutes for the function in credentials to return a changed password", async () => {
    const server = new ScriptedServer();
    const { transport, clock } = server;
    let accepted = "old";
    let password = "old";
    const client = new EtcdClient({ transport, clock, credentials: () => ({ username: "u", password }) });
    server.decide(auth.authenticate, () =>
      password === accepted ? { token: "t" } : { status: errorSpecs.authFailed },
    );
    const streams = server.stream(watch.watch);
    const watcher = client.watch("k");
    await settle();
    accept(streams[0]!, 1n, 9);
    accepted = "new";
    streams[0]!.end(errorSpecs.invalidAuthToken);
    await clock.advance(240_000);
    password = "new";
    await clock.advance(2000);
    accept(streams[1]!, 2n, 9);
    streams[1]!.send({ header: { revision: 10 }, watchId: 2n, events: events(10) });
    expect(await revisionsOf(watcher)).toEqual([10]);

    accepted = "unknown";
    streams[1]!.end(errorSpecs.invalidAuthToken);
    const ended = watcher.next().catch((error) => error.reason);
    await clock.advance(290_000);
    expect(await Promise.race([ended, "waiting"])).toBe("waiting");
    await clock.advance(20_000);
    expect(await ended).toBe("authFailed");
  });

  it("end at once if the function in credentials has never returned a right password", async () => {
    const server = new ScriptedServer();
    const { transport, clock } = server;
    const client = new EtcdClient({ transport, clock, credentials: () => ({ username: "u", password: "p" }) });
    server.unary(auth.authenticate, { status: errorSpecs.authFailed });
    await expect(client.watch("k").next()).rejects.toMatchObject({ reason: "authFailed" });
  });

  it("go on where they stopped when the stream breaks, without a gap or a repetition", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const [fresh, idle, busy] = [server.client.watch("a"), server.client.watch("b"), server.client.watch("c")];
    await settle();
    for (const [i, revision] of [9, 9, 9].entries()) accept(streams[0]!, BigInt(i + 1), revision);
    streams[0]!.send({ header: { revision: 20 }, watchId: 2n });
    streams[0]!.send({ header: { revision: 30 }, watchId: 3n, events: events(10, 15) });
    await settle();
    streams[0]!.end({ code: 14, message: "gone" });
    await server.clock.advance(2_000);
    accept(streams[1]!, 4n, 40);
    await settle();
    expect(creates(streams[1]!).map(({ startRevision }) => startRevision)).toEqual([10, 21, 16]);
    // Ids are not used again: a late answer to the first registration would be known as such.
    expect(creates(streams[1]!).map(({ watchId }) => watchId)).toEqual([4n, 5n, 6n]);
    for (const id of [5n, 6n]) accept(streams[1]!, id, 40);
    streams[1]!.send({ header: { revision: 41 }, watchId: 6n, events: events(41) });
    streams[1]!.send({ header: { revision: 41 }, watchId: 3n, events: events(99) });
    expect(await revisionsOf(busy)).toEqual([10, 15]);
    expect(await revisionsOf(busy)).toEqual([41]);
    expect([fresh.nextRevision, busy.nextRevision]).toEqual([10, 42]);
    expect((await idle.next()).value).toMatchObject({ events: [], header: { revision: 20 } });
  });

  it("put fragments together", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const watcher = server.client.watch("k");
    await settle();
    accept(streams[0]!, 1n, 1);
    streams[0]!.send({ header: { revision: 3 }, watchId: 1n, events: events(2), fragment: true });
    await settle();
    expect(watcher.nextRevision).toBe(2);
    streams[0]!.send({ header: { revision: 3 }, watchId: 1n, events: events(3) });
    expect(await revisionsOf(watcher)).toEqual([2, 3]);
  });

  it("say that revisions were compacted, after the events before", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const watcher = server.client.watch("k", { startRevision: 2 });
    await settle();
    accept(streams[0]!, 1n, 9);
    streams[0]!.send({ header: { revision: 9 }, watchId: 1n, events: events(2) });
    streams[0]!.send({ header: { revision: 9 }, watchId: 1n, canceled: true, compactRevision: 7 });
    expect(await revisionsOf(watcher)).toEqual([2]);
    await expect(watcher.next()).rejects.toMatchObject({ compactRevision: 7, reason: "compacted" });
    expect((await watcher.next()).done).toBe(true);
  });

  it("tell whose registration was refused, although the refusal has no id", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const [first, second, third] = ["a", "b", "c"].map((name) => server.client.watch(name));
    await settle();
    accept(streams[0]!, 1n, 5);
    const cancelReason = "etcdserver: permission denied";
    streams[0]!.send({ header: { revision: 5 }, watchId: -1n, created: true, canceled: true, cancelReason });
    accept(streams[0]!, 3n, 5);
    await expect(second!.next()).rejects.toMatchObject({ reason: "permissionDenied", code: 7 });
    await expect(second!.created).rejects.toMatchObject({ reason: "permissionDenied" });
    expect((await third!.created).revision).toBe(5);
    expect((await first!.created).revision).toBe(5);
  });

  it("end when they are left, and the stream with the last one", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const controller = new AbortController();
    const [a, b] = [server.client.watch("a"), server.client.watch("b", { signal: controller.signal })];
    await settle();
    accept(streams[0]!, 1n, 5);
    accept(streams[0]!, 2n, 5);
    await a.return();
    await settle();
    expect(cancels(streams[0]!)).toEqual([1n]);
    expect(streams[0]!.call.ended).toBe(false);
    controller.abort();
    await expect(b.next()).rejects.toMatchObject({ name: "AbortError" });
    await settle();
    expect(streams[0]!.call.ended).toBe(true);
  });

  it("of a consumer that does not keep up are stopped, and taken up again later", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const watcher = server.client.watch("k", { startRevision: 1 });
    await settle();
    const stream = streams[0]!;
    accept(stream, 1n, 1);
    const value = new Uint8Array(1024 * 1024);
    const count = waitingBytesMax / value.length;
    for (let revision = 1; revision <= count; revision++) {
      stream.send({ header: { revision }, watchId: 1n, events: [{ kv: { key, value, modRevision: revision } }] });
      await settle();
    }
    expect(cancels(stream)).toEqual([1n]);
    stream.send({ header: { revision: count + 1 }, watchId: 1n, events: events(count + 1) });
    await settle();
    for (let revision = 1; revision <= count; revision++) expect(await revisionsOf(watcher)).toEqual([revision]);
    await settle();
    expect(creates(stream)[1]).toMatchObject({ watchId: 2n, startRevision: count + 1 });
    accept(stream, 2n, count + 1);
    stream.send({ header: { revision: count + 1 }, watchId: 2n, events: events(count + 1) });
    expect(await revisionsOf(watcher)).toEqual([count + 1]);
  });

  it("that see nothing are taken up again behind what happened elsewhere, once that was quiet for a while", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const [idle, busy] = [server.client.watch("a"), server.client.watch("b")];
    await settle();
    accept(streams[0]!, 1n, 9);
    accept(streams[0]!, 2n, 9);
    const tell = async (revision: number): Promise<void> => {
      await server.clock.advance(5_000);
      streams[0]!.send({ header: { revision }, watchId: -1n });
      await settle();
    };
    await tell(20);
    // An old server says so although this event is still to come.
    streams[0]!.send({ header: { revision: 21 }, watchId: 2n, events: events(15) });
    await tell(30);
    expect([idle.nextRevision, busy.nextRevision]).toEqual([21, 16]);
    const asked = streams[0]!.requests.filter(({ requestUnion }) => requestUnion?.kind === "progressRequest");
    expect(asked.length).toBe(2);
    expect([idle.waiting, busy.waiting]).toEqual([0, 1]);
    streams[0]!.end({ code: 14, message: "gone" });
    await server.clock.advance(2_000);
    accept(streams[1]!, 3n, 30);
    await settle();
    expect(creates(streams[1]!).map(({ startRevision }) => startRevision)).toEqual([21, 16]);
  });

  it("give each event to one call of next, in order, however many wait", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const loop = server.client.watch("a").events();
    await settle();
    accept(streams[0]!, 1n, 9);
    const early = [loop.next(), loop.next()];
    // Answers without events only tell how far the watch is.
    for (const seen of [[], [10, 11, 12], [], [13]]) {
      streams[0]!.send({ header: { revision: 13 }, watchId: 1n, events: events(...seen) });
    }
    const results = [...(await Promise.all(early)), await loop.next(), await loop.next()];
    expect(results.map(({ value }) => value?.kv?.modRevision)).toEqual([10, 11, 12, 13]);
    const late = [loop.next(), loop.next()];
    streams[0]!.send({ watchId: 1n, canceled: true, compactRevision: 20 });
    await expect(late[0]).rejects.toMatchObject({ compactRevision: 20 });
    expect([(await late[1])?.done, (await loop.next()).done]).toEqual([true, true]);
  });

  it("can be left while they wait, their events too", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const watcher = server.client.watch("k");
    const loop = watcher.events();
    const next = loop.next();
    await settle();
    expect((await loop.return()).done).toBe(true);
    expect((await next).done).toBe(true);
    await settle();
    expect([watcher.ended, streams[0]!.call.ended]).toEqual([true, true]);
  });

  it("end with the error that another attempt would meet again", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const watcher = server.client.watch("k");
    await settle();
    streams[0]!.end({ code: 12, message: "unknown service" });
    await expect(watcher.next()).rejects.toMatchObject({ code: 12 });
    expect(streams.length).toBe(1);
  });

  it("move on from a learner, unless it is the only endpoint", async () => {
    const refusal = { code: 9, message: "etcdserver: rpc not supported for learner" };
    const [two, one] = [new ScriptedServer(["one", "two"]), new ScriptedServer()];
    const [streams, lone] = [two.stream(watch.watch), one.stream(watch.watch)];
    const [watcher, ended] = [two.client.watch("k"), one.client.watch("k")];
    await settle();
    for (const stream of [streams[0], lone[0]]) stream!.end(refusal);
    await expect(ended.next()).rejects.toMatchObject({ reason: "notSupportedForLearner" });
    await two.clock.advance(1000);
    accept(streams[1]!, creates(streams[1]!)[0]!.watchId, 5);
    expect((await watcher.created).revision).toBe(5);
  });

  it("wait for the promotion when their only endpoint has become a learner", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const watcher = server.client.watch("k");
    await settle();
    accept(streams[0]!, creates(streams[0]!)[0]!.watchId, 5);
    streams[0]!.end({ code: 14, message: "the member has stopped" });
    for (const attempt of [1, 2]) {
      await server.clock.advance(1000);
      streams[attempt]!.end({ code: 9, message: "etcdserver: rpc not supported for learner" });
    }
    await server.clock.advance(1000);
    expect(watcher.ended).toBe(false);
    expect(creates(streams[3]!)).toMatchObject([{ startRevision: 6 }]);
  });

  it("end when the client is closed", async () => {
    const server = new ScriptedServer();
    server.stream(watch.watch);
    const watcher = server.client.watch("k");
    await settle();
    server.client.close();
    await expect(watcher.next()).rejects.toMatchObject({ code: 1 });
  });
});

describe("watches at a proxy that assigns its own ids", () => {
  it("are registered one at a time, and are known and cancelled by those ids", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    const [left, a, b] = ["left", "a", "b"].map((name) => server.client.watch(name));
    await settle();
    const stream = streams[0]!;
    await left!.return();
    for (const id of [0n, 1n, 2n]) {
      await settle();
      expect(creates(stream)).toHaveLength(Number(id) + 1);
      accept(stream, id, 5);
    }
    for (const id of [0n, 1n, 2n])
      stream.send({ header: { revision: 9 }, watchId: id, events: events(6 + Number(id)) });
    expect([await revisionsOf(a!), await revisionsOf(b!)]).toEqual([[7], [8]]);
    await a!.return();
    await server.clock.advance(6_000);
    expect(cancels(stream)).toEqual([0n, 1n]);
    expect(stream.requests.filter(({ requestUnion }) => requestUnion?.kind === "progressRequest")).toEqual([]);
  });

  it("do not take their own start revision for one that the cluster has reached", async () => {
    const server = new ScriptedServer();
    const streams = server.stream(watch.watch);
    server.unary(kv.range, { header: { clusterId: 7n, revision: 5 } });
    const watcher = server.client.watch("k", { startRevision: 6 });
    await settle();
    accept(streams[0]!, 0n, 6);
    await settle();
    streams[0]!.end({ code: 14, message: "gone" });
    await server.clock.advance(100);
    expect([watcher.ended, creates(streams[1]!)]).toMatchObject([false, [{ startRevision: 6 }]]);
  });
});
