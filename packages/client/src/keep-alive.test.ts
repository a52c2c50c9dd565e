import { lease } from "@etcd-ts/api";
import { describe, expect, it } from "vitest";
import { ScriptedServer } from "./testing/scripted-server.js";

const start = () => {
  const server = new ScriptedServer();
  return { server, client: server.client, streams: server.stream(lease.leaseKeepAlive) };
};

describe("keepalives", () => {
  it("share a stream and are sent after a third of the TTL", async () => {
    const { server, client, streams } = start();
    const [a, b] = [client.lease.keepAlive(1n, { ttl: 9 }), client.lease.keepAlive(2n, { ttl: 60 })];
    await server.clock.advance(0);
    expect(streams.length).toBe(1);
    expect(streams[0]!.requests.map(({ id }) => id)).toEqual([1n, 2n]);
    streams[0]!.send({ id: 1n, ttl: 9 });
    streams[0]!.send({ id: 2n, ttl: 60 });
    expect((await a.next()).value).toMatchObject({ id: 1n, ttl: 9 });
    await server.clock.advance(2_900);
    expect(streams[0]!.requests.length).toBe(2);
    await server.clock.advance(700);
    expect(streams[0]!.requests.map(({ id }) => id)).toEqual([1n, 2n, 1n]);
    a.stop();
    b.stop();
    await server.clock.advance(0);
    expect(streams[0]!.call.ended).toBe(true);
  });

  it("tell that the lease is lost when its time is over, counted from the request that was answered", async () => {
    const { server, client, streams } = start();
    const keepAlive = client.lease.keepAlive(1n, { ttl: 6 });
    await server.clock.advance(1_000);
    streams[0]!.send({ id: 1n, ttl: 6 });
    await server.clock.advance(4_900);
    expect(keepAlive.lost.aborted).toBe(false);
    await server.clock.advance(200);
    expect(keepAlive.lost.aborted).toBe(true);
    expect((await keepAlive.next()).value).toMatchObject({ ttl: 6 });
    await expect(keepAlive.next()).rejects.toMatchObject({
      reason: "leaseNotFound",
      code: 5,
      outcome: "notDone",
      message: "the lease was not renewed in time",
    });
  });

  it("count the time of a lease from the request that was granted, not from the answer", async () => {
    const { server, client } = start();
    let answer: () => void = () => {};
    server.handle(lease.leaseGrant, (respond) => {
      answer = () => respond({ id: 1n, ttl: 10 });
    });
    const granted = client.lease.grant(10);
    await server.clock.advance(4_000);
    answer();
    const { lost } = client.lease.keepAlive((await granted).id);
    await server.clock.advance(5_900);
    expect(lost.aborted).toBe(false);
    await server.clock.advance(200);
    expect(lost.aborted).toBe(true);
  });

  it("ask how long a lease has left that somebody else was granted", async () => {
    const { server, client } = start();
    server.unary(lease.leaseTimeToLive, { ttl: 2, grantedTtl: 60 }, { ttl: -1 });
    const { lost } = client.lease.keepAlive(1n);
    await server.clock.advance(1_900);
    expect(lost.aborted).toBe(false);
    await server.clock.advance(200);
    expect(lost.aborted).toBe(true);
    const gone = client.lease.keepAlive(2n);
    await server.clock.advance(0);
    expect(gone.lost.aborted).toBe(true);
  });

  it("tell that the lease is gone when the server says so, and only that one", async () => {
    const { server, client, streams } = start();
    const [gone, kept] = [client.lease.keepAlive(1n), client.lease.keepAlive(2n)];
    await server.clock.advance(0);
    streams[0]!.send({ id: 1n, ttl: 0 });
    streams[0]!.send({ id: 2n, ttl: 60 });
    await server.clock.advance(0);
    expect([gone.lost.aborted, kept.lost.aborted]).toEqual([true, false]);
  });

  it("go on over a broken stream, and ask again for what was not answered", async () => {
    const { server, client, streams } = start();
    const keepAlive = client.lease.keepAlive(1n, { ttl: 30 });
    await server.clock.advance(0);
    streams[0]!.end({ code: 14, message: "gone" });
    await server.clock.advance(1_500);
    expect(streams[1]!.requests.map(({ id }) => id)).toEqual([1n]);
    streams[1]!.send({ id: 1n, ttl: 30 });
    expect((await keepAlive.next()).value).toMatchObject({ ttl: 30 });
  });

  it("for one time are tried for as long as the client's calls", async () => {
    const { server, client, streams } = start();
    const renewed = expect(client.lease.keepAliveOnce(1n)).rejects.toMatchObject({ code: 4 });
    for (let i = 0; i < 3; i++) {
      await server.clock.advance(1_000);
      streams.at(-1)!.end({ code: 14, message: "gone" });
    }
    await server.clock.advance(2_100);
    await renewed;
    expect(streams.length).toBe(4);
  });

  it("stop with their signal, and with the client", async () => {
    const { server, client } = start();
    const controller = new AbortController();
    const [signalled, other] = [client.lease.keepAlive(1n, { signal: controller.signal }), client.lease.keepAlive(1n)];
    await server.clock.advance(0);
    controller.abort();
    expect((await signalled.next()).done).toBe(true);
    expect([signalled.lost.aborted, other.lost.aborted]).toEqual([false, false]);
    client.close();
    expect(other.lost.aborted).toBe(true);
  });
});
