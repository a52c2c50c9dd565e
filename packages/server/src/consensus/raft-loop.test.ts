import { ConfChangeType, createMessage, EntryType, MemoryStorage, MessageType, noLimit, RawNode } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { writeBytesMax } from "./append-work.js";
import { pacingLimits } from "./pacing.js";
import { RaftLoop } from "./raft-loop.js";
import { neutralEvents } from "./testing/neutral-events.js";

const electionTick = 10;

function memberOf(storage: MemoryStorage): RawNode {
  return new RawNode({
    id: 1n,
    storage,
    electionTick,
    heartbeatTick: 1,
    random: () => 0,
    asyncStorageWrites: true,
    maxSizePerMessage: noLimit,
    maxInflightMessages: 256,
    checkQuorum: true,
    preVote: true,
    applied: 1,
  });
}

function logOfThree(): MemoryStorage {
  const storage = new MemoryStorage();
  storage.applySnapshot({
    data: undefined,
    metadata: {
      index: 1,
      term: 1,
      confState: { voters: [1n, 2n, 3n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
    },
  });
  return storage;
}

const heartbeatOfLeader = createMessage({ type: MessageType.heartbeat, from: 2n, to: 1n, term: 1 });

const limits = {
  ...{ successor: () => undefined, handingOver: () => {}, commitWaitMs: () => 0 },
  electionTimeoutMs: 1000,
  requestTimeoutMs: 7000,
  pacing: pacingLimits,
  proposalBatchBytesMax: 1_000_000,
};

const proposal = (key: number) => ({ data: new Uint8Array(1), key, term: 0, isBound: false });

const none = () => {};
const unheard = {
  softStateChanged: none,
  readConfirmed: none,
  snapshotPersisted: none,
  failed: none,
  beforeIteration: () => 0,
  afterIteration: none,
  flushResponses: none,
  written: none,
};

/**
 * A follower of member 2 in a cluster of three. Turns run when `turn` is called. `work`: writes may be done in the loop, and
 * this is what else it does, in reads. `readsWait`: whether some could ask for a round.
 */
function follower(work?: () => number, readsWait = () => false, isDiskBusy = () => false) {
  const storage = logOfThree();
  const raft = memberOf(storage);
  const deferred: (() => void)[] = [];
  const sent: MessageType[] = [];
  const dropped: number[] = [];
  const writes: number[] = [];
  /** What was done with entries, in order. */
  const steps: string[] = [];
  const state = { inLoop: 0, nowMs: 0, isQuiet: false, stalled: undefined };
  const loop = new RaftLoop({
    raft,
    log: storage,
    writer: {
      note: () => false,
      canSaveNow: work !== undefined,
      save: async (_, entries) => {
        steps.push("writes");
        writes.push(entries.reduce((sum, { data }) => sum + (data?.length ?? 0), 0));
        if (state.stalled !== undefined) await state.stalled;
        return true;
      },
      saveNow: () => {
        steps.push("writes");
        state.inLoop++;
        state.nowMs++;
        return true;
      },
      saveReceivedSnapshot: async () => {},
    },
    clock: { now: () => state.nowMs, defer: (callback) => deferred.push(callback) } as Partial<Clock> as Clock,
    logger: { log: none },
    events: {
      ...neutralEvents,
      ...unheard,
      committed: (entries, applied) => {
        steps.push(`applied ${entries.map(({ index }) => index).join()}`);
        applied();
      },
      wantsIteration: readsWait,
      isDiskBusy,
      isQuiet: () => state.isQuiet,
      otherWork: () => work?.() ?? 0,
      send: (messages) => {
        for (const { type, index } of messages) {
          sent.push(type);
          if (type === MessageType.appResp) steps.push(`acknowledged ${index}`);
          if (type === MessageType.heartbeatResp) steps.push("heard");
        }
      },
      proposalDropped: (key) => dropped.push(key),
    },
    ...limits,
  });
  const turn = (): void => {
    for (const callback of deferred.splice(0)) callback();
  };
  const heartbeat = (): void => {
    loop.step(heartbeatOfLeader);
    turn();
  };
  const counts = { inLoop: () => state.inLoop, turnsToCome: () => deferred.length };
  return { loop, turn, heartbeat, sent, dropped, writes, steps, state, ...counts };
}

test("a proposal of the turn in which a leader is given up waits for the next leader", () => {
  const { loop, turn, heartbeat, sent, dropped } = follower();
  heartbeat();
  loop.propose(proposal(7));
  for (let i = 0; i < 2 * electionTick; i++) loop.tick();
  turn();
  expect(loop.softState.lead).toBe(0n);
  expect([dropped, loop.pendingProposals]).toEqual([[], 1]);
  heartbeat();
  turn();
  expect(loop.softState.lead).toBe(2n);
  expect([dropped, loop.pendingProposals]).toEqual([[], 0]);
  expect(sent).toContain(MessageType.prop);
});

test("a turn is asked for when there is something to decide on, and not by each tick", () => {
  let readsWait = false;
  const { loop, heartbeat, sent, turnsToCome } = follower(undefined, () => readsWait);
  heartbeat();
  heartbeat();
  expect([sent, turnsToCome()]).toEqual([[MessageType.heartbeatResp, MessageType.heartbeatResp], 0]);
  loop.tick();
  expect(turnsToCome()).toBe(0);
  readsWait = true;
  loop.tick();
  expect(turnsToCome()).toBe(1);
  // Those that came after the round of this turn began.
  heartbeat();
  expect(turnsToCome()).toBe(1);
});

test("it is known which proposals went to an earlier leader", () => {
  const { loop, turn } = follower();
  const lead = (term: number): void => {
    loop.step(createMessage({ type: MessageType.heartbeat, from: term % 2 === 0 ? 3n : 2n, to: 1n, term }));
    turn();
  };
  lead(1);
  const [first, second] = [proposal(7), proposal(8)];
  loop.propose(first);
  turn();
  lead(2);
  loop.propose(second);
  turn();
  expect([first, second]).toMatchObject([
    { term: 1, isBound: false },
    { term: 2, isBound: false },
  ]);
});

/** The leader's `count` entries after `index`. Those up to `index` are committed. */
function append(index: number, count: number, data: Uint8Array) {
  const entries = Array.from({ length: count }, (_, i) => ({
    type: EntryType.normal,
    term: 1,
    index: index + 1 + i,
    data,
  }));
  return createMessage({ type: MessageType.app, from: 2n, to: 1n, term: 1, logTerm: 1, index, commit: index, entries });
}

test("a follower that receives a backlog in one turn applies its beginning before it writes the rest", async () => {
  const { loop, turn, heartbeat, steps } = follower();
  heartbeat();
  steps.length = 0;
  for (let index = 1; index <= 40; index++) loop.step(append(index, 1, new Uint8Array(writeBytesMax / 4)));
  for (let i = 0; i < 40; i++) {
    turn();
    await new Promise((resolve) => setImmediate(resolve));
  }
  const firstApplied = steps.findIndex((step) => step.startsWith("applied"));
  expect(steps.slice(0, firstApplied)).toEqual(["writes", "acknowledged 3"]);
});

const largeData = new Uint8Array(writeBytesMax / 4);
const largeEntries = [{ type: EntryType.normal, term: 0, index: 0, data: largeData }];

test.each([
  ["its own", (loop: RaftLoop, key: number) => loop.propose({ ...proposal(key), data: largeData })],
  [
    "forwarded",
    (loop: RaftLoop) => loop.step(createMessage({ type: MessageType.prop, from: 2n, to: 1n, entries: largeEntries })),
  ],
])("a leader applies the beginning of a burst of %s proposals before it writes the rest", async (_, propose) => {
  const { loop, turn, steps, writes } = follower();
  const settle = async (): Promise<void> => {
    turn();
    await new Promise((resolve) => setImmediate(resolve));
  };
  const respond = (type: MessageType, index = 0): void =>
    loop.step(createMessage({ type, from: 2n, to: 1n, term: 1, index }));
  loop.campaign();
  for (const type of [MessageType.preVoteResp, MessageType.voteResp]) {
    await settle();
    respond(type);
  }
  await settle();
  await settle();
  expect(loop.isLeader).toBe(true);
  writes.length = 0;
  for (let key = 0; key < 16; key++) propose(loop, key);
  turn();
  respond(MessageType.appResp, 18);
  const hasApplied = (): boolean => steps.some((step) => /^applied .*3/.test(step));
  for (let i = 0; i < 20 && !hasApplied(); i++) await settle();
  expect(hasApplied()).toBe(true);
  expect(writes.reduce((sum, size) => sum + size, 0)).toBeLessThanOrEqual(2 * writeBytesMax);
});

test.each([
  ["during the transfer", 1400, 1800, [1, 50]],
  ["during a transfer that fails", 1400, 3200, [1, 50]],
  ["during its suspension", 2200, 2600, [1, 50]],
  ["over two election timeouts earlier", 1200, 4000, [1, 50]],
  ["a request timeout earlier", 1200, 8600, [1]],
])("what a leader writes after a disk stall, of a proposal forwarded %s", async (_, sentMs, resumedMs, expected) => {
  const { loop, turn, state, writes } = follower();
  const receive = async (type: MessageType, fields = {}): Promise<void> => {
    loop.step(createMessage({ type, from: 2n, to: 1n, term: 1, ...fields }));
    for (let i = 0; i < 3; i++) {
      turn();
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  loop.campaign();
  await receive(MessageType.preVoteResp);
  await receive(MessageType.voteResp);
  writes.length = 0;
  let resume = none;
  state.stalled = new Promise((resolve) => {
    resume = resolve;
  });
  loop.propose(proposal(1));
  const entries = [{ type: EntryType.normal, term: 0, index: 0, data: new Uint8Array(50) }];
  // With ticks as late as these, the suspension begins before Raft gives up the transfer.
  for (; state.nowMs < 10_000; state.nowMs += 200) {
    loop.tick();
    await receive(MessageType.heartbeatResp);
    if (state.nowMs === sentMs) await receive(MessageType.prop, { term: 0, logTerm: 1, entries });
    if (state.nowMs === resumedMs) resume();
  }
  expect([loop.isLeader, loop.term, writes]).toEqual([true, 1, expected]);
});

test("what comes in during a write becomes writes of limited size, and is acknowledged when all of them are done", async () => {
  const { loop, turn, heartbeat, steps, writes } = follower();
  heartbeat();
  const data = new Uint8Array(writeBytesMax / 4);
  const count = 40;
  loop.step(append(1, 22, data));
  for (let index = 23; index <= count; index++) {
    turn();
    loop.step(append(index, 1, data));
  }
  for (let i = 0; i < count; i++) {
    await new Promise((resolve) => setImmediate(resolve));
    turn();
  }
  expect(Math.max(...writes)).toBeLessThanOrEqual(writeBytesMax);
  expect(writes.reduce((sum, size) => sum + size, 0)).toBe(count * data.length);
  const firstAcknowledged = steps.findIndex((step) => step.startsWith("acknowledged"));
  const writesBefore = steps.slice(0, firstAcknowledged).filter((step) => step === "writes").length;
  expect(steps[firstAcknowledged]).toBe("acknowledged 23");
  expect(writes.slice(0, writesBefore).reduce((sum, size) => sum + size, 0)).toBe(22 * data.length);
  expect(steps.findLast((step) => step.startsWith("acknowledged"))).toBe(`acknowledged ${count + 1}`);
});

test.each([
  ["without peers syncs on the event loop, unless it has much else to do", false, [11, 0], [11, 10]],
  ["with peers never syncs on the event loop", true, [0, 10], [0, 20]],
])("a member %s", async (_name, hasPeers, whenIdle, whenBusy) => {
  let work = 0;
  const { loop, turn, heartbeat, writes, inLoop } = follower(() => work);
  loop.hasPeers = hasPeers;
  heartbeat();
  const write = async (index: number): Promise<void> => {
    const entries = [{ type: EntryType.normal, term: 1, index, data: new Uint8Array(1) }];
    loop.step(
      createMessage({ type: MessageType.app, from: 2n, to: 1n, term: 1, logTerm: 1, index: index - 1, entries }),
    );
    turn();
    await Promise.resolve();
    turn();
  };
  for (let index = 2; index < 12; index++) await write(index);
  // One more for the new term.
  expect([inLoop(), writes.length]).toEqual(whenIdle);
  work = 1000;
  for (let index = 12; index < 22; index++) await write(index);
  expect([inLoop(), writes.length]).toEqual(whenBusy);
});

test.each([
  ["a small entry on the event loop", 100, false, [1, 0]],
  ["a large entry on the thread", 8000, false, [0, 1]],
  ["a small entry on the thread while it writes a large file", 100, true, [0, 1]],
])("a member without peers syncs %s", (_name, size, isDiskBusy, expected) => {
  const { loop, turn, heartbeat, writes, inLoop } = follower(
    () => 0,
    undefined,
    () => isDiskBusy,
  );
  loop.hasPeers = false;
  heartbeat();
  const before = inLoop();
  const entries = [{ type: EntryType.normal, term: 1, index: 2, data: new Uint8Array(size) }];
  loop.step(createMessage({ type: MessageType.app, from: 2n, to: 1n, term: 1, logTerm: 1, index: 1, entries }));
  turn();
  expect([inLoop() - before, writes.length]).toEqual(expected);
});

test("a quiet follower starts its write before it applies", async () => {
  const { loop, turn, heartbeat, steps, state } = follower();
  state.isQuiet = true;
  const rest = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      await new Promise((resolve) => setImmediate(resolve));
      turn();
    }
  };
  const append = async (index: number): Promise<void> => {
    const entries = [{ type: EntryType.normal, term: 1, index, data: new Uint8Array(1) }];
    const place = { term: 1, logTerm: 1, index: index - 1, commit: index - 1 };
    loop.step(createMessage({ type: MessageType.app, from: 2n, to: 1n, ...place, entries }));
    turn();
    await rest();
  };
  heartbeat();
  await rest();
  await append(2);
  steps.length = 0;
  await append(3);
  expect(steps).toEqual(["writes", "applied 2", "acknowledged 3"]);
});

test("the appends of one write are acknowledged once", async () => {
  const { loop, turn, steps } = follower();
  for (let index = 1; index <= 5; index++) {
    const entries = [{ type: EntryType.normal, term: 1, index: index + 1, data: undefined }];
    loop.step(createMessage({ type: MessageType.app, from: 2n, to: 1n, term: 1, logTerm: 1, index, entries }));
    turn();
  }
  for (let write = 0; write < 2; write++) {
    await new Promise((resolve) => setImmediate(resolve));
    turn();
  }
  expect(steps).toEqual(["writes", "acknowledged 2", "writes", "acknowledged 6"]);
});

test("a leader takes the next configuration change while the entries behind the last one are still being applied", async () => {
  const storage = logOfThree();
  const [deferred, batches] = [[], []];
  const loop = new RaftLoop({
    raft: memberOf(storage),
    log: storage,
    writer: { note: () => false, canSaveNow: false, save: async () => true },
    clock: { now: () => 0, defer: (callback) => deferred.push(callback), setTimer: () => ({ cancel: none }) },
    logger: { log: none },
    events: {
      ...neutralEvents,
      ...unheard,
      committed: (entries, applied) => batches.push({ last: entries.at(-1).index, applied }),
      wantsIteration: () => false,
      otherWork: () => 0,
      send: none,
    },
    ...limits,
  });
  const settle = async () => {
    while (deferred.length > 0) await new Promise((resolve) => setImmediate(resolve, deferred.shift()()));
  };
  const receive = async (type, index = 0) => {
    await settle();
    loop.step(createMessage({ type, index, from: 2n, to: 1n, term: 1 }));
    await settle();
  };
  const change = { id: 1n, type: ConfChangeType.updateNode, nodeId: 3n, context: undefined };
  loop.campaign();
  await receive(MessageType.preVoteResp);
  await receive(MessageType.voteResp);
  loop.proposeConfChange(change);
  loop.propose(proposal(1));
  await receive(MessageType.appResp, 4);
  expect(batches.at(-1).last).toBe(4);

  for (const { last, applied } of batches) if (last <= 3) applied();
  loop.proposeConfChange(change);
  await settle();
  const { confChange, normal } = EntryType;
  expect(storage.entries(3, 6, noLimit).map(({ type }) => type)).toEqual([confChange, normal, confChange]);
});
