import { none, type ProgressStatus, RaftState, type Status } from "@etcd-ts/raft";
import { beforeEach, expect, test } from "vitest";
import { DiskStall } from "./disk-stall.js";

const electionTimeoutMs = 1000;
const tickMs = 100;
const self = 1n;

let now: number;
let raftState: Status["softState"];
let leadTransferee: bigint;
let voters: readonly bigint[];
let peers: readonly Pick<ProgressStatus, "id" | "match" | "isLearner" | "recentActive">[];
let transfers: bigint[];
let commitWaitMs: number;
let stall: DiskStall;

function status(): Status {
  const progress = [{ id: self, match: 5, isLearner: false, recentActive: true }, ...peers] as ProgressStatus[];
  const confState = { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const hardState = { term: 1, vote: self, commit: 9 };
  return { id: self, softState: raftState, hardState, applied: 9, leadTransferee, confState, progress };
}

beforeEach(() => {
  now = 0;
  raftState = { lead: self, raftState: RaftState.leader };
  leadTransferee = none;
  voters = [1n, 2n, 3n, 4n];
  peers = [
    { id: 2n, match: 7, isLearner: false, recentActive: true },
    { id: 3n, match: 8, isLearner: false, recentActive: true },
    { id: 4n, match: 9, isLearner: false, recentActive: false },
    { id: 5n, match: 9, isLearner: true, recentActive: true },
  ];
  transfers = [];
  commitWaitMs = 0;
  stall = new DiskStall({
    raft: { basicStatus: status, status, transferLeader: (id) => transfers.push(id) },
    clock: { now: () => now } as never,
    logger: { log: () => {} },
    electionTimeoutMs,
    commitWaitMs: () => commitWaitMs,
    successor: () => undefined,
    handingOver: () => {},
  });
  stall.writeBegan();
});

/** Ticks in time until `ms`; what the last one answers. */
function tickAt(ms: number): boolean {
  while (now + tickMs < ms) {
    now += tickMs;
    stall.beforeTick();
  }
  now = ms;
  return stall.beforeTick();
}

test("a write that is under way for less than an election timeout changes nothing", () => {
  expect(tickAt(999)).toBe(true);
  expect([transfers, stall.isSuspended]).toEqual([[], false]);
});

test("after an election timeout the active voter with the longest log is to lead; ticks go on, since raft times it", () => {
  expect(tickAt(1000)).toBe(true);
  expect(transfers).toEqual([3n]);
  leadTransferee = 3n;
  expect(tickAt(1100)).toBe(true);
  expect(transfers).toEqual([3n]);
  // Also when the disk is well again: raft goes on refusing proposals until it is over.
  stall.writeEnded();
  expect(stall.isHandingOver).toBe(true);
  leadTransferee = none;
  expect(stall.isHandingOver).toBe(false);
});

test("without an active voter it is asked again at each tick", () => {
  peers = peers.map((peer) => ({ ...peer, recentActive: false }));
  tickAt(1000);
  expect(transfers).toEqual([]);
  peers = peers.map((peer) => ({ ...peer, recentActive: peer.id === 2n }));
  tickAt(1100);
  expect(transfers).toEqual([2n]);
});

test("if none takes over, it is suspended until the write has ended", () => {
  tickAt(1000);
  expect(stall.isSuspended).toBe(false);
  expect(tickAt(2000)).toBe(true);
  expect(stall.isSuspended).toBe(true);
  raftState = { lead: none, raftState: RaftState.follower };
  expect(tickAt(9000)).toBe(false);
  expect(stall.isSuspended).toBe(true);
  stall.writeEnded();
  expect(stall.isSuspended).toBe(false);
  expect(tickAt(9100)).toBe(true);
});

test("a member with a hanging disk that follows another leader passes on what it is asked, and never stands for election", () => {
  raftState = { lead: 2n, raftState: RaftState.follower };
  expect(tickAt(1000)).toBe(false);
  expect(tickAt(2000)).toBe(false);
  expect([transfers, stall.isSuspended]).toEqual([[], false]);
});

test("the only voter waits for its disk", () => {
  voters = [self];
  expect(tickAt(60_000)).toBe(true);
  expect([transfers, stall.isSuspended]).toEqual([[], false]);
});

test("time in which the loop did not run is not the disk's", () => {
  for (const late of [3000, 6000, 9000]) {
    now = late;
    expect(stall.beforeTick()).toBe(true);
  }
  expect([transfers, stall.isSuspended]).toEqual([[], false]);
  // The loop runs again, and still hears nothing of the write.
  expect(tickAt(9400)).toBe(true);
  expect(transfers).toEqual([3n]);
});

/** As a follower, it completes a write that takes an election timeout. It then leads, and begins another write at `beginMs`. */
function leadAfterSlowWrite(beginMs: number): void {
  raftState = { lead: 2n, raftState: RaftState.follower };
  tickAt(1000);
  stall.writeEnded();
  raftState = { lead: self, raftState: RaftState.leader };
  tickAt(beginMs);
  stall.writeBegan();
}

test("if the disks are slow alike, the leader hands over only after three election timeouts, and gives that its time", () => {
  commitWaitMs = 250;
  leadAfterSlowWrite(10_000);
  expect(tickAt(12_900)).toBe(true);
  expect([transfers, stall.isSuspended]).toEqual([[], false]);
  tickAt(13_000);
  leadTransferee = 3n;
  tickAt(13_800);
  expect([transfers, stall.isSuspended]).toEqual([[3n], false]);
  tickAt(13_900);
  expect(stall.isSuspended).toBe(true);
});

test.each([
  ["the others commit quickly", 200, 10_000],
  ["its last slow write was a minute ago", 300, 60_000],
])("a leader whose disk has been slow hands over after one election timeout if %s", (_, waitMs, beginMs) => {
  commitWaitMs = waitMs;
  leadAfterSlowWrite(beginMs);
  tickAt(beginMs + 1000);
  expect(transfers).toEqual([3n]);
});

test("slow commits do not excuse a disk that has never completed such a write", () => {
  commitWaitMs = 800;
  tickAt(800);
  stall.writeEnded();
  stall.writeBegan();
  tickAt(1800);
  expect(transfers).toEqual([3n]);
});

test("a slow commit excuses a slow disk for three election timeouts", () => {
  commitWaitMs = 300;
  leadAfterSlowWrite(10_000);
  commitWaitMs = 0;
  tickAt(10_500);
  stall.writeEnded();
  stall.writeBegan();
  tickAt(12_900);
  expect(transfers).toEqual([]);
  tickAt(13_000);
  expect(transfers).toEqual([3n]);
});

test.each([
  ["a leader that is handing over", { lead: self, raftState: RaftState.leader }, 3n],
  ["a member without a leader", { lead: none, raftState: RaftState.follower }, none],
])("disks that are slow alike do not delay the suspension of %s", (_, state, transferee) => {
  commitWaitMs = 300;
  leadAfterSlowWrite(10_000);
  [raftState, leadTransferee] = [state, transferee];
  tickAt(12_000);
  expect(stall.isSuspended).toBe(true);
});

test("a suspended leader begins no transfer, even if commits turn out to be slow", () => {
  leadAfterSlowWrite(10_000);
  tickAt(12_000);
  [transfers, commitWaitMs] = [[], 300];
  tickAt(14_000);
  expect([transfers, stall.isSuspended]).toEqual([[], true]);
});

test("an operator's transfer is not taken for that of a stall", () => {
  leadTransferee = 2n;
  expect(stall.isHandingOver).toBe(false);
});
