/** Views of a keyspace, against our member and Go etcd. long/sdk-outages.test.ts has restores and lost quorums. */

import { inspect } from "node:util";
import { connect, Etcd, EtcdClient, json, nodeClock, SocketTransport } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";
import { CuttableProxy } from "../../harness/network/proxy.js";
import { nextWarning } from "../../harness/vitest/warnings.js";

const summary = (change) =>
  change.type === "put" ? `${change.entry.key}: ${change.previous?.value} > ${change.entry.value}` : `-${change.key}`;

function changesOf(view) {
  const batches = [];
  view.on("change", (changes) => batches.push(changes.map(summary)));
  return batches;
}

describe(`a view with ${subject.name}`, () => {
  let server;
  let etcd;
  let count = 0;

  beforeAll(async () => {
    server = await subject.start();
    etcd = connect(server.endpoint, { timeoutMs: 0 });
  });
  afterAll(async () => {
    etcd?.close();
    await server?.close();
  });

  function fresh(options = { onInvalid: () => {} }) {
    const prefix = `${count++}/`;
    return { prefix, keys: etcd.keyspace(prefix, json(), options), raw: etcd.keyspace(prefix) };
  }

  /** A client whose view reads again and is confirmed only when the test calls `resume`. */
  async function pausable() {
    const { hostname, port } = new URL(server.endpoint);
    const proxy = await CuttableProxy.start({ host: hostname, port: Number(port) });
    const transport = new SocketTransport({
      endpoints: [`127.0.0.1:${proxy.port}`],
      clock: nodeClock,
      dialTimeoutMs: 60_000,
    });
    const client = new EtcdClient({ transport, timeoutMs: 0 });
    const pauses = [];
    client.sleep = () => new Promise((resolve) => pauses.push(resolve));
    onTestFinished(async () => {
      client.close();
      await proxy.close();
    });
    const paused = (length) => expect.poll(() => pauses.length).toBe(length);
    return { other: new Etcd(client), proxy, paused, resume: () => pauses.splice(0).map((resolve) => resolve()) };
  }

  it("is ready with all keys, and reports a transaction as one change", async () => {
    const { keys } = fresh();
    await keys.put("a", 1);
    const { revision } = await keys.put("b", 2);
    await using view = await keys.view();
    expect([Object.fromEntries(view), view.size, view.has("c"), view.revision]).toEqual([
      { a: 1, b: 2 },
      2,
      false,
      revision,
    ]);
    const batches = changesOf(view);
    const done = await etcd.commitWithRevision({ then: [keys.op.put("a", 3), keys.op.delete("b")] });
    await view.waitFor(done.revision);
    expect([[...view], batches]).toEqual([[["a", 3]], [["a: 1 > 3", "-b"]]]);
  });

  it("is read and printed like a Map", async () => {
    const { keys } = fresh();
    await keys.put("a", 1);
    await keys.put("b", 2);
    await using view = await keys.view();
    const calls = [];
    view.forEach(function (value, key, map) {
      this.push([key, value, map === view]);
    }, calls);
    expect(calls).toEqual([
      ["a", 1, true],
      ["b", 2, true],
    ]);
    expect([...view.keys()]).toEqual(["a", "b"]);
    expect(inspect(view)).toBe("Map(2) { 'a' => 1, 'b' => 2 }");
  });

  it("no longer calls a listener that was removed", async () => {
    const { keys } = fresh();
    await using view = await keys.view();
    const kept = changesOf(view);
    let removedCalls = 0;
    const removed = () => removedCalls++;
    view.on("change", removed);
    await view.waitFor((await keys.put("a", 1)).revision);
    view.off("change", removed);
    await view.waitFor((await keys.put("a", 2)).revision);
    expect([kept.length, removedCalls]).toEqual([2, 1]);
  });

  it("warns of an error that has no listener, and goes on", async () => {
    const { keys } = fresh();
    await using view = await keys.view();
    const warned = nextWarning("EtcdViewWarning");
    view.on("change", () => {
      throw new Error("a faulty listener");
    });
    await keys.put("a", 1);
    expect(await warned).toMatchObject({ detail: expect.stringContaining("a faulty listener") });
    await view.waitFor((await keys.put("a", 2)).revision);
    expect(view.get("a")).toBe(2);
  });

  it("reaches a revision outside its prefix, whatever else the client watches", async () => {
    const { keys } = fresh();
    await keys.put("out", 0);
    await using view = await keys.view({ prefix: "in/" });
    const { revision } = await keys.put("out", 1);
    const future = etcd.client.watch("future", { startRevision: revision + 1000 });
    await future.created;
    await using _later = await keys.view();
    await view.waitFor(revision);
    expect([view.revision, view.size]).toEqual([revision, 0]);
    await future.return();
  });

  it("ends a wait at its deadline, by its signal and when the view or the client is closed", async () => {
    const other = connect(server.endpoint, { timeoutMs: 0 });
    const opening = new AbortController();
    const { keys, prefix } = fresh();
    const [view, ofOther] = [await keys.view({ signal: opening.signal }), await other.keyspace(prefix).view()];
    opening.abort();
    await view.waitFor((await keys.put("a", 1)).revision);
    const never = view.revision + 1e6;
    await expect(view.waitFor(never, { timeoutMs: 1 })).rejects.toMatchObject({ code: 4 });
    await expect(view.waitFor(never, { signal: opening.signal })).rejects.toBe(opening.signal.reason);
    await expect(view.waitFor(undefined)).rejects.toThrow("the revision must be an integer");
    const waits = [view, ofOther].map((each) => each.waitFor(never).catch(({ code }) => code));
    view.close();
    other.close();
    expect(await Promise.all(waits)).toEqual([1, 1]);
    await keys.put("a", 2);
    expect(view.get("a")).toBe(1);
    await expect(keys.view({ signal: opening.signal })).rejects.toBe(opening.signal.reason);
    await expect(other.keyspace(prefix).view()).rejects.toMatchObject({ code: 1 });
  });

  it("leaves out a value that cannot be decoded, or keeps the last valid one", async () => {
    const { keys, raw } = fresh();
    await keys.put("a", 1);
    await using strict = await keys.view();
    await using lenient = await keys.view({ keepLastValid: true });
    const batches = [strict, lenient].map(changesOf);
    const { revision } = await raw.put("a", "{");
    await Promise.all([strict.waitFor(revision), lenient.waitFor(revision)]);
    expect([strict.get("a"), lenient.get("a"), batches]).toEqual([undefined, 1, [[["-a"]], []]]);
  });

  it("goes on after its listeners and onInvalid have thrown", async () => {
    const fail = (message) => {
      throw new Error(message);
    };
    const { keys, raw } = fresh({ onInvalid: () => fail("invalid") });
    await using view = await keys.view();
    const errors = [];
    view.on("error", ({ message }) => errors.push(message));
    view.on("change", () => fail("thrown")).on("change", async () => fail("rejected"));
    const batches = changesOf(view);
    await raw.put("bad", "{");
    await view.waitFor((await keys.put("a", 1)).revision);
    await expect.poll(() => errors.toSorted()).toEqual(["invalid", "rejected", "thrown"]);
    expect(batches).toEqual([["a: undefined > 1"]]);
    await expect(keys.view()).rejects.toThrow("invalid");
  });

  it("serves its last state while it is cut off, and reports the difference after a compaction", async () => {
    const { keys, prefix } = fresh();
    for (const key of ["changed", "deleted", "same"]) await keys.put(key, 1);
    const { other, proxy, paused, resume } = await pausable();
    const view = await other.keyspace(prefix, json()).view();
    const batches = changesOf(view);
    proxy.cut();
    await paused(2);
    await keys.delete("deleted");
    await keys.put("changed", 2);
    const { revision } = await keys.put("changed", 3);
    await etcd.client.kv.compact(revision);
    await view.waitFor(view.revision);
    expect([...view.values()]).toEqual([1, 1, 1]);
    // This response might be a restored cluster's, so the old revision no longer counts.
    await other.keyspace(prefix).get("same");
    const waiting = view.waitFor(view.revision).then(() => view.revision);
    resume();
    expect([await waiting, batches]).toEqual([revision, [["changed: 1 > 3", "-deleted"]]]);
  });

  it("is confirmed while only other keys change", async () => {
    const { other, paused, resume } = await pausable();
    const view = await other.keyspace(fresh().prefix).view();
    const first = view.confirmedAt.getTime();
    const { revision } = await fresh().keys.put("a", 1);
    await expect.poll(() => Date.now()).toBeGreaterThan(first);
    resume();
    await paused(1);
    expect([view.confirmedAt.getTime() > first, view.revision]).toEqual([true, revision]);
  });

  it("reports a refusal, and goes on when it is allowed again", async () => {
    const { keys, prefix } = fresh();
    const { other, proxy, paused, resume } = await pausable();
    const view = await other.keyspace(prefix, json()).view();
    const errors = [];
    view.on("error", ({ reason }) => errors.push(reason));
    const { auth } = etcd.client;
    await auth.userAdd("root", "secret");
    await auth.userGrantRole("root", "root");
    await auth.enable();
    await using root = connect(server.endpoint, {
      credentials: { username: "root", password: "secret" },
      timeoutMs: 0,
    });
    proxy.cut();
    await paused(2);
    resume();
    await expect.poll(() => errors.length).toBe(1);
    await root.client.auth.disable();
    await keys.put("a", 1);
    await expect.poll(() => resume() && view.get("a")).toBe(1);
  });
});
