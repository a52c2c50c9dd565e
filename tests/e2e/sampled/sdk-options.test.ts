/** Every method of the high-level SDK against every option: it takes effect, is refused, or changes nothing. */

import {
  connect,
  Etcd,
  EtcdClient,
  EtcdError,
  Keyspace,
  Mutex,
  nodeClock,
  op,
  Session,
  SocketTransport,
  stm,
} from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { afterAll, beforeAll, beforeEach, describe, expect, inject, it } from "vitest";

let server;
let other;
let etcd;
let keys;
let held;
let lease;
/** The revision at which "a" was first written, before "b" existed. */
let old;
/** The requests of the client under test. */
let sent = [];
/** A simulated outage of 15 seconds begins before the request with this index. */
let outageAt = -1;
let outageLeftMs = 0;
let skippedMs = 0;

const clock = { ...nodeClock, now: () => nodeClock.now() + skippedMs };

function observed(sockets) {
  return {
    endpoints: sockets.endpoints,
    close: () => sockets.close(),
    async connect(timeoutMs, signal) {
      if (sent.length === outageAt) {
        const waitedMs = Math.min(outageLeftMs, timeoutMs ?? outageLeftMs);
        skippedMs += waitedMs;
        outageLeftMs -= waitedMs;
        if (outageLeftMs > 0) throw new EtcdError({ code: 4, message: "context deadline exceeded" });
      }
      const connection = await sockets.connect(undefined, signal);
      return {
        open(path, options, receiver) {
          // All leases share the stream of renewals, so it belongs to no call.
          if (!path.endsWith("KeepAlive")) sent.push({ path, ...options });
          return connection.open(path, { ...options, timeoutMs: undefined }, receiver);
        },
      };
    },
  };
}

beforeAll(async () => {
  server = await startEtcd({ memory: true });
  other = connect(server.endpoints, { timeoutMs: 0 });
  const sockets = new SocketTransport({
    endpoints: server.endpoints,
    clock: nodeClock,
    dialTimeoutMs: 60_000,
    waitForReady: true,
    keepaliveTimeMs: 0,
  });
  etcd = new Etcd(new EtcdClient({ transport: observed(sockets), clock }));
  keys = etcd.keyspace("k/");
  held = await other.campaign("election", "me", { ttl: 600 });
  lease = (await other.client.lease.grant(900)).id;
});
afterAll(async () => {
  etcd?.close();
  other?.close();
  await server?.close();
});

/** Resolves with what `make` returns, which is called while "a" has its first value. */
async function reset(make?) {
  const theirs = other.keyspace("k/");
  await theirs.deleteAll();
  old = (await theirs.put("a", "1")).revision;
  await other.client.kv.compact(old);
  const made = await make?.();
  await other.commit({ then: [theirs.op.put("a", "2"), theirs.op.put("b", "3", { lease })] });
  sent = [];
  outageAt = -1;
  return made;
}
beforeEach(() => reset());

/** The keys under a prefix as text, with the TTLs of their leases. */
async function stored(prefix = "k/") {
  const shown = [];
  for await (const entry of other.keyspace(prefix).list()) {
    const ttl = entry.lease && (await other.client.lease.timeToLive(entry.lease)).grantedTtl;
    shown.push(ttl ? `${entry.value}/${ttl}` : entry.value);
  }
  return shown.join(" ");
}

async function take(loop, count = Number.POSITIVE_INFINITY) {
  const items = [];
  for await (const item of loop) if (items.push(item) === count) break;
  return items;
}

const values = (entries) => entries.map((entry) => (entry?.entry ?? entry)?.value ?? "-").join(" ");
const first = async (loop) => (await take(loop, 1))[0];
const written = (write) => write.then(() => stored());
const holding = async (taking) => {
  await using _ = await taking;
  return await stored("k/held/");
};
const leasing = async (granting) => {
  await using lease = await granting;
  await other.keyspace("k/held/").put("a", "v", { lease });
  return await stored("k/held/");
};
const from = (options) => (options.withCurrent ? options : { fromRevision: old, ...options });

/** Makes "a" invalid after the loop has shown its first state, and returns the second. */
async function followed(method, options) {
  const decode = (bytes) => String(JSON.parse(String(Buffer.from(bytes))));
  const loop = etcd.keyspace("k/", { decode }, { onInvalid() {} })[method](options);
  await loop.next();
  await other.commit({ then: [keys.op.put("a", "{"), keys.op.put("b", "4")] });
  const state = await first(loop);
  return [...(state instanceof Map ? state : state.values)].join(" ");
}

async function viewed(options) {
  const decode = (bytes) => String(JSON.parse(String(Buffer.from(bytes))));
  await using view = await etcd.keyspace("k/", { decode }, { onInvalid() {} }).view(options);
  const changed = new Promise((resolve) => view.on("change", resolve));
  await other.commit({ then: [keys.op.put("a", "{"), keys.op.put("b", "4")] });
  await changed;
  return [...view].join(" ");
}

async function led(options) {
  const work = async () => Promise.reject({ shown: await stored("k/held/") });
  return etcd.lead("k/held", "v", work, options).catch((error) => error.shown ?? Promise.reject(error));
}

const optionValues = () => ({
  revision: old,
  ifRevision: old,
  fromRevision: old + 1,
  withCurrent: true,
  fence: held.fence,
  if: [held.fence],
  ttl: 700,
  lease,
  prefix: "b",
  limit: 1,
  reverse: true,
  startKey: "b",
  endKey: "b",
  keysOnly: true,
  keepLastValid: true,
  holder: "me",
  requestId: "the program's own",
});

const refused = (names) => Object.fromEntries(names.split(" ").map((name) => [name, TypeError]));
const noConditions = refused("revision ifRevision if");
const inOperation = { ...noConditions, ...refused("fence") };
const expiring = { ttl: "v/700 3/900", lease: "v/900 3/900" };
const following = { prefix: "b,4", keepLastValid: "a,2 b,4", ...refused("revision startKey endKey") };
const listing = { revision: "1", prefix: "3", limit: "2", reverse: "3 2", startKey: "3", endKey: "2", keysOnly: "- -" };
const locking = { ttl: "/700", holder: "me/600", ...refused("lease") };
const ownLease = { ttl: "v/700", ...refused("lease") };
const misplaced = { ...noConditions, ...refused("ttl lease") };
const putA = (options?) => ({ then: [keys.op.put("a", "v", options)] });

/** Each method's call, its result without options, and the options that change the result. All others must not. */
const methods = {
  get: [
    async (o) => values([await keys.get("a", o)]),
    "2",
    { revision: "1", keysOnly: "", ...refused("prefix reverse") },
  ],
  getMany: [async (o) => values(await keys.getMany(["a", "b"], o)), "2 3", { revision: "1 -", ...refused("prefix") }],
  count: [(o) => keys.count(o), 2, { revision: 1, prefix: 1, startKey: 1, endKey: 1 }],
  list: [async (o) => values(await take(keys.list(o))), "2 3", listing],
  page: [async (o) => values((await keys.page(o)).entries), "2 3", listing],
  remainingTtl: [async (o) => (await keys.remainingTtl("b", o)) <= 900, true, refused("revision")],
  history: [
    async (o) => values(await take(keys.history("a", o))),
    "1 2",
    refused("revision fromRevision limit reverse"),
  ],
  put: [
    (o) => written(keys.put("a", "v", o)),
    "v 3/900",
    { ...noConditions, ...expiring, ifRevision: "2 3/900", ...refused("prefix") },
  ],
  update: [(o) => written(keys.update("a", () => "v", o)), "v 3/900", { ...noConditions, ...expiring }],
  delete: [
    (o) => written(keys.delete("a", o)),
    "3/900",
    { ...noConditions, ifRevision: "2 3/900", ...refused("prefix") },
  ],
  deleteAll: [
    (o) => written(keys.deleteAll(o)),
    "",
    {
      ...misplaced,
      ...refused("fromRevision withCurrent limit reverse startKey endKey keysOnly keepLastValid holder requestId"),
      prefix: "2",
    },
  ],
  watch: [
    async (o) => values([await first(keys.watch(from(o)))]),
    "1",
    { fromRevision: "2", withCurrent: "2", prefix: "3", ...refused("revision startKey endKey") },
  ],
  watchKey: [
    async (o) => values([await first(keys.watchKey("a", from(o)))]),
    "1",
    { fromRevision: "2", withCurrent: "2", ...refused("revision") },
  ],
  follow: [(o) => followed("follow", o), "b,4", following],
  followWithRevision: [(o) => followed("followWithRevision", o), "b,4", following],
  view: [viewed, "b,4", following],
  commit: [(o) => written(etcd.commit(putA(), o)), "v 3/900", { ...misplaced, ...refused("prefix") }],
  commitWithRevision: [
    (o) => written(etcd.commitWithRevision(putA(), o)),
    "v 3/900",
    { ...misplaced, ...refused("prefix") },
  ],
  lock: [(o) => holding(etcd.lock("k/held", { ttl: 600, ...o })), "/600", locking],
  tryLock: [(o) => holding(etcd.tryLock("k/held", { ttl: 600, ...o })), "/600", locking],
  campaign: [(o) => holding(etcd.campaign("k/held", "v", { ttl: 600, ...o })), "v/600", ownLease],
  announce: [(o) => holding(etcd.announce("k/held/a", "v", { ttl: 600, ...o })), "v/600", ownLease],
  lease: [(o) => leasing(etcd.lease({ ttl: 600, ...o })), "v/600", ownLease],
  lead: [(o) => led({ ttl: 600, ...o }), "v/600", ownLease],
  leader: [(o) => first(etcd.leader("election", o)), "me", {}],
};
const operations = {
  "op.put": [(o) => written(etcd.commit(putA(o))), "v 3/900", { ...inOperation, ...expiring, ...refused("prefix") }],
  "op.delete": [
    (o) => written(etcd.commit({ then: [keys.op.delete("a", o)] })),
    "3/900",
    { ...inOperation, ...refused("prefix") },
  ],
};
/** Further ways through the methods that make other requests. */
const paths = {
  "put with a ttl": [(o) => written(keys.put("a", "v", { ...o, ttl: 700 })), expiring.ttl],
  "update with a ttl": [(o) => written(keys.update("a", () => "v", { ...o, ttl: 700 })), expiring.ttl],
  "commit with a ttl": [(o) => written(etcd.commit(putA({ ttl: 700 }), o)), expiring.ttl],
  "commit with the options in its transaction": [(o) => written(etcd.commit({ ...putA(), ...o })), "v 3/900"],
  "getMany in two parts": [async (o) => (await keys.getMany(Array(129).fill("a"), o)).length, 129],
  "get with notBefore": [async (o) => values([await keys.get("a", { ...o, notBefore: old })]), "2"],
  "watchKey with withCurrent": [
    async (o) => values([await first(keys.watchKey("a", { ...o, withCurrent: true }))]),
    "2",
  ],
  stm: [(o) => written(stm(etcd.client, async (txn) => txn.put("k/a", await txn.get("k/b")), o)), "3 3/900"],
};

it("the table has every method", () => {
  const names = [Etcd, Keyspace].flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype));
  const withoutCalls = ["constructor", "keyspace", "counter", "queue", "status", "on", "off", "close"];
  expect(names.filter((name) => !withoutCalls.includes(name)).sort()).toEqual(Object.keys(methods).sort());
});

/** Reads of the low-level client, which takes the same objects as options. */
const pairs = (kvs) => kvs.map(({ value }) => Buffer.from(value)).join(" ");
const lowLevel = {
  "kv.get": [async (o) => pairs((await etcd.client.kv.get("k/a", o)).kvs), "2"],
  "kv.getText": [(o) => etcd.client.kv.getText("k/a", o), "2"],
  "kv.pages": [async (o) => pairs(await first(etcd.client.kv.pages("k/a", o))), "2"],
  "kv.responses": [async (o) => pairs((await first(etcd.client.kv.responses("k/a", o))).kvs), "2"],
  "kv.stream": [async (o) => pairs((await first(etcd.client.kv.stream("k/a", o))).kvs), "2"],
  "op.get": [
    async (o) => pairs((await etcd.client.kv.txn({ success: [op.get("k/a", o)] })).responses[0].response.value.kvs),
    "2",
  ],
};

/** What an object with a point in history as its `revision` does: reads take it, and the others refuse it. */
const asOfOld = {
  ...{ get: "1", getMany: "1 -", count: 1, list: "1", page: "1" },
  ...Object.fromEntries(Object.keys(lowLevel).map((name) => [name, "1"])),
  ...refused("remainingTtl history watch watchKey follow followWithRevision view"),
  ...refused("put update delete deleteAll commit commitWithRevision op.put op.delete"),
};
const asLock = refused("op.put op.delete");
const leased = { put: expiring.lease, update: expiring.lease, "op.put": expiring.lease };

/** Each object that the SDK returns, and the methods whose results it changes as their options. */
const returned = {
  lock: [() => other.lock("lock", { ttl: 600 }), asLock],
  term: [() => other.campaign("term", "v", { ttl: 600 }), asLock],
  "term of lead": [
    () => new Promise((work) => other.lead(`lead-${old}`, "v", work, { ttl: 600 }).catch(() => {})),
    asLock,
  ],
  mutex: [
    async () => {
      const mutex = new Mutex(await Session.create(other.client, { ttl: 600 }), `mutex-${old}`);
      await mutex.lock();
      return mutex;
    },
    asLock,
  ],
  announcement: [() => other.announce("here", "v", { ttl: 600 }), refused("deleteAll")],
  entry: [() => other.keyspace("k/").put("a", "1", { lease }), asOfOld],
  lease: [() => other.lease({ ttl: 900 }), { ...leased, ...refused("deleteAll commit commitWithRevision") }],
  "listed key": [() => first(other.keyspace("k/").list({ keysOnly: true })), asOfOld],
  page: [() => other.keyspace("k/").page(), asOfOld],
  "change by a put": [() => first(other.keyspace("k/").watchKey("a", { withCurrent: true })), refused("deleteAll")],
  "change by a deletion": [() => first(other.keyspace("k/").watchKey("z", { withCurrent: true })), asOfOld],
  "followed state": [() => first(other.keyspace("k/").followWithRevision()), asOfOld],
  "result of a commit": [() => other.commitWithRevision({}), asOfOld],
};

const sample = ["lock", "mutex", "entry", "lease", "page"];
const testedObjects = Object.entries(returned).filter(([name]) => inject("isFullCount") || sample.includes(name));

/** The table adds options of its own to some calls, which makes those a test of copies such as `{ ...lock }`. */
it.each(testedObjects)("no field of a returned %s is taken for another option", async (_, [make, changed]) => {
  const [results, expected] = [{}, {}];
  for (const [name, [call, plain]] of Object.entries({ ...methods, ...operations, ...lowLevel })) {
    const object = await reset(make);
    expected[name] = changed[name] ?? plain;
    results[name] = await (async () => call(object))().catch((error) =>
      error instanceof TypeError && sent.length === 0 ? TypeError : error,
    );
    await object.release?.();
  }
  expect(results).toEqual(expected);
});

it.each(Object.entries({ ...methods, ...operations }))(
  "%s uses, refuses or ignores each option",
  async (_, [call, plain, changed]) => {
    const [results, expected] = [{}, {}];
    for (const name of Object.keys(optionValues())) {
      await reset();
      expected[name] = changed[name] ?? plain;
      results[name] = await (async () => call({ [name]: optionValues()[name] }))().catch((error) =>
        error instanceof TypeError && error.message.includes(name) && sent.length === 0 ? TypeError : error,
      );
    }
    expect(results).toEqual(expected);
  },
);

it("workers that read under a lock lose no update", async () => {
  const increment = async (_, at) => {
    await using lock = await other.lock("counter", { ttl: 600 });
    const entry = at % 2 ? await keys.get("n", lock) : (await keys.getMany(["n"], lock))[0];
    await etcd.commit({ if: [lock.fence], then: [keys.op.put("n", String(Number(entry?.value ?? 0) + 1))] }, lock);
  };
  await Promise.all(Array.from({ length: 8 }, increment));
  expect((await keys.get("n")).value).toBe("8");
});

it.each(["get", "getMany", "count", "list"])("%s takes a revision that is set beside a lock", async (name) => {
  expect(await methods[name][0]({ ...held, revision: old })).toBe(methods[name][2].revision);
});

it("a copy of a lock without its methods reads the current value", async () => {
  await using lock = await reset(() => other.lock("lock", { ttl: 600 }));
  const { isHeld: _, ...copy } = lock;
  expect((await keys.get("a", copy)).value).toBe("2");
  await lock.release();
  await expect(keys.put("a", "v", copy)).rejects.toMatchObject({ reason: "ownershipLost" });
});

it.each([
  ["leaseTTLTooLarge", () => etcd.lease({ ttl: Number.POSITIVE_INFINITY, timeoutMs: 20_000 })],
  ["leaseTTLTooLarge", () => etcd.lock("k/held", { ttl: 1e30 })],
  ["leaseTTLTooLarge", () => etcd.client.lease.grant(Number.POSITIVE_INFINITY)],
  ["leaseTTLTooLarge", () => keys.put("a", "v", { ttl: 1e30 })],
  ["futureRev", () => keys.page({ revision: "1e30" })],
  ["futureRev", () => etcd.client.kv.get("k/a", { revision: 1e30, limit: 1e30 })],
])("a number that no request can hold is refused as %s: %s", async (reason, call) => {
  await expect(call()).rejects.toMatchObject({ reason });
});

it("the pages of a read under a lock have one revision", async () => {
  await using lock = await other.lock("lock", { ttl: 600 });
  const pages = etcd.client.kv.pages("k/", { ...lock, prefix: true, pageLimit: 1 });
  await pages.next();
  await keys.put("b", "4");
  expect(pairs(await first(pages))).toBe("3");
});

it.each(["watch", "watchKey"])("%s ends when the term that is its options is lost", async (name) => {
  await using term = await other.campaign("lost", "v", { ttl: 600 });
  const loop = name === "watch" ? keys.watch(term) : keys.watchKey("a", term);
  const ended = expect(loop.next()).rejects.toMatchObject({ reason: "ownershipLost" });
  await other.keyspace("lost/").deleteAll();
  await ended;
});

it.each(["put", "delete"])("%s takes the signal of a mutex", async (name) => {
  const mutex = new Mutex({ client: other.client, leaseId: lease }, "mutex");
  await expect(methods[name][0](mutex)).rejects.toMatchObject({ reason: "lockReleased" });
});

describe.each(Object.entries({ ...methods, ...paths }))("%s", (name, [call, plain]) => {
  it("sends its metadata with every request", async () => {
    expect(await call({ metadata: [["trace", "t"]] })).toBe(plain);
    expect(new Set(sent.map(({ metadata }) => new Map(metadata).get("trace")))).toEqual(new Set(["t"]));
  });

  it("ends with its signal", async () => {
    const reason = new Error("enough");
    await expect(call({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
    expect(await stored()).toBe("2 3/900");
  });

  it.each(name === "lead" ? [undefined] : [120_000, Number.POSITIVE_INFINITY])(
    "outlasts an outage before any request with timeoutMs %s",
    async (timeoutMs) => {
      await call({});
      for (const index of sent.map((_, at) => at)) {
        await reset();
        [outageAt, outageLeftMs] = [index, 15_000];
        expect(await call({ timeoutMs })).toBe(plain);
      }
    },
  );
});

it.each(["update with a ttl", "commit with a ttl", "getMany in two parts"])(
  "the requests of %s share one deadline",
  async (name) => {
    [outageAt, outageLeftMs] = [0, 15_000];
    await paths[name][0]({ timeoutMs: 120_000 });
    expect(sent.at(-1).timeoutMs).toBeLessThanOrEqual(105_000);
  },
);

it("a mutex's tryLock outlasts an outage only with a timeout", async () => {
  const session = await Session.create(etcd.client, { ttl: 600 });
  [outageAt, outageLeftMs] = [sent.length, 15_000];
  const mutex = new Mutex(session, "k/m");
  await mutex.tryLock({ timeoutMs: 120_000 });
  await mutex.unlock();
  [outageAt, outageLeftMs] = [sent.length, 15_000];
  await expect(new Mutex(session, "k/n").tryLock()).rejects.toMatchObject({ code: 4 });
  await session.close();
});

it("follow with a prefix leaves out the other keys from the start", async () => {
  expect([...(await first(keys.follow({ prefix: "b" })))]).toEqual([["b", "3"]]);
});

it("withCurrent misses no write, and gives a revision for a key that does not exist", async () => {
  const [one, all] = [keys.watchKey("new", { withCurrent: true }), keys.watch({ withCurrent: true })];
  expect((await one.next()).value).toEqual({ type: "delete", key: "new", revision: old + 1 });
  await all.next();
  await other.keyspace("k/").put("new", "4");
  expect([values(await take(one, 1)), values(await take(all, 2))]).toEqual(["4", "3 4"]);
});

it.each([
  ["put", () => ({ revision: undefined, fence: false, if: null })],
  ["put", () => ({ ifRevision: old + 1, revision: old + 1 })],
  ["watch", () => ({ prefix: true })],
  ["follow", () => ({ prefix: true })],
  ["follow", () => held],
  ["list", () => held],
  ["list", () => ({ limit: 0, revision: 0 })],
  ["deleteAll", () => new AbortController()],
])("%s takes options that ask for nothing else: %s", async (name, options) => {
  expect(await methods[name][0](options())).toBe(methods[name][1]);
});

it.each(["put", "update", "delete", "commit"])("%s takes a lock for its signal", async (name) => {
  const [call, result] = methods[name];
  await expect(call({ ...held, signal: AbortSignal.abort(new Error("lost")) })).rejects.toThrow(/lost|cancel/);
  expect(await call(held)).toBe(result);
});

it.each([
  ["put", (entry) => keys.put("a", "v", entry)],
  ["update", (entry) => keys.update("a", () => "v", entry)],
  ["op.put", (entry) => etcd.commit(putA(entry))],
])("%s refuses an entry, which would look like a condition", async (_, write) => {
  await expect(async () => write(await keys.get("a"))).rejects.toThrow(/ifRevision|compare.revision/);
});

it("list and count read the current keys when a mutex is their options", async () => {
  const session = await Session.create(other.client);
  const mutex = new Mutex(session, "mutex");
  await mutex.lock();
  await keys.put("c", "4", mutex);
  expect([values(await take(keys.list(mutex))), await keys.count(mutex)]).toEqual(["2 3 4", 3]);
  await session.close();
});

it("refuses an entry or a lock of which it would use nothing", async () => {
  await expect(keys.delete("a", await keys.get("a"))).rejects.toThrow('use "ifRevision"');
  expect(() => putA(held)).toThrow(TypeError);
});

it("commit takes the options of its puts and the lock that fences it", async () => {
  const shared = { ttl: 700, timeoutMs: 120_000 };
  expect(await written(etcd.commit(putA(shared), shared))).toBe(expiring.ttl);
  expect(await written(etcd.commit({ if: [held.fence], ...putA() }, held))).toBe("v 3/900");
  expect(await written(etcd.commit({ then: [keys.op.delete("a")] }, shared))).toBe("3/900");
});

it("a program's idempotency key and position go with its write, and not with the lease's grant", async () => {
  const metadata = Object.entries({ "idempotency-key": "order-1", "retry-position": "invalid" });
  await Promise.allSettled([keys.put("a", "v", { ttl: 700, metadata })]);
  const own = (request) => request.metadata.filter((entry) => metadata.includes(entry));
  expect(sent.slice(0, 2).map(own)).toEqual([[], metadata]);
});

it.each(["put", "update", "delete", "commit"])("%s refuses a fence in the place of its options", async (name) => {
  await expect(methods[name][0](held.fence)).rejects.toThrow(/a condition belongs in "if" of commit/);
});
