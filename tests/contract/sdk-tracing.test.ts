/** What the client publishes on its tracing channel, against our member and Go etcd. */

import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { inspect } from "node:util";
import { connect, Etcd, EtcdClient, nodeClock, SocketTransport } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";

/** The events of each call, in the order of their starts. */
function record() {
  const calls = new Map();
  const names = ["start", "end", "asyncStart", "asyncEnd", "error"];
  const note = (name) => (call) => {
    if (name === "start") Object.assign(call.headers, { traceparent: "ours", tracestate: undefined });
    calls.set(call, [...(calls.get(call) ?? []), name]);
  };
  const subscribers = Object.fromEntries(names.map((name) => [name, note(name)]));
  tracingChannel("etcd-ts:call").subscribe(subscribers);
  onTestFinished(() => void tracingChannel("etcd-ts:call").unsubscribe(subscribers));
  const lines = () => [...calls].map(([{ method }, events]) => `${method.split("/")[1]} ${events.join(" ")}`);
  return { calls, lines };
}

const [succeeded, failed] = ["start end asyncStart asyncEnd", "start end error asyncStart asyncEnd"];

describe(`tracing with ${subject.name}`, () => {
  let server;

  beforeAll(async () => {
    server = await subject.start();
  });
  afterAll(() => server?.close());

  it("a view's calls are not part of the request that has opened it", async () => {
    const request = new AsyncLocalStorage();
    const stores = [];
    const onStart = () => stores.push(request.getStore());
    const { start } = tracingChannel("etcd-ts:call");
    start.subscribe(onStart);
    onTestFinished(() => void start.unsubscribe(onStart));
    await using etcd = connect(server.endpoint, { timeoutMs: 0 });
    await request.run("request", () => etcd.keyspace("view/").view());
    expect(new Set(stores)).toEqual(new Set([undefined]));
  });

  it("publishes calls, logins and failures, without keys, values or credentials", async () => {
    const { calls, lines } = record();
    await using etcd = connect(server.endpoint, {
      credentials: { username: "secret", password: "secret" },
      timeoutMs: 0,
    });
    const keys = etcd.keyspace("secret/");
    await keys.put("a", "secret", { metadata: [["x-key", "secret"]] });
    expect((await keys.get("a")).value).toBe("secret");
    const error = await keys.put("a", "secret", { lease: 1n }).catch((thrown) => thrown);
    expect(lines()).toEqual([`Put ${succeeded}`, `Authenticate ${failed}`, `Range ${succeeded}`, `Put ${failed}`]);
    expect([...calls.keys()].at(-1).error).toBe(error);
    expect(inspect([...calls.keys()], { depth: null, showHidden: true })).not.toMatch(/secret|Uint8Array|Buffer/);
  });

  it("names the server of a call and of a stream, also in a namespace", async () => {
    const { calls } = record();
    await using etcd = connect(server.endpoint, { namespace: "n/", timeoutMs: 0 });
    await etcd.client.kv.get("a");
    await etcd.client.watch("a").created;
    const { hostname, port } = new URL(server.endpoint);
    expect([...calls.keys()].map((call) => call.server)).toEqual(
      Array(2).fill({ address: hostname, port: Number(port) }),
    );
  });

  it("leaves out the reads that confirm a view", async () => {
    // The pause between two confirmations ends at once.
    const setTimer = (delayMs, callback) => nodeClock.setTimer(delayMs === 5_000 ? 1 : delayMs, callback);
    const transport = new SocketTransport({ endpoints: [server.endpoint], clock: nodeClock, dialTimeoutMs: 60_000 });
    await using etcd = new Etcd(new EtcdClient({ transport, clock: { ...nodeClock, setTimer }, timeoutMs: 0 }));
    const view = await etcd.keyspace("view/").view();
    const { lines } = record();
    const opened = Date.now();
    await expect.poll(() => view.confirmedAt.getTime()).toBeGreaterThan(opened);
    expect(lines()).toEqual([]);
  });

  it("publishes a stream until it ends", async () => {
    const { lines } = record();
    await using etcd = connect(server.endpoint, { timeoutMs: 0 });
    const watcher = etcd.client.watch("a");
    await watcher.created;
    expect(lines()).toEqual(["Watch start end"]);
    await watcher.return();
    await expect.poll(lines).toEqual([`Watch ${succeeded}`]);
    etcd.close();
    await expect(etcd.client.maintenance.snapshot().next()).rejects.toMatchObject({ code: 1 });
    await expect.poll(() => lines()[1]).toBe(`Snapshot ${failed}`);
  });

  it("sends the headers with each attempt of one call, unless the call has its own", async () => {
    const { lines } = record();
    const transport = new SocketTransport({ endpoints: [server.endpoint], clock: nodeClock, dialTimeoutMs: 60_000 });
    const connection = await transport.connect(undefined, undefined);
    const sent = [];
    transport.connect = () => ({
      open(path, options, receiver) {
        sent.push(options.metadata.filter(([name]) => name === "traceparent").join());
        const onEnd = () => receiver.onEnd({ code: 14, message: "lost", unprocessed: true });
        return connection.open(path, options, sent.length === 1 ? { onMessage() {}, onEnd } : receiver);
      },
    });
    const client = new EtcdClient({ transport, timeoutMs: 0 });
    onTestFinished(() => client.close());
    await client.kv.get("a");
    await client.kv.get("a", { metadata: [["traceparent", "own"]] });
    expect(sent).toEqual(["traceparent,ours", "traceparent,ours", "traceparent,own"]);
    expect(lines()).toEqual([`Range ${succeeded}`, `Range ${succeeded}`]);
  });
});
