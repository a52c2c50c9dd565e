/** A keyspace's everyday calls, against our member and Go etcd. */

import { compare, connect, InvalidCursorError, json, op, text } from "@etcd-ts/client";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";
import { CuttableProxy } from "../../harness/network/proxy.js";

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

  it.each([
    ["text", text],
    ["JSON", json()],
  ])("refuses to read bytes that are not UTF-8 as %s", async (_name, codec) => {
    const skipped = [];
    const names = etcd.keyspace("k/", codec, { onInvalid: (error) => skipped.push(error.key) });
    await etcd.client.kv.put("k/latin", Buffer.from('"José"', "latin1"));
    await names.put("replaced", "Jos\ufffd");
    await expect(names.get("latin")).rejects.toThrow('the value of "k/latin" cannot be decoded: it is not UTF-8');
    expect((await names.get("replaced")).value).toBe("Jos\ufffd");
    expect([await keysOf(names.list()), skipped]).toEqual([["replaced"], ["k/latin"]]);
    expect(await keysOf(names.list({ keysOnly: true }))).toEqual(["latin", "replaced"]);
  });

  it("does not take keys that are not UTF-8 for others", async () => {
    const skipped = [];
    const names = etcd.keyspace("k/", text, { onInvalid: (error) => skipped.push(error.message) });
    const binary = [0xfe, 0xff].map((byte) => Uint8Array.of(...Buffer.from("k/"), byte));
    const { revision } = await names.put("\ufffd", "valid");
    for (const key of binary) await etcd.client.kv.put(key, "binary");
    expect(await keysOf(names.list())).toEqual(["\ufffd"]);
    expect(await keysOf(names.list({ keysOnly: true }))).toEqual(["\ufffd"]);
    expect(skipped).toEqual(new Array(4).fill(expect.stringContaining("its key is not UTF-8")));

    const view = await names.view();
    const states = names.follow();
    expect([[...view], [...(await states.next()).value]]).toEqual([[["\ufffd", "valid"]], [["\ufffd", "valid"]]]);
    await view.waitFor((await etcd.client.kv.delete(binary[0])).header.revision);
    expect([[...view], [...(await states.next()).value]]).toEqual([[["\ufffd", "valid"]], [["\ufffd", "valid"]]]);
    view.close();
    await states.return();

    await names.put("last", "valid");
    const changes = names.watch({ fromRevision: revision + 1 });
    expect((await changes.next()).value).toMatchObject({ type: "put", entry: { key: "last" } });
    await changes.return();
  });

  it("refuses a key with half of a surrogate pair, which would name another key", async () => {
    await keys.put("\ufffd", 1);
    const half = "😀"[0];
    const calls = [
      () => keys.put(half, 2),
      () => keys.get(half),
      () => keys.delete(half),
      () => keys.deleteAll({ prefix: half }),
    ];
    for (const call of calls) await expect(async () => call()).rejects.toThrow("half of a surrogate pair");
    await keys.put("😀", half);
    expect([(await keys.get("\ufffd")).value, (await keys.get("😀")).value]).toEqual([1, half]);
  });

  /** The keys of each page, until there is no cursor. */
  async function pagesOf(keyspace, options) {
    const pages = [];
    let cursor = null;
    do {
      const page = await keyspace.page({ ...options, cursor });
      pages.push(page.entries.map(({ key }) => key).join(" "));
      ({ cursor } = page);
      expect(cursor ?? "last").toMatch(/^[\w-]+$/);
    } while (cursor !== undefined);
    return pages;
  }

  it.each([
    ["k/", { startKey: "b/1", endKey: "c" }, "b/1 b/2"],
    ["k/", { startKey: "b/10" }, "b/2 c é"],
    ["k/", { startKey: "", endKey: "" }, "a b/1 b/2 c é"],
    ["k/", { prefix: "b/", startKey: "a", endKey: "z" }, "b/1 b/2"],
    ["k/", { prefix: "b/", startKey: "c" }, ""],
    ["k/", { startKey: "c", endKey: "c" }, ""],
    ["k/", { startKey: "c", endKey: "a" }, ""],
    ["", { endKey: "\0" }, ""],
    ["", { endKey: "k/b" }, "k. k/a"],
    ["", { startKey: "k/c" }, "k/c k/é k0"],
  ])("lists, pages and counts %j within %j", async (prefix, bounds, names) => {
    await fill(["a", "b/1", "b/2", "c", "é"]);
    await Promise.all([etcd.client.kv.put("k0", "1"), etcd.client.kv.put("k.", "1")]);
    const keyspace = etcd.keyspace(prefix);
    const expected = names.split(" ").filter(Boolean);
    expect(await keyspace.count(bounds)).toBe(expected.length);
    for (const reverse of [false, true]) {
      const ordered = reverse ? expected.toReversed() : expected;
      expect(await keysOf(keyspace.list({ ...bounds, reverse }))).toEqual(ordered);
      expect(await pagesOf(keyspace, { ...bounds, reverse, limit: 1 })).toEqual(names ? ordered : [""]);
    }
  });

  it("leaves the values out, also those that cannot be decoded", async () => {
    const { revision } = (await etcd.client.kv.put("k/a", "{".repeat(2000))).header;
    await using small = connect(server.endpoint, { receiveMessageBytesMax: 1000, timeoutMs: 0 });
    const names = small.keyspace("k/", json());
    expect((await names.list({ keysOnly: true }).next()).value).toEqual({ key: "a", revision });
    expect(await names.page({ keysOnly: true })).toEqual({ entries: [{ key: "a", revision }], revision });
  });

  it("limits a page, and goes on after invalid values and keys that are no text", async () => {
    await fill(Array.from({ length: 1001 }, (_, at) => `n/${at}`));
    expect([(await keys.page()).entries.length, (await keys.page({ limit: 5000 })).entries.length]).toEqual([
      100, 1000,
    ]);
    await etcd.client.kv.put("k/b/", "{");
    for (const byte of [0x80, 0x81, 0xff]) await etcd.client.kv.put(Buffer.from([...Buffer.from("k/b/"), byte]), "1");
    expect(await pagesOf(keys, { prefix: "b/", limit: 1 })).toEqual(["", "", "", ""]);
  });

  it("a cursor outlasts a compaction and its key, unless the pages are of one revision", async () => {
    await fill(["a", "b", "c"]);
    const first = await keys.page({ limit: 1 });
    await keys.delete("a");
    const { revision } = await keys.put("b", "new");
    expect(await keys.page({ ...first, limit: 1 })).toMatchObject({
      entries: [{ value: "b" }],
      revision: first.revision,
    });
    await etcd.client.kv.compact(revision);
    await expect(keys.page(first)).rejects.toMatchObject({ reason: "compacted" });
    expect((await keys.page({ cursor: first.cursor })).entries).toMatchObject([{ value: "new" }, { value: "c" }]);
  });

  it("refuses a cursor that is damaged or belongs to another list", async () => {
    await fill(["aaa", "aab"]);
    const { cursor } = await keys.page({ limit: 1 });
    const damaged = [
      cursor.slice(0, -1),
      cursor.slice(1),
      `${cursor}A`,
      `${cursor} `,
      "../",
      "undefined",
      [cursor],
      0,
      {},
    ];
    for (const each of damaged) await expect(keys.page({ cursor: each })).rejects.toThrow(InvalidCursorError);
    await expect(keys.page({ cursor, reverse: true })).rejects.toThrow(InvalidCursorError);
    await expect(keys.page({ cursor, prefix: "a" })).rejects.toThrow(InvalidCursorError);
    await expect(etcd.keyspace("j/").page({ cursor })).rejects.toThrow(InvalidCursorError);
  });

  it("a cursor from another namespace or from outside the bounds stays within both", async () => {
    await fill(["a", "b", "c", "d"]);
    await using tenant = connect(server.endpoint, { namespace: "j/", timeoutMs: 0 });
    await tenant.keyspace("k/").put("z", "own");
    const { cursor } = await keys.page({ limit: 1 });
    expect((await tenant.keyspace("k/").page({ cursor })).entries).toMatchObject([{ key: "z" }]);
    expect((await keys.page({ cursor, startKey: "c", endKey: "d" })).entries).toMatchObject([{ key: "c" }]);
  });

  it("a lease is taken by every write, and its release deletes their keys", async () => {
    {
      await using lease = await etcd.lease({ ttl: 600 });
      expect((await keys.put("a", 1, { lease })).lease).toBe(lease.id);
      await keys.put("b", 1, { lease, ifRevision: 0 });
      await keys.update("c", () => 1, { lease });
      await etcd.client.kv.put("k/d", "1", { lease });
      const then = [keys.op.put("e", 1, { lease }), op.put("k/f", "1", { lease }), keys.op.put("kept", 1)];
      await etcd.commit({ if: [compare.lease("k/a", "=", lease)], then }, { lease });
      await keys.put("g", 1, lease);
      expect([await keys.count(), lease.isHeld()]).toEqual([8, true]);
      await lease.release();
      expect([lease.isHeld(), lease.signal.aborted]).toEqual([false, false]);
      await expect(keys.put("h", 1, { lease })).rejects.toMatchObject({ reason: "leaseNotFound" });
    }
    expect(await keysOf(keys.list())).toEqual(["kept"]);
  });

  it("the signal of a lease reports a revocation and the client's end", async () => {
    await using lease = await etcd.lease({ ttl: 2 });
    await etcd.client.lease.revoke(lease.id).catch(() => {});
    await expect.poll(() => lease.signal.reason?.reason).toBe("leaseNotFound");
    expect(lease.isHeld()).toBe(false);
    const other = connect(server.endpoint, { timeoutMs: 0 });
    await using orphan = await other.lease({ ttl: 600 });
    other.close();
    expect([orphan.isHeld(), orphan.signal.aborted]).toEqual([false, true]);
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

  it("resolves an update that returns nothing with undefined, and writes nothing", async () => {
    await keys.put("a", { n: 1 });
    expect(await keys.update("a", (value) => void value.n++)).toBeUndefined();
    expect((await keys.get("a")).value).toEqual({ n: 1 });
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
