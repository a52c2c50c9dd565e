/** A keyspace's everyday calls, against our member and Go etcd. */

import { bytes, connect, json } from "@etcd-ts/client";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { subject } from "../../harness/client-servers.js";
import { CuttableProxy } from "../../harness/proxy.js";

async function keysOf(entries) {
  const keys = [];
  for await (const { key } of entries) keys.push(key);
  return keys;
}

describe(`a keyspace with ${subject.name}`, () => {
  let server;
  let etcd;
  let keys;

  beforeAll(async () => {
    server = await subject.start();
    etcd = connect(server.endpoint, { timeoutMs: 0 });
    keys = etcd.keyspace("k/", json(), { onInvalid: () => {} });
  });
  afterAll(async () => {
    etcd?.close();
    await server?.close();
  });
  beforeEach(async () => {
    await etcd.client.kv.delete("", { prefix: true });
    for (const { id } of (await etcd.client.lease.list()).leases) await etcd.client.lease.revoke(id);
  });

  async function fill(names) {
    for (let at = 0; at < names.length; at += 100) {
      await etcd.commit({ else: names.slice(at, at + 100).map((name) => keys.op.put(name, name)), if: [never] });
    }
  }
  const never = connect().keyspace("").compare.exists("never");

  it("lists, counts and deletes a part, and leaves its neighbours alone", async () => {
    await fill(["a/1", "a/3", "a/4", "b"]);
    await Promise.all([etcd.client.kv.put("k/a/2", "{"), etcd.client.kv.put("k0", "1"), etcd.client.kv.put("k.", "1")]);
    expect(await keysOf(keys.list({ prefix: "a/", limit: 2 }))).toEqual(["a/1", "a/3"]);
    expect(await keysOf(keys.list({ reverse: true }))).toEqual(["b", "a/4", "a/3", "a/1"]);
    expect(await keysOf(keys.list({ prefix: "a/", reverse: true, limit: 3 }))).toEqual(["a/4", "a/3", "a/1"]);
    expect([await keys.count(), await keys.count({ prefix: "a/" })]).toEqual([5, 4]);
    expect([await keys.deleteAll({ prefix: "a/" }), await keys.deleteAll()]).toEqual([4, 1]);
    expect(await keysOf(etcd.keyspace("").list({ reverse: true }))).toEqual(["k0", "k."]);
  });

  it("names the limit on the operations of a commit", async () => {
    const then = Array.from({ length: 129 }, (_, at) => keys.op.delete(String(at)));
    const message = expect.stringMatching(/^etcdserver: too many operations in txn request: .*129.*--max-txn-ops, 128/);
    await expect(etcd.commit({ then })).rejects.toMatchObject({ reason: "tooManyOps", outcome: "notDone", message });
  });

  it.each([
    [2_000_000, {}],
    [3_000_000, {}],
    [3_000_000, { sendMessageBytesMax: 4_000_000, namespace: "n/" }],
  ])("refuses a put of %d bytes for certain, and leaves no lease, with %j", async (size, options) => {
    await using other = connect(server.endpoint, { ...options, timeoutMs: 0 });
    const put = other.keyspace("k/").put("a", "x".repeat(size), { ttl: 600 });
    await expect(put).rejects.toMatchObject({ reason: "requestTooLarge", outcome: "notDone" });
    expect((await etcd.client.lease.list()).leases).toEqual([]);
  });

  it("does not take a response that is too large for a refusal", async () => {
    await using other = connect(server.endpoint, { receiveMessageBytesMax: 1000, timeoutMs: 0 });
    await keys.put("a", "x".repeat(2000));
    const put = other.client.kv.put("k/a", "1", { prevKv: true });
    await expect(put).rejects.toMatchObject({ reason: undefined, outcome: "unknown" });
  });

  it("reads more keys than one response or transaction holds, at one revision", async () => {
    const names = Array.from({ length: 1100 }, (_, at) => String(at).padStart(4, "0"));
    await fill(names);
    const listed = [];
    for await (const { key } of keys.list({ reverse: true })) if (listed.push(key) === 1) await keys.delete("0000");
    expect(listed).toEqual(names.toReversed());
    const asked = [...names.slice(0, 300), "0001"];
    expect((await keys.getMany(asked)).map((entry) => entry?.value)).toEqual([undefined, ...asked.slice(1)]);
    expect(await keys.getMany([])).toEqual([]);
  });

  it("watches one key, and not those that begin with it", async () => {
    const { revision } = await keys.put("ab", 1);
    await keys.put("a", 2);
    const changes = keys.watchKey("a", { fromRevision: revision });
    expect((await changes.next()).value).toMatchObject({ entry: { key: "a", value: 2 } });
    await changes.return();
  });

  it("gives a commit's puts their TTL, and keeps no lease of the other branch", async () => {
    const { succeeded, revision } = await etcd.commitWithRevision({
      if: [never],
      then: [keys.op.put("a", 0, { ttl: 500 })],
      else: [keys.op.put("a", 1, { ttl: 9000 }), keys.op.put("b", 2, { ttl: 9000 }), keys.op.put("c", 3)],
    });
    const [a, b] = await keys.getMany(["a", "b"]);
    expect([succeeded, revision, b.lease]).toEqual([false, a.revision, a.lease]);
    expect((await etcd.client.lease.list()).leases).toEqual([{ id: a.lease }]);
    expect(await keys.remainingTtl("a")).toBeGreaterThan(8000);
    expect([await keys.remainingTtl("c"), await keys.remainingTtl("d")]).toEqual([Number.POSITIVE_INFINITY, undefined]);
  });

  it("has entries that JSON can hold, whose lease can be used again", async () => {
    const written = await keys.put("a", 1, { ttl: 9000 });
    const parsed = JSON.parse(JSON.stringify([written, await keys.get("a")]));
    expect(parsed).toEqual(Array(2).fill({ ...written, lease: String(written.lease) }));
    expect((await keys.put("b", 1, { lease: parsed[0].lease })).lease).toBe(written.lease);
  });

  it("resolves an update that returns nothing with the stored value", async () => {
    await keys.put("a", { n: 1 });
    expect((await keys.update("a", (value) => void value.n++)).value).toEqual({ n: 1 });
    const raw = etcd.keyspace("raw/", bytes);
    await raw.put("a", Uint8Array.of(0xff, 0));
    expect((await raw.update("a", (value) => void value.fill(7))).value).toEqual(Uint8Array.of(0xff, 0));
  });

  it("keeps the last valid value through a reconnection, but not through a deletion", async () => {
    const [host, port] = server.endpoint.replace("http://", "").split(":");
    const proxy = await CuttableProxy.start({ host, port: Number(port) });
    await using far = connect(`127.0.0.1:${proxy.port}`);
    await fill(["kept", "recreated"]);
    const states = far.keyspace("k/", json(), { onInvalid: () => {} }).followWithRevision({ keepLastValid: true });
    const at = async ({ header }) => {
      for (;;) {
        const { values, revision } = (await states.next()).value;
        if (revision >= header.revision) return Object.fromEntries(values);
      }
    };
    const both = { kept: "kept", recreated: "recreated" };
    expect(await at(await etcd.client.kv.get("k"))).toEqual(both);
    expect(await at(await etcd.client.kv.put("k/kept", "{"))).toEqual(both);
    proxy.cut();
    await keys.delete("recreated");
    expect(await at(await etcd.client.kv.put("k/recreated", "{"))).toEqual({ kept: "kept" });
    expect(await at(await etcd.client.kv.put("k/kept", "2"))).toEqual({ kept: 2 });
    await states.return();
    await proxy.close();
  });

  it("takes a TTL as text and a null signal in locks and announcements", async () => {
    await using held = await etcd.lock("l", { ttl: "500", signal: null, owner: "me" });
    await using _here = await etcd.announce("k/here", "1", { ttl: "500", signal: null });
    expect([held.isHeld(), await keys.remainingTtl("here")]).toEqual([true, expect.closeTo(400, -2.5)]);
  });
});
