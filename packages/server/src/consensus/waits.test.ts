import { MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { writtenBytes } from "./append-work.js";
import { Waits } from "./waits.js";

test.each([
  ["a late tick beside long work", 400, 1, true],
  ["a late tick of a process that was stopped", 400, 0, false],
  ["long work that delays no tick", 150, 1, false],
])("whether %s excuses a leader", (_name, idleMs, slices, expected) => {
  const waits = new Waits({
    raft: { id: 1n, lead: 1n, term: 2, committed: 0, lastIndex: 0, stableIndex: 0 },
    applier: { index: 0 },
    renewingSinceMs: () => undefined,
    ...{ heartbeatMs: 100, electionTimeoutMs: 1000, longWorkSlices: () => slices },
  });
  waits.tick(1000, idleMs);
  // The same slices do not count twice.
  waits.tick(2000, 1000);
  expect(waits.overworkedAtMs).toBe(expected ? 1000 : Number.NEGATIVE_INFINITY);
});

const heartbeat = { type: MessageType.heartbeat, from: 2n, entries: [] };

/** Member 1 follows member 2, and has applied all five entries. Its first tick is at 5000 ms. */
function member(change = {}) {
  const state = {
    ...{ id: 1n, lead: 2n, term: 1, lastIndex: 5, stableIndex: 5, committed: 5, index: 5, appliedAtMs: 5000 },
    ...{ proposed: 0, readingSinceMs: undefined, isCongested: false },
    ...change,
  };
  const waits = new Waits({
    ...{ raft: state, applier: state, heartbeatMs: 100, electionTimeoutMs: 1000, longWorkSlices: () => 0 },
    proposals: () => ({ last: state.proposed, finished: 0 }),
    readingSinceMs: () => state.readingSinceMs,
    renewingSinceMs: () => state.renewingSinceMs,
    isCongested: () => state.isCongested,
  });
  waits.tick(5000, 100);
  const sampleAt = (nowMs, messages = [heartbeat], idleMs = 100) => {
    for (const message of messages) waits.received(message);
    waits.tick(nowMs, idleMs);
    return waits.latest;
  };
  return { state, waits, sampleAt };
}

test.each([
  ["nothing to do", {}, 0, 0],
  ["a proposal", { proposed: 1 }, 400, 0],
  ["a read", { readingSinceMs: 5100 }, 300, 0],
  ["a read from before this term", { readingSinceMs: 1000 }, 400, 0],
  ["an entry to write", { lastIndex: 6 }, 0, 400],
  ["an entry to apply", { index: 4 }, 0, 400],
])("the wait and the own delay of a follower with %s", (_name, change, waitMs, delayMs) => {
  expect(member(change).sampleAt(5400)).toMatchObject({ waitMs, delayMs, silenceMs: 0 });
});

test("unanswered renewals count once they have waited for one and a half election timeouts in this term", () => {
  const { waits, sampleAt } = member({ renewingSinceMs: 1000 });
  expect([sampleAt(6400).waitMs, waits.renewalWaitMs]).toEqual([0, 0]);
  expect([sampleAt(6500).waitMs, waits.renewalWaitMs]).toEqual([1500, 1500]);
});

test("a member's slowest write and a late tick are its own delay, for one tick", () => {
  const { waits, sampleAt } = member();
  for (const ms of [70, 20]) waits.written(ms);
  expect([sampleAt(5100), sampleAt(5200), sampleAt(5500, [], 300)].map(({ delayMs }) => delayMs)).toEqual([70, 0, 200]);
});

test("only the leader's heartbeats and entries end its silence", () => {
  const { sampleAt } = member();
  const entry = { data: new Uint8Array(100) };
  const append = { type: MessageType.app, from: 2n, entries: [entry, entry] };
  expect(sampleAt(5100, [append])).toMatchObject({ silenceMs: 0, receivedBytes: 2 * writtenBytes(entry) });
  const others = [
    { ...append, from: 3n },
    { ...append, type: MessageType.readIndexResp },
  ];
  expect(sampleAt(5400, others)).toMatchObject({ silenceMs: 300, waitMs: 350, receivedBytes: 0 });
});

test("a new leader is not blamed for earlier waits", () => {
  const { state, sampleAt } = member({ proposed: 1, lastIndex: 6 });
  state.term++;
  expect(sampleAt(6000)).toMatchObject({ waitMs: 0, delayMs: 0 });
});

test.each([
  ["an entry is not committed", { lastIndex: 6 }, 400, 400],
  ["apply is behind, but works", { index: 4 }, 1000, 0],
  ["apply has stood still for more than an election timeout", { index: 4 }, 1001, 1001],
  ["apply waits for the WAL", { index: 4, stableIndex: 4 }, 1000, 1000],
  ["apply waits for the database", { index: 4, isCongested: true }, 1000, 1000],
  ["apply has waited for less than an election timeout", { index: 4, isCongested: true }, 999, 0],
])("how long a leader keeps everybody waiting if %s", (_name, change, afterMs, waitMs) => {
  expect(member({ lead: 1n, ...change }).sampleAt(5000 + afterMs).waitMs).toBe(waitMs);
});

test("nothing has waited before the first tick", () => {
  expect(new Waits({}).latest).toMatchObject({ waitMs: 0, delayMs: 0 });
});

test("the last three writes to the WAL describe the disk for a minute", () => {
  const { waits, sampleAt } = member();
  for (const ms of [1, 2]) waits.written(ms);
  expect(waits.recentWritesMs(5000)).toBeUndefined();
  for (const ms of [3, 4]) waits.written(ms);
  for (const atMs of [5100, 5200]) sampleAt(atMs);
  expect([65_099, 65_100].map((atMs) => waits.recentWritesMs(atMs))).toEqual([[2, 3, 4], undefined]);
});
