import { expect, test } from "vitest";
import { PreferredLeader } from "./preferred-leader.js";

test("the cluster report names no obstacle while a voter has only just connected", async () => {
  let nowMs = 0;
  const ids = [1n, 2n, 3n];
  const members = ids.map((id) => ({ id, isLearner: false }));
  const preferred = new PreferredLeader({
    ...{ memberId: 1n, priority: 0, electionTimeoutMs: 1000 },
    clock: { now: () => nowMs, defer: (work) => work() },
    logger: { log() {} },
    membership: { members: () => members, voters: () => members },
    leadership: { isLeader: true, hasHeardFrom: () => true },
    raft: { term: 2, committed: 0, status: () => ({ progress: [] }) },
    peers: {
      priorityOf: (id) => (id === 2n ? 5 : 0),
      exchange: async () => ({ appliedIndex: 0, hears: [1n], pauses: new Map() }),
    },
    connectedSince: () => 0,
  } as never);
  const reasonsAt = async (atMs) => {
    nowMs = atMs;
    preferred.ticked(nowMs);
    await new Promise(setImmediate);
    return preferred.view.reasons;
  };
  expect(await reasonsAt(1000)).toEqual({});
  expect(await reasonsAt(5000)).toEqual({ 2: "it is not connected to member 3" });
});
