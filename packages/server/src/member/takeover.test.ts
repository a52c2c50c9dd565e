import { expect, test } from "vitest";
import { Takeover } from "./takeover.js";

/**
 * Member 2 and its fellow 3 wait for the leader 1, which sends each of them 100 bytes per millisecond. Returns whether member 2
 * takes over if its own link carries `bytesPerMs`.
 */
async function takesOver(bytesPerMs, sent = []) {
  let nowMs = 0;
  let hasBegun = false;
  const latest = { idleMs: 100, waitMs: 1500, delayMs: 0, silenceMs: 0, receivedBytes: 10_000 };
  const report = { term: 2, leader: 1n, waitMs: 1500, delayMs: 0, isWaiting: true, isCutOff: false, isBusy: false };
  const takeover = new Takeover(
    {
      memberId: 2n,
      clock: { now: () => nowMs, defer: (work) => work() },
      logger: { log() {} },
      counts: { handovers: { "slow-leader": 0 } },
      heartbeatMs: 100,
      electionTimeoutMs: 1000,
      membership: { voters: () => [{ id: 1n }, { id: 2n }, { id: 3n }] },
      raft: { term: 2, lead: 1n },
      consensus: { waits: { latest }, forcedElection: { begin: () => (hasBegun = true) } },
    },
    {
      pauses: { remainingMs: () => 0, tookOver: () => 10_000 },
      priorityOf: () => 0,
      isUnfit: () => false,
      announce() {},
      async probe(id, { paddedBytes }) {
        if (paddedBytes > 2048) {
          sent.push(paddedBytes);
          nowMs += paddedBytes / bytesPerMs;
        }
        return id === 1n ? "no report" : report;
      },
    },
  );
  for (let tick = 0; tick < 50; tick++) {
    nowMs += 100;
    takeover.ticked(nowMs);
    await new Promise(setImmediate);
  }
  return hasBegun;
}

test("a follower takes over only if its link carries four times what the leader sends to all followers", async () => {
  expect(await takesOver(700)).toBe(false);
  expect(await takesOver(900)).toBe(true);
});

test("a link like the leader's is tested with a third of the bytes", async () => {
  const sent = [];
  expect(await takesOver(200, sent)).toBe(false);
  expect(new Set(sent)).toEqual(new Set([66_667]));
});
