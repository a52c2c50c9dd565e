/**
 * Each deliberate bug here stops the member at its first occurrence, before a message has left. A checker of histories sees
 * the same bug only after a crash or an election at the right moment.
 */

import { createMessage, MemoryStorage, type Message, MessageType, noLimit, RawNode } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { noPacing } from "./pacing.js";
import { RaftLoop } from "./raft-loop.js";
import { neutralEvents } from "./testing/neutral-events.js";
import type { LogWriter } from "./wal-queue.js";

const confState = { voters: [1n, 2n, 3n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const entry = (index: number, term = 1) => ({ type: 0, term, index, data: undefined }) as const;
const message = (type: MessageType, fields: Partial<Message> = {}) =>
  createMessage({ type, from: 2n, to: 1n, term: 1, logTerm: 1, index: 1, ...fields });
const append = message(MessageType.app, { entries: [entry(2), entry(3), entry(4)], commit: 4 });

interface Bug {
  readonly writer?: Partial<LogWriter>;
  readonly output?: (message: Message) => Message;
}

/** Passes each batch of messages to a follower in one iteration. */
async function run(batches: readonly (readonly Message[])[], { writer, output = (same) => same }: Bug = {}) {
  const storage = new MemoryStorage();
  storage.applySnapshot({ data: undefined, metadata: { index: 1, term: 1, confState } });
  storage.setHardState({ term: 1, vote: 0n, commit: 1 });
  const limits = { electionTick: 10, heartbeatTick: 1, maxSizePerMessage: noLimit, maxInflightMessages: 8 };
  const raft = new RawNode({ id: 1n, storage, random: () => 0, asyncStorageWrites: true, ...limits });
  const ready = raft.ready.bind(raft);
  raft.ready = () => {
    const correct = ready();
    return { ...correct, messages: correct.messages.map(output) };
  };
  const seen = { failure: "", sent: 0, applied: 0 };
  const none = () => 0;
  const loop = new RaftLoop({
    ...{ raft, log: storage, clock: new FakeClock(), logger: { log: none } },
    ...{ electionTimeoutMs: 1000, pacing: noPacing, proposalBatchBytesMax: 1000 },
    writer: {
      ...{ note: () => false, save: async () => true, canSaveNow: false, saveNow: () => true },
      ...{ saveReceivedSnapshot: async () => {}, ...writer },
    },
    events: {
      ...neutralEvents,
      ...{ softStateChanged: none, readConfirmed: none, snapshotPersisted: none, written: none, proposalDropped: none },
      ...{ beforeIteration: none, afterIteration: none, flushResponses: none, otherWork: none },
      wantsIteration: () => false,
      committed(entries, applied) {
        seen.applied += entries.length;
        applied();
      },
      send(messages) {
        seen.sent += messages.length;
      },
      failed(error) {
        seen.failure = error.message;
      },
    },
  });
  for (const batch of batches) {
    for (const each of batch) loop.step(each);
    await settle();
  }
  return seen;
}

test.each<[string, Message, Bug]>([
  ["entries are saved", append, { writer: { save: async () => false } }],
  ["a term is saved", message(MessageType.vote, { term: 2 }), { writer: { note: () => true } }],
  ["a vote is saved", message(MessageType.vote), { writer: { note: () => true } }],
  ["a vote is saved", message(MessageType.vote, { term: 2 }), { output: (each) => ({ ...each, vote: 0n }) }],
])("no response leaves unless %s", async (rule, request, bug) => {
  expect(await run([[request]])).toMatchObject({ failure: "", sent: 1 });
  expect(await run([[request]], bug)).toMatchObject({ failure: expect.stringContaining(rule), sent: 0 });
});

test.each([
  [[2, 4], "once, in order"],
  [[2, 3, 3, 4], "once, in order"],
  [[2, 3, 4, 5], "only committed"],
])("the entries %j are not applied in place of 2 to 4", async (indexes, rule) => {
  const entries = indexes.map((index) => entry(index));
  const output = (each: Message) => (each.type === MessageType.storageApply ? { ...each, entries } : each);
  expect(await run([[append]])).toMatchObject({ failure: "", applied: 3 });
  expect(await run([[append]], { output })).toMatchObject({ failure: expect.stringContaining(rule), applied: 0 });
});

test("no pair of wrong messages from peers fails an assertion", async () => {
  const messages = [
    append,
    message(MessageType.app, { entries: [entry(2), entry(4)] }),
    message(MessageType.app, { entries: [entry(2), entry(3)], term: 2 }),
    message(MessageType.app, { entries: [entry(2, 2)], term: 2, commit: 99 }),
    message(MessageType.app, { entries: [entry(2, 9)] }),
    message(MessageType.app, { term: 0, logTerm: 0 }),
    ...[0n, 2n, 3n].map((from) => message(MessageType.vote, { from, term: 2, index: 9 })),
    message(MessageType.preVote, { term: 9 }),
  ];
  for (const first of messages) {
    for (const second of messages) {
      // A leader that contradicts a committed entry stops the member in an orderly way.
      const allowed = /^(the leader's entry 2 of term \d conflicts with a committed entry of this member)?$/;
      expect((await run([[first, second]])).failure).toMatch(allowed);
      expect((await run([[first], [second]])).failure).toMatch(allowed);
    }
  }
});
