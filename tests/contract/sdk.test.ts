/** The short way to use etcd (`connect`), against our member and Go etcd. */

import { compare, connect, type Etcd, isCompactedError, json, op, toText } from "@etcd-ts/client";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type Server, subject } from "../../harness/contract/client-servers.js";

interface User {
  readonly age: number;
}

function asUser(value: unknown): User {
  if (typeof value === "object" && value !== null && "age" in value && typeof value.age === "number") {
    return { age: value.age };
  }
  throw new TypeError("no user");
}

async function first<T>(items: AsyncIterableIterator<T>, count: number): Promise<T[]> {
  const seen: T[] = [];
  for await (const item of items) if (seen.push(item) === count) break;
  return seen;
}

describe(`connect with ${subject.name}`, () => {
  let server: Server;
  let etcd: Etcd;

  beforeAll(async () => {
    server = await subject.start();
    etcd = connect(server.endpoint, { timeoutMs: 20_000 });
  });
  afterAll(async () => {
    etcd?.close();
    await server?.close();
  });
  beforeEach(async () => {
    await etcd.client.kv.delete("", { prefix: true });
  });

  it("keeps typed values below a prefix", async () => {
    const users = etcd.keyspace("users/", json(asUser));
    const ada = await users.put("ada", { age: 36 });
    expect(await users.get("ada")).toEqual({ key: "ada", value: { age: 36 }, revision: ada.revision, lease: 0n });
    expect(await users.get("eve")).toBeUndefined();
    expect(await etcd.client.kv.getText("users/ada")).toBe('{"age":36}');
    await users.put("ada", { age: 37 });
    expect((await users.get("ada", { revision: ada.revision }))?.value).toEqual({ age: 36 });
    await etcd.client.kv.put("users/bad", "[]");
    await expect(users.get("bad")).rejects.toThrow('the value of "users/bad" cannot be decoded: no user');
  });

  it("changes only what nobody else has changed", async () => {
    const stock = etcd.keyspace("stock/", json<number>());
    const created = await stock.put("apples", 1, { ifRevision: 0 });
    expect(await stock.put("apples", 2, { ifRevision: 0 })).toBeUndefined();
    expect(await stock.put("apples", 2, { ifRevision: created?.revision ?? 0 })).toMatchObject({ value: 2 });
    expect(await stock.delete("apples", { ifRevision: created?.revision ?? 0 })).toBe(false);
    expect(await stock.delete("pears", { ifRevision: 0 })).toBe(false);
    expect([await stock.delete("apples"), await stock.delete("apples")]).toEqual([true, false]);
  });

  it("lists, watches and follows", async () => {
    const colors = etcd.keyspace("colors/");
    const { revision } = await colors.put("sky", "blue");
    await colors.put("sky", "grey");
    await colors.delete("sky");
    await colors.put("grass", "green");
    expect((await first(colors.watch({ fromRevision: revision }), 4)).map(({ type }) => type)).toEqual([
      ...["put", "put", "delete", "put"],
    ]);
    const [change] = await first(colors.watch({ fromRevision: revision + 1 }), 1);
    expect(change).toMatchObject({ type: "put", entry: { key: "sky", value: "grey" }, previous: { value: "blue" } });
    const states = colors.follow();
    expect((await states.next()).value).toEqual(new Map([["grass", "green"]]));
    await colors.put("snow", "white");
    expect((await states.next()).value).toEqual(new Map(Object.entries({ grass: "green", snow: "white" })));
    await states.return();
    const entries: string[] = [];
    for await (const { key, value } of colors.list()) entries.push(`${key} ${value}`);
    expect(entries).toEqual(["grass green", "snow white"]);
    const { header } = await etcd.client.kv.put("x", "y");
    await etcd.client.kv.compact(header.revision);
    const missed = colors.watch({ fromRevision: revision }).next();
    expect(isCompactedError(await missed.catch((error: unknown) => error))).toBe(true);
    await expect(colors.watch({ timeoutMs: 50 }).next()).rejects.toMatchObject({ code: 4 });
  });

  it("skips values that cannot be decoded in loops, and reports them", async () => {
    const invalid: string[] = [];
    const users = etcd.keyspace("users/", json(asUser), { onInvalid: ({ key }) => invalid.push(key) });
    const { revision } = await users.put("ada", { age: 36 });
    await etcd.client.kv.put("users/bad", "{");
    await users.put("eve", { age: 20 });
    expect((await first(users.list(), 3)).map(({ key }) => key)).toEqual(["ada", "eve"]);
    expect(await first(users.watch({ fromRevision: revision }), 2)).toMatchObject([{}, { entry: { key: "eve" } }]);
    const states = users.follow();
    expect([...(await states.next()).value.keys()]).toEqual(["ada", "eve"]);
    await etcd.client.kv.put("users/ada", "[]");
    expect([...(await states.next()).value.keys()]).toEqual(["eve"]);
    await states.return();
    expect(invalid).toEqual(["users/bad", "users/bad", "users/bad", "users/ada"]);
  });

  it("puts with a TTL, and keeps no lease for a put that did not happen", async () => {
    const tokens = etcd.keyspace("tokens/");
    const { lease } = await tokens.put("a", "1", { ttl: 600 });
    expect(await etcd.client.lease.timeToLive(lease)).toMatchObject({ grantedTtl: 600 });
    expect(await tokens.put("a", "2", { ttl: 600, ifRevision: 0 })).toBeUndefined();
    expect((await etcd.client.lease.list()).leases).toEqual([{ id: lease }]);
    expect(await tokens.update("a", (value) => `${value}1`)).toMatchObject({ value: "11", lease });
    await etcd.client.lease.revoke(lease);
    expect(await tokens.get("a")).toBeUndefined();
  });

  it("updates without losing a concurrent update", async () => {
    const counts = etcd.keyspace("counts/", json<number>());
    const entries = await Promise.all(Array.from({ length: 10 }, () => counts.update("a", (count = 0) => count + 1)));
    expect(entries.map(({ value }) => value).sort((a, b) => a - b)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    expect(await counts.update("a", () => undefined)).toBeUndefined();
    expect(await counts.get("a")).toEqual(entries.find(({ value }) => value === 10));
  });

  it("shows the history of a key, across deletions and back to the last compaction", async () => {
    const colors = etcd.keyspace("history/");
    const historyOf = async (key: string) =>
      (await first(colors.history(key), 9)).map((change) => (change.type === "put" ? change.entry.value : "deleted"));
    await colors.put("sky", "blue");
    await colors.put("sky", "grey");
    const { revision } = await colors.put("skyline", "other");
    await colors.delete("sky");
    await colors.put("sky", "black");
    expect(await historyOf("sky")).toEqual(["blue", "grey", "deleted", "black"]);
    await colors.delete("sky");
    await etcd.client.kv.compact(revision);
    const { revision: last } = await colors.put("skyline", "last");
    expect(await historyOf("sky")).toEqual(["grey", "deleted", "black", "deleted"]);
    expect(await historyOf("never")).toEqual([]);
    await etcd.client.kv.compact(last);
    expect([await historyOf("sky"), await historyOf("skyline")]).toEqual([[], ["last"]]);
  });

  it("commits operations of typed keyspaces together", async () => {
    const [users, names] = [etcd.keyspace("users/", json(asUser)), etcd.keyspace("names/")];
    const { revision } = await names.put("old", "ada");
    const txn = {
      if: [users.compare.absent("ada"), names.compare.exists("old"), names.compare.revision("old", revision)],
      then: [users.op.put("ada", { age: 36 }), names.op.delete("old")],
    };
    expect([await etcd.commit(txn), await etcd.commit(txn)]).toEqual([true, false]);
    expect([(await users.get("ada"))?.value, await names.get("old")]).toEqual([{ age: 36 }, undefined]);
  });

  it("copies a range elsewhere, then each change", async () => {
    const [from, to] = [etcd.keyspace("from/"), etcd.keyspace("to/")];
    for (const key of ["a", "b"]) await from.put(key, "1");
    let revision = 0;
    for await (const { header, kvs } of etcd.client.kv.responses("from/", { prefix: true, pageLimit: 1 })) {
      revision ||= header.revision;
      for (const { key, value } of kvs) await to.put(toText(key).slice("from/".length), toText(value));
    }
    await from.delete("a");
    await from.put("b", "2");
    for (const change of await first(from.watch({ fromRevision: revision + 1 }), 2)) {
      if (change.type === "put") await to.put(change.entry.key, change.entry.value);
      else await to.delete(change.key);
    }
    const copied = (await to.follow().next()).value;
    expect(copied).toEqual(new Map([["b", "2"]]));
  });

  it("locks, with a signal and a fence", async () => {
    const lock = await etcd.lock("report");
    expect(await etcd.tryLock("report")).toBeUndefined();
    await expect(etcd.lock("report", { timeoutMs: 50 })).rejects.toMatchObject({ code: 4 });
    const next = etcd.lock("report");
    expect(await etcd.commit({ if: [lock.fence], then: [op.put("report", "1")] })).toBe(true);
    await lock.release();
    const second = await next;
    expect(second.revision).toBeGreaterThan(lock.revision);
    expect(await etcd.commit({ if: [lock.fence], then: [op.put("report", "2")], else: [op.put("late", "1")] })).toBe(
      false,
    );
    expect([await etcd.client.kv.getText("report"), await etcd.client.kv.getText("late")]).toEqual(["1", "1"]);
    expect([lock.signal.aborted, second.signal.aborted]).toEqual([false, false]);
    const { leases } = await etcd.client.lease.list();
    for (const { id } of leases) await etcd.client.lease.revoke(id);
    if (!second.signal.aborted) await new Promise((resolve) => second.signal.addEventListener("abort", resolve));
    await second.release();
    expect(await etcd.commit({ if: [second.fence] })).toBe(false);
  });

  it("elects leaders, whom others can follow", async () => {
    const leaders = etcd.leader("boss");
    expect((await leaders.next()).value).toBeUndefined();
    const term = await etcd.campaign("boss", "ada");
    expect((await leaders.next()).value).toBe("ada");
    const next = etcd.campaign("boss", "eve");
    await term.proclaim("ada again");
    expect((await leaders.next()).value).toBe("ada again");
    await term.release();
    const other = await next;
    const seen = (await leaders.next()).value;
    expect(seen ?? (await leaders.next()).value).toBe("eve");
    await expect(term.proclaim("late")).rejects.toMatchObject({ reason: "electionNotLeader" });
    await leaders.return();
    await other.release();
  });

  it("announces a key for as long as it is wanted, whatever becomes of its lease", async () => {
    const hosts = etcd.keyspace("hosts/");
    const announcement = await etcd.announce("hosts/one", "10.0.0.1", { ttl: 2 });
    const entry = await hosts.get("one");
    expect(entry?.value).toBe("10.0.0.1");
    const changes = hosts.watch({ fromRevision: (entry?.revision ?? 0) + 1 });
    await etcd.client.lease.revoke(entry?.lease ?? 0n);
    expect((await first(changes, 2)).map(({ type }) => type)).toEqual(["delete", "put"]);
    await announcement[Symbol.asyncDispose]();
    expect(await hosts.get("one")).toBeUndefined();
    expect(await etcd.commit({ if: [compare.version("hosts/one", "=", 0)] })).toBe(true);
  });
});
