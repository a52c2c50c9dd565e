import { describe, expect, it } from "vitest";
import { compare, connect, Etcd, EtcdClient, json, op, singleConnection } from "./index.js";

describe("a mistake in the arguments", () => {
  const sent: string[] = [];
  const transport = singleConnection({
    open(path) {
      sent.push(path);
      throw new Error("nothing may be sent");
    },
  });
  // biome-ignore lint/suspicious/noExplicitAny: these are the calls of a program without a compiler
  const [etcd, js]: any[] = [new Etcd(new EtcdClient({ transport })), { compare, connect, json, op }];
  const keys = etcd.keyspace("k/");
  const positive = json((value) => {
    if (typeof value !== "number" || value <= 0) throw new Error("not positive");
    return value;
  });

  it.each<[string, () => unknown]>([
    ["must be a string or a Uint8Array, not 5", () => keys.put("k", 5)],
    ["must be a string or a Uint8Array, not undefined", () => etcd.client.kv.put("k")],
    ["not an instance of Object", () => js.op.put("k", { a: 1 })],
    ["the key must be a string, not undefined", () => keys.delete()],
    ['put has no option "ifRevison"', () => keys.put("k", "v", { ifRevison: 3 })],
    ['put has no option "ttl"', () => etcd.client.kv.put("k", "v", { ttl: 3 })],
    ['delete has no option "prefx"', () => etcd.client.kv.delete("k", { prefx: true })],
    ['delete has no option "prefix"', () => keys.delete("k", { prefix: true })],
    ['watch has no option "startRevision"', () => keys.watch({ startRevision: 3 })],
    ['lock has no option "timeout"', () => etcd.lock("l", { timeout: 3 })],
    ['has no option "hosts"', () => js.connect("127.0.0.1:1", { hosts: [] })],
    ["credentials", () => js.connect("127.0.0.1:1", { credentials: { user: "a", password: "b" } })],
    ["lease of put must be a bigint", () => keys.put("k", "v", { lease: 5 })],
    ["ttl of put must be a positive integer", () => keys.put("k", "v", { ttl: 0 })],
    ["ttl or lease, not both", () => keys.put("k", "v", { ttl: 5, lease: 5n })],
    ["the options of lock must be an object, not 10", () => etcd.lock("l", 10)],
    ["not an instance of AbortSignal", () => keys.follow(new AbortController().signal)],
    ["the value must be", () => etcd.campaign("e", { ttl: 5 })],
    ["the value must be", () => etcd.announce("k", 80)],
    ['has no option "success"', () => etcd.commit({ success: [] })],
    ["operations made by op", () => etcd.commit({ else: [Promise.resolve()] })],
    ["conditions made by compare", () => etcd.commit({ if: [undefined] })],
    ["the operator", () => js.compare.version("k", "==", 1)],
    ["must be an integer", () => js.compare.modRevision("k", "=", undefined)],
    ["schema.parse", () => js.json({ parse() {} })],
    ['"n/a" cannot be encoded: not positive', () => etcd.keyspace("n/", positive).put("a", -1)],
    ['"n/a" cannot be encoded: not positive', () => etcd.keyspace("n/", positive).op.put("a", Number.NaN)],
    [
      "must not be asynchronous",
      () =>
        etcd
          .keyspace(
            "n/",
            json(async (value) => value),
          )
          .put("a", 1),
    ],
    [
      "must not be asynchronous",
      () =>
        etcd
          .keyspace(
            "n/",
            json(() => Promise.reject(new Error("bad"))),
          )
          .put("a", 1),
    ],
  ])("is a TypeError before anything is sent: %s", async (message, call) => {
    const error = (await (async () => call())().catch((thrown) => thrown)) as Error;
    expect(error).toBeInstanceOf(TypeError);
    expect([error.message, sent]).toEqual([expect.stringContaining(message), []]);
  });
});
