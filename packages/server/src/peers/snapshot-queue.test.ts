import { expect, test } from "vitest";
import { SnapshotQueue } from "./snapshot-queue.js";
import { FakeClock } from "./testing/fake-clock.js";

function setUp() {
  const clock = new FakeClock();
  const queue = new SnapshotQueue(clock);
  const events = [];
  const ask = (id, receiver = "learner") => {
    const { promise: ended, resolve } = withResolvers();
    const request = { receiver, progressedAtMs: undefined, end: resolve };
    const begin = () => {
      events.push(`begin ${id}`);
      request.progressedAtMs = clock.now();
      const abandon = () => {
        events.push(`abandon ${id}`);
        resolve(false);
      };
      return { ended, progressedAtMs: () => request.progressedAtMs, abandon };
    };
    queue.add({ to: BigInt(id), receiver: () => request.receiver, begin });
    return request;
  };
  /** Returns what has happened since the last call. */
  const after = (ms) => clock.advance(ms).then(() => events.splice(0).join(", "));
  return { clock, queue, ask, after };
}

function withResolvers() {
  let resolve;
  const promise = new Promise((done) => (resolve = done));
  return { promise, resolve };
}

test("five learners get their snapshots one after the other", async () => {
  const { ask, after } = setUp();
  const requests = [1, 2, 3, 4, 5].map((id) => ask(id));
  for (const [i, request] of requests.entries()) {
    expect(await after(1000)).toBe(`begin ${i + 1}`);
    request.end(true);
  }
});

test("a voter waits for nobody, and no learner begins until the voters are served", async () => {
  const { ask, after } = setUp();
  const [first] = [ask(1), ask(2)];
  const voters = [ask(8, "voter"), ask(9, "voter")];
  expect(await after(0)).toBe("begin 1, begin 8, begin 9");
  first.end(true);
  voters[0].end(true);
  expect(await after(1000)).toBe("");
  voters[1].end(false);
  expect(await after(1000)).toBe("begin 2");
});

test("a voter whose transfers fail again and again does not keep a learner waiting", async () => {
  const { ask, after } = setUp();
  const voter = ask(8, "voter");
  ask(1);
  expect(await after(1050)).toBe("begin 8");
  voter.end(false);
  expect(await after(1)).toBe("begin 1");
  ask(8, "voter");
  expect(await after(0)).toBe("begin 8");
});

test("a learner that is promoted stops waiting, and an obsolete request never begins", async () => {
  const { ask, after } = setUp();
  const [first, promoted, obsolete] = [ask(1), ask(2), ask(3)];
  promoted.receiver = "voter";
  obsolete.receiver = "obsolete";
  expect(await after(1000)).toBe("begin 1, begin 2");
  for (const request of [first, promoted]) request.end(true);
  expect(await after(1000)).toBe("");
});

test("a silent learner is passed over until it responds", async () => {
  const { ask, after } = setUp();
  const [silent, live] = [ask(1, "silent learner"), ask(2)];
  expect(await after(1000)).toBe("begin 2");
  live.end(true);
  silent.receiver = "learner";
  expect(await after(1000)).toBe("begin 1");
});

test("a slow transfer goes on while it makes progress, and may then stand still for as long as it has run", async () => {
  const { clock, ask, after } = setUp();
  const [slow] = [ask(1), ask(2)];
  expect(await after(0)).toBe("begin 1");
  for (let i = 0; i < 3; i++) {
    expect(await after(25_000)).toBe("");
    slow.progressedAtMs = clock.now();
  }
  expect(await after(74_000)).toBe("");
  expect(await after(2000)).toBe("abandon 1, begin 2");
});

test("a stalled transfer is abandoned only for another learner, and gets twice the time at its next turn", async () => {
  const { ask, after } = setUp();
  ask(1);
  expect(await after(100_000)).toBe("begin 1");
  const second = ask(2);
  expect(await after(1000)).toBe("abandon 1, begin 2");
  second.end(true);
  ask(1);
  ask(3);
  expect(await after(59_000)).toBe("begin 1");
  expect(await after(2000)).toBe("abandon 1, begin 3");
});

test("a learner whose transfers fail at once is tried every ten seconds, and does not delay another", async () => {
  const { ask, after } = setUp();
  for (let i = 0; i < 9; i++) {
    const request = ask(1);
    expect(await after(10_100)).toBe("begin 1");
    request.end(false);
    await after(0);
  }
  ask(1);
  ask(2).end(true);
  expect(await after(9900)).toBe("begin 2");
  expect(await after(200)).toBe("begin 1");
});

test("nothing begins after a stop", async () => {
  const { queue, ask, after } = setUp();
  const [first] = [ask(1), ask(2)];
  queue.stop();
  first.end(true);
  expect(await after(1000)).toBe("begin 1");
});
