import { expect, it } from "vitest";
import { compare, connect, Etcd, EtcdClient, json, op, singleConnection, stm } from "./index.js";

const holding = { signal: new AbortController().signal, isHeld: () => true };
const lock = { ...holding, fence: compare.createRevision("l", "=", 5), revision: 5, release() {} };
const job = { ...holding, fence: compare.value("j", "=", "t"), id: "1", value: "v", attempt: 1 };
const lease = { ...holding, id: 5n, lease: 5n, release() {} };

/** The messages of the call's TypeErrors. Every request fails, which shows that its arguments were accepted. */
async function refusalsOf(call) {
  const transport = singleConnection({
    open(_path, _options, receiver) {
      return { sendLast: () => queueMicrotask(() => receiver.onEnd({ code: 3, message: "sent" })), cancel() {} };
    },
  });
  await using etcd = new Etcd(new EtcdClient({ transport }));
  try {
    await call({ etcd, keys: etcd.keyspace("k/"), connect, json });
  } catch (error) {
    if (error instanceof TypeError) return [error.message];
    expect(error.message).toBe("sent");
  }
  return [];
}

it.each([
  ({ keys }) => keys.put("a", "v", { EX: 5, ttl: 5, NX: true, ifRevision: 0 }),
  ({ keys }) => keys.put("a", "v", { EX: 0, NX: false, expireIn: null, requestId: 1 }),
  ({ keys }) => keys.op.put("a", "v", { EX: 5, ttl: 5 }),
  ({ keys }) => keys.put("a", "v", { expireIn: 5, lease: 5n }),
  ({ keys }) => keys.list({ cursor: "a", entries: [] }).next(),
  ({ keys }) => Promise.all([{}].map(keys.count, keys)),
  ({ etcd }) => etcd.lock("l", { ttlMs: 5000, ttl: 5 }),
  ({ etcd, keys }) => etcd.commit({ if: [keys.compare.absent("a"), { key: Uint8Array.of(1) }], checks: [1] }),
  ({ etcd, keys }) => etcd.commit({ if: [{ ...keys.compare.revision("a", 5), revision: 5 }] }),
  ({ etcd }) => etcd.commit({}, { when: new Date(), check: true }),
  ({ connect }) => connect("127.0.0.1:1", { endpoints: ["127.0.0.1:1"], keyPrefix: "a/", namespace: "a/" }),
  ({ keys }) => keys.put("a", "v", { job: "nightly", version: "1.2.0", overwrite: true, iface: "eth0", prevPage: 1 }),
  ({ keys }) => keys.put("a", "v", { ...lock, mine: lock, ifNotExists: false }),
  ({ keys }) => keys.put("a", "v", { version: 3, ifRevision: 7 }),
  ({ keys }) => keys.get("a", { job, prefix: false }),
  ({ etcd }) => etcd.queue("q").enqueue("a", { ...job, delayMs: 5, other: undefined }),
  ({ etcd }) => etcd.queue("q").counts(lock),
  ({ etcd }) => etcd.counter("c").reset(lease),
  ({ etcd }) => ["a", "b"].map(etcd.queue("q").op.enqueue),
])("a call that loses nothing is not refused: %s", async (call) => {
  expect(await refusalsOf(call)).toEqual([]);
});

it.each([
  [/^put has no option "expireIn"; use "ttl", in seconds$/, ({ keys }) => keys.put("a", "v", { expireIn: 5000 })],
  [/"EX".*"ttl"/, ({ keys }) => keys.put("a", "v", { EX: 5 })],
  [/"expiration".*"ttl"/, ({ keys }) => keys.update("a", () => "v", { expiration: { type: "EX", value: 5 } })],
  [/"PX".*"ttl"/, ({ keys }) => keys.op.put("a", "v", { PX: 5 })],
  [/^commit .*"expireIn".*op.put/, ({ etcd, keys }) => etcd.commit({ then: [keys.op.put("a", "v")] }, { expireIn: 5 })],
  [/"EXAT".*grant a lease/, ({ etcd }) => etcd.client.kv.put("a", "v", { EXAT: 5 })],
  [/"expireIn".*each write/, ({ etcd, json }) => etcd.keyspace("k/", json(), { expireIn: 5 })],
  [/"NX".*"ifRevision: 0"/, ({ keys }) => keys.put("a", "v", { NX: true })],
  [/"NX".*compare.absent/, ({ keys }) => keys.op.put("a", "v", { NX: true })],
  [/"XX".*compare.exists/, ({ keys }) => keys.put("a", "v", { XX: true, ttl: 5 })],
  [/"cas".*"ifRevision"/, ({ keys }) => keys.put("a", "v", { cas: 0 })],
  [/"previousSeq".*"ifRevision"/, ({ keys }) => keys.delete("a", { previousSeq: 7 })],
  [
    /revision is not a condition.*compare.revision/,
    ({ etcd }) => etcd.commit({ if: [{ key: "a", value: "v", revision: 5 }] }),
  ],
  [/modRevision is not a/, ({ etcd }) => etcd.client.kv.txn({ compare: [{ key: Uint8Array.of(1), modRevision: 5 }] })],
  [/versionstamp is not a/, ({ etcd }) => etcd.commit({ if: [{ key: "a", versionstamp: null }] })],
  [/"check".*"if"/, ({ etcd, keys }) => etcd.commit({ check: [keys.compare.absent("a")], then: [] })],
  [/"when".*"if"/, ({ etcd, keys }) => etcd.commit({ when: [keys.compare.absent("a")], then: [] })],
  [/"pageSize".*"limit"/, ({ keys }) => keys.page({ pageSize: 20 })],
  [/"page".*"cursor"/, ({ keys }) => keys.page({ page: 2 })],
  [/^lock .*"ttlMs".*"ttl", in seconds/, ({ etcd }) => etcd.lock("l", { ttlMs: 5000 })],
  [/^lease .*"ttlMs"/, ({ etcd }) => etcd.lease({ ttlMs: 5000 })],
  [/^announce .*"lease".*of its own/, ({ etcd }) => etcd.announce("a", "v", { lease: 5n })],
  [/"ifAvailable".*tryLock/, ({ etcd }) => etcd.lock("l", { ifAvailable: true })],
  [/"start".*"startKey"/, ({ keys }) => keys.list({ start: "a" }).next()],
  [/"cursor".*page/, ({ keys }) => keys.list({ cursor: "a" }).next()],
  [/^page .*"order".*"reverse: true"/, ({ keys }) => keys.page({ order: "desc" })],
  [/^list .*"sort".*"reverse: true"/, ({ keys }) => keys.list({ sort: { by: "KEY", order: "DESCEND" } }).next()],
  [/"descending"/, ({ keys }) => keys.list({ descending: true }).next()],
  [/"orderBy".*by key/, ({ keys }) => keys.page({ orderBy: "value", reverse: true })],
  [/"take".*"limit"/, ({ keys }) => keys.list({ take: 5 }).next()],
  [/^history .*"order".*oldest first/, ({ keys }) => keys.history("a", { order: "desc" }).next()],
  [/^get .*"sortOrder".*DESCEND/, ({ etcd }) => etcd.client.kv.get("a", { prefix: true, sortOrder: "Descend" })],
  [/^get .*"reverse".*DESCEND/, ({ etcd }) => etcd.client.kv.get("a", { prefix: true, reverse: true })],
  [/"offset".*"cursor"/, ({ keys }) => keys.page({ offset: 20 })],
  [/^list .*second argument/, ({ keys }) => keys.list({ prefix: "a" }, { limit: 1 }).next()],
  [/^count .*second argument/, ({ keys }) => keys.count(undefined, { prefix: "a" })],
  [/"keyPrefix".*"namespace"/, ({ connect }) => connect("127.0.0.1:1", { keyPrefix: "a/" })],
  [/^(?!.*secret).*"auth".*credentials/, ({ connect }) => connect("127.0.0.1:1", { auth: { password: "secret" } })],
  [/"hosts".*connect\(endpoints, options\)/, ({ connect }) => connect(undefined, { hosts: "127.0.0.1:1" })],
  [/array as its second/, ({ connect }) => connect("127.0.0.1:1", ["127.0.0.1:2"])],
  [/"keyPrefix".*first argument/, ({ etcd, json }) => etcd.keyspace("", json(), { keyPrefix: "a/" })],
  [/"keyPrefix".*"namespace"/, ({ keys }) => keys.delete("a", { keyPrefix: "a/" })],
  [/"KEEPTTL".*update/, ({ keys }) => keys.put("a", "v", { KEEPTTL: true })],
  [/"lock".*as the options/, ({ keys }) => keys.put("a", "v", { lock: {} })],
  [/"NX".*compare.absent/, ({ etcd, keys }) => etcd.commit({ then: [keys.op.put("a", "v")] }, { NX: true })],
  [/undefined.*\?\? 0/, ({ keys }) => keys.put("a", "v", { ifRevision: undefined })],
  [/undefined.*\?\? 0/, ({ keys }) => keys.delete("a", { ifRevision: undefined })],
  [/"ifRevision".*compare.revision/, ({ keys }) => keys.op.put("a", "v", { ifRevision: undefined })],
  [/"ifRevision"/, ({ etcd }) => etcd.client.kv.put("a", "v", { ifRevision: undefined })],
  [/always adds one/, ({ etcd }) => etcd.counter("a").increment(5)],
  [/"ttl".*etcd.counter/, ({ etcd }) => etcd.counter("a").increment({ ttl: 5 })],
  [/"delay".*"delayMs"/, ({ etcd }) => etcd.queue("q").enqueue("a", { delay: 5 })],
  [/delayMs.*between 0/, ({ etcd }) => etcd.queue("q").op.enqueue("a", { delayMs: 1 / 0 })],
  [/"attempts".*"backoffMs"/, ({ etcd }) => etcd.queue("q").work(() => {}, { attempts: 5 })],
  [/concurrency.*positive/, ({ etcd }) => etcd.queue("q").work(() => {}, { concurrency: 0 })],
  [/third argument/, ({ connect }) => connect("127.0.0.1:1", undefined, { namespace: "a/" })],
  [/"job".*to fence/, ({ keys }) => keys.put("a", "v", { job })],
  [/"job".*to fence/, ({ keys }) => keys.put("a", "v", { ...lock, job })],
  [/"guard".*to fence/, ({ keys }) => keys.delete("a", { guard: lock.fence })],
  [/"held".*to fence/, ({ etcd }) => etcd.commit({}, { held: lock })],
  [/"job".*to fence/, ({ etcd }) => stm(etcd.client, () => {}, { job })],
  [/to fence/, ({ etcd }) => etcd.queue("q").enqueue("a", lock.fence)],
  [/to fence/, ({ etcd }) => etcd.counter("c").increment(lock.fence)],
  [/to fence/, ({ etcd }) => etcd.client.kv.put("a", "v", lock.fence)],
  [/after its options/, ({ etcd }) => etcd.queue("q").enqueue("a", { delayMs: 5 }, lock)],
  [/after its options/, ({ etcd }) => etcd.commit({}, {}, lock)],
  [/after its options/, ({ keys }) => keys.put("a", "v", { ttl: 5 }, lock)],
  [/after its options/, ({ keys }) => keys.update("a", () => "v", { ttl: 5 }, lock)],
  [/after its options/, ({ keys }) => keys.delete("a", { ifRevision: 5 }, lock)],
  [/"username".*credentials/, ({ connect }) => connect("127.0.0.1:1", { username: "ada" })],
  [/"fence".*each write/, ({ etcd, json }) => etcd.keyspace("k/", json(), lock)],
  [/"fence".*each increment/, ({ etcd }) => etcd.counter("c", lock)],
  [/"fence".*to commit/, () => op.put("a", "v", lock)],
  [/"fence".*to commit/, () => op.delete("a", job)],
  [/"prefix".*deleteAll/, ({ keys }) => keys.delete("dir/", { prefix: true })],
  [/"prefix".*deleteAll/, ({ keys }) => keys.op.delete("dir/", { prefix: true })],
  [/"rangeEnd".*deleteAll/, ({ keys }) => keys.delete("a", { rangeEnd: "z" })],
  [/"recursive".*deleteAll/, ({ keys }) => keys.op.delete("dir/", { recursive: true })],
  [/"prefix".*list/, ({ keys }) => keys.get("dir/", { prefix: true })],
  [/"ignoreLease".*update/, ({ keys }) => keys.put("a", "v", { ignoreLease: true, ifRevision: 5 })],
  ...Object.entries({
    prevExist: false,
    overwrite: false,
    ifValue: "",
    version: 0,
    etag: "x",
    expectedRevision: 0,
  }).map(([name, value]) => [new RegExp(`"${name}".*ifRevision`), ({ keys }) => keys.put("a", "v", { [name]: value })]),
  [/"id"; it takes delayMs/, ({ etcd }) => etcd.queue("q").enqueue("a", { ...lock, id: "x" })],
  [/"repeat"/, ({ etcd }) => etcd.queue("q").op.enqueue("a", { repeat: false })],
  [/must be an object/, ({ etcd }) => etcd.queue("q").op.enqueue("a", 5000)],
  [/"lease".*stays/, ({ etcd }) => etcd.queue("q").enqueue("a", lease)],
  [/"limiter"/, ({ etcd }) => etcd.queue("q").work(() => {}, { limiter: {} })],
  [/"timeout"/, ({ etcd }) => etcd.queue("q").work(() => {}, { timeout: 5 })],
  [/"limit"/, ({ etcd }) => etcd.queue("q").deadLetters({ limit: 5 })],
  [/"points".*no limit/, ({ etcd }) => etcd.counter("c", { points: 5 })],
  [/"anything"; it takes ttl/, ({ etcd }) => etcd.counter("c", { anything: 5 })],
  [/takes no lease/, ({ etcd }) => etcd.counter("c", { ttl: 5 }).increment(lease)],
  [/must not have the part/, ({ etcd }) => etcd.queue("mail/.queue/dead")],
])("a call is refused before anything is sent: %s", async (message, call) => {
  expect(await refusalsOf(call)).toEqual([expect.stringMatching(message)]);
});

it.each([{ order: "asc" }, { order: "desc", reverse: true }, { sortBy: "key" }])(
  "%j gets its order",
  async (options) => {
    expect(await refusalsOf(({ keys }) => keys.page(options))).toEqual([]);
  },
);
