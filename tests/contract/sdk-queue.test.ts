/** The SDK's queue of jobs, against our member and Go etcd. The simulator checks it under faults. */

import { connect, Etcd, EtcdClient, json, nodeClock, SocketTransport } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { countCalls } from "../../harness/clients/count-calls.js";
import { subject } from "../../harness/contract/client-servers.js";

const none = { ready: 0, delayed: 0, running: 0, dead: 0 };
const upTo = (length) => Array.from({ length }, (_, i) => i);
const ttl = 600;

function gate() {
  let open;
  const opened = new Promise((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

describe(`a queue with ${subject.name}`, () => {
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

  function setUp(codec = json()) {
    const name = `q${count++}`;
    const queue = etcd.queue(name, codec);
    const revokeClaims = async () => {
      for await (const { lease } of etcd.keyspace(`${name}/.queue/running/`).list())
        await etcd.client.lease.revoke(lease);
    };
    const fill = async (length) => {
      for (let at = 0; at < length; at += 100) {
        await etcd.commit({ then: upTo(Math.min(100, length - at)).map((i) => queue.op.enqueue(at + i)) });
      }
    };
    const drained = () => expect.poll(() => etcd.keyspace(`${name}/`).count()).toBe(0);
    return { name, queue, revokeClaims, fill, drained };
  }

  /** A client with another clock, whose connections `wrap` may change. */
  function clientWith(clock, wrap = (connection) => connection) {
    const sockets = new SocketTransport({ endpoints: [server.endpoint], clock: nodeClock, dialTimeoutMs: 60_000 });
    const connect = async (...args) => wrap(await sockets.connect(...args));
    const transport = { endpoints: sockets.endpoints, close: () => sockets.close(), connect };
    const client = new Etcd(new EtcdClient({ transport, clock: { ...nodeClock, ...clock }, timeoutMs: 0 }));
    onTestFinished(() => client.close());
    return client;
  }

  it("starts jobs in their order, over several pages and while more arrive", async () => {
    const { queue, fill, drained } = setUp();
    await fill(600);
    const started = [];
    await using _ = queue.work(({ value }) => void started.push(value), { concurrency: 5, ttl });
    for (const i of upTo(50)) await queue.enqueue(600 + i);
    await drained();
    expect(started).toEqual(upTo(650));
  });

  it("20 workers run each job once, with at most five calls", async () => {
    const { queue, fill, drained } = setUp();
    await fill(1000);
    const [done, all] = [[], gate()];
    // A clock that stands still keeps the count independent of the machine's speed.
    const steady = clientWith({ now: () => 0 }).queue(`q${count - 1}`, json());
    using calls = countCalls();
    const workers = upTo(20).map(() => steady.work(({ value }) => done.push(value) === 1000 && all.open(), { ttl }));
    await all.opened;
    await Promise.all(workers.map((worker) => worker.close()));
    expect(Object.values(calls.counts).reduce((a, b) => a + b)).toBeLessThanOrEqual(4 * 1000);
    await drained();
    expect([done.sort((a, b) => a - b), await queue.counts()]).toEqual([upTo(1000), none]);
  });

  it("keeps to its concurrency, and waits for its jobs when it is closed", async () => {
    const { queue, fill } = setUp();
    await fill(5);
    const { open, opened } = gate();
    let started = 0;
    const worker = queue.work(() => ++started && opened, { concurrency: 3, ttl });
    await expect.poll(() => started).toBe(3);
    expect(await queue.counts()).toEqual({ ...none, ready: 2, running: 3 });
    const closed = worker.close({ timeoutMs: Number.POSITIVE_INFINITY });
    open();
    await closed;
    expect([started, await queue.counts()]).toEqual([3, { ...none, ready: 2 }]);
  });

  it("gives a job back at the timeout of close, also if its handler then returns", async () => {
    const { queue } = setUp();
    await queue.enqueue(1);
    const { open, opened } = gate();
    const handler = ({ signal }) => new Promise((resolve) => open(signal.addEventListener("abort", resolve)));
    const worker = queue.work(handler, { ttl });
    await opened;
    await worker.close({ timeoutMs: 1 });
    await expect.poll(() => queue.counts()).toEqual({ ...none, ready: 1 });
  });

  it("a job that is given back keeps its place, and is not given up for that", async () => {
    const { name, queue, fill, drained } = setUp();
    await fill(2);
    // This clock stretches the second that `close` has for its calls, so that the machine's speed does not matter.
    const patient = (delayMs, callback) => nodeClock.setTimer(delayMs === 1000 ? 60_000 : delayMs, callback);
    const closing = clientWith({ now: () => 0, setTimer: patient }).queue(name, json());
    for (const i of upTo(13)) {
      const { open, opened } = gate();
      const worker = closing.work((job) => new Promise(() => open(job)), { ttl });
      expect(await opened).toMatchObject({ value: 0, attempt: i + 1 });
      await worker.close({ timeoutMs: 0 });
    }
    const started = [];
    await using _ = queue.work(({ value }) => void started.push(value), { ttl });
    await expect.poll(() => started).toEqual([0, 1]);
    await drained();
  });

  it("keeps queues with nested names apart", async () => {
    const { name, queue } = setUp();
    const nested = ["dead", "ready", "delayed", "running", "data"].map((part) => etcd.queue(`${name}/${part}`));
    for (const each of nested) await each.enqueue("x");
    expect([await queue.counts(), (await queue.deadLetters().next()).done]).toEqual([none, true]);
    for (const each of nested) expect(await each.counts()).toEqual({ ...none, ready: 1 });
  });

  it("a worker closes when the term that is its options is released", async () => {
    const { name, queue, drained } = setUp();
    const term = await etcd.campaign(`${name}-election`, "me", { ttl });
    const leases = [];
    const handler = async () => leases.push((await etcd.keyspace(`${name}/.queue/running/`).list().next()).value.lease);
    await using _ = queue.work(handler, { ...term, ttl });
    await queue.enqueue(1);
    await drained();
    await term.release();
    await expect.poll(async () => (await etcd.client.lease.timeToLive(leases[0])).ttl).toBe(-1);
  });

  it("a worker takes no job once its fence fails, although nothing has told it so", async () => {
    const { name, queue } = setUp();
    await queue.enqueue(1);
    const started = [];
    using calls = countCalls();
    await using _ = queue.work((job) => started.push(job), {
      fence: etcd.keyspace(name).compare.exists("-absent"),
      ttl,
    });
    await expect.poll(() => calls.counts.LeaseRevoke).toBe(1);
    expect([started, await queue.counts()]).toEqual([[], { ...none, ready: 1 }]);
  });

  it("a job is lost when its claim is deleted, although its lease lives", async () => {
    const { name, queue } = setUp();
    await queue.enqueue(1);
    const { open, opened } = gate();
    const worker = queue.work((job) => new Promise(() => open(job)), { ttl });
    const job = await opened;
    await etcd.keyspace(`${name}/`).deleteAll();
    await expect.poll(() => job.signal.reason?.reason).toBe("ownershipLost");
    expect(job.isHeld()).toBe(false);
    await worker.close({ timeoutMs: 0 });
  });

  it("a commit takes 126 jobs, or 125 under a lock, and its error says so", async () => {
    const { name, queue } = setUp();
    await using lock = await etcd.lock(`${name}-lock`, { ttl });
    const commit = (length, options?) => etcd.commit({ then: upTo(length).map((i) => queue.op.enqueue(i)) }, options);
    expect([await commit(126), await commit(125, lock)]).toEqual([true, true]);
    await expect(commit(127)).rejects.toThrow(/"then" 127.*128 by default, less 2 for an enqueue[^,]*$/);
    await expect(commit(126, lock)).rejects.toThrow(/"then" 126.*less 2 for an enqueue.*less 1 for the lock$/);
  });

  it("enqueues inside a commit only with its branch, and checks the value", async () => {
    const { queue } = setUp(json(z.number().refine(async (n) => n > 0, "too low")));
    const absent = etcd.keyspace("").compare.exists("absent");
    await etcd.commit({ if: [absent], then: [queue.op.enqueue(1)], else: [queue.op.enqueue(2, { delayMs: 1e9 })] });
    await expect(etcd.commit({ then: [queue.op.enqueue(0)] })).rejects.toThrow("too low");
    await expect(queue.enqueue(0)).rejects.toThrow("too low");
    expect(await queue.counts()).toEqual({ ...none, delayed: 1 });
  });

  it("starts a delayed job when it is due, and a ready one whatever its producer's clock says", async () => {
    const { name, queue } = setUp();
    const started = [];
    await using _ = queue.work(({ value }) => void started.push([value, Date.now()]), { ttl });
    await queue.enqueue("never", { delayMs: 1e9 });
    const ahead = clientWith({ wallTime: () => Date.now() + 1e10 });
    await ahead.queue(name, json()).enqueue("ahead");
    await expect.poll(() => started.length).toBe(1);
    const dueMs = Date.now() + 200;
    await queue.enqueue("soon", { delayMs: 200 });
    await expect.poll(() => started.map(([value]) => value)).toEqual(["ahead", "soon"]);
    expect(started[1][1]).toBeGreaterThanOrEqual(dueMs);
  });

  it("retries a job that throws, and then keeps it as a dead letter", async () => {
    const { queue, drained } = setUp();
    const [id, other] = [await queue.enqueue("a"), await queue.enqueue("b")];
    const [attempts, errors] = [[], []];
    let isBroken = true;
    const handler = (job) => {
      if (job.id === id) attempts.push(job.attempt);
      if (isBroken) throw new Error(`no ${job.value}`);
    };
    await using _ = queue.work(handler, { backoffMs: [0, 10], ttl, onError: (_, job) => errors.push(job.id) });
    await expect.poll(() => queue.counts()).toEqual({ ...none, dead: 2 });
    expect((await queue.deadLetters().next()).value).toEqual({ id, value: "a", attempts: 3, error: "no a" });
    isBroken = false;
    expect([await queue.retry(id), await queue.discard(other), await queue.retry(other)]).toEqual([true, true, false]);
    await drained();
    expect([attempts, errors.length]).toEqual([[1, 2, 3, 1], 6]);
  });

  it("a value that cannot be decoded becomes a dead letter, and holds up no other job", async () => {
    const { name, queue } = setUp();
    await etcd.queue(name).enqueue("{");
    await queue.enqueue(1);
    await using _ = queue.work(() => {}, { backoffMs: [], ttl, onError() {} });
    await expect.poll(() => queue.counts()).toEqual({ ...none, dead: 1 });
    const { value } = await queue.deadLetters().next();
    expect(value).toMatchObject({ value: undefined, error: expect.stringContaining("cannot be decoded") });
  });

  it("a worker that has lost its job can neither end it nor write for it", async () => {
    const { queue, revokeClaims, drained } = setUp();
    await queue.enqueue(1);
    const [first, second, jobs] = [gate(), gate(), []];
    const paused = queue.work((job) => jobs.push(job) && first.opened, { ttl });
    await expect.poll(() => jobs.length).toBe(1);
    await using _ = queue.work((job) => jobs.push(job) && second.opened, { ttl });
    await revokeClaims();
    await expect.poll(() => jobs.map(({ attempt }) => attempt)).toEqual([1, 2]);
    const closed = paused.close();
    first.open();
    await closed;
    expect(await queue.counts()).toEqual({ ...none, running: 1 });
    await expect(etcd.keyspace("").put("result", "old", jobs[0])).rejects.toMatchObject({ reason: "ownershipLost" });
    await etcd.keyspace("").put("result", "new", jobs[1]);
    second.open();
    await drained();
  });

  it("gives up a job whose workers are lost ten times", async () => {
    const { queue, revokeClaims } = setUp();
    await queue.enqueue(1);
    await using _ = queue.work(revokeClaims, { ttl, onError() {} });
    await expect.poll(() => queue.counts()).toEqual({ ...none, dead: 1 });
    expect((await queue.deadLetters().next()).value).toMatchObject({ attempts: 10, error: /workers were lost/ });
  });

  it("runs a job whose claim was applied without a response", async () => {
    const { name, queue, drained } = setUp();
    await queue.enqueue(1);
    let txns = 0;
    const losing = (connection) => ({
      open(path, options, receiver) {
        // The first transaction reads the queue.
        if (!path.endsWith("/Txn") || ++txns !== 2) return connection.open(path, options, receiver);
        return connection.open(path, options, {
          onMessage() {},
          onEnd: () => receiver.onEnd({ code: 14, message: "lost" }),
        });
      },
    });
    const attempts = [];
    await using _ = clientWith({}, losing)
      .queue(name)
      .work(({ attempt }) => void attempts.push(attempt), { ttl });
    await drained();
    expect(attempts).toEqual([1]);
  });

  it("works with a low --max-txn-ops", async () => {
    const small = await subject.start({ "max-txn-ops": "8" });
    onTestFinished(() => small.close());
    await using client = connect(small.endpoint, { timeoutMs: 0 });
    const queue = client.queue("q");
    for (const i of upTo(40)) await queue.enqueue(String(i));
    const errors = [];
    const workers = upTo(8).map(() => queue.work(() => {}, { ttl, onError: (error) => errors.push(error) }));
    await expect.poll(() => queue.counts()).toEqual(none);
    await Promise.all(workers.map((worker) => worker.close()));
    expect(errors).toEqual([]);
  });
});
