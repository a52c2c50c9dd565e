import { bytesFromLatin1 } from "@etcd-ts/api";
import { createMessage, MessageType, RaftState } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FastFailover } from "./fast-failover.js";

/** Member 2 follows 1, whose port refuses, and stays connected to 3. */
async function afterLeaderDied() {
  const clock = new FakeClock();
  const state = { leader: 1n, role: RaftState.follower as RaftState, order: 0, isRefused: true };
  const failover = new FastFailover({
    memberId: 2n,
    clock,
    logger: { log: () => {} },
    heartbeatMs: 100,
    electionTimeoutMs: 1000,
    leader: () => state.leader,
    role: () => state.role,
    voters: () => [1n, 2n, 3n],
    connectedSince: (id) => (id === 3n ? -1 : undefined),
    probe: (_id, done) => done(state.isRefused),
    compareLog: () => state.order,
    forgetLeader: () => {
      state.leader = 0n;
    },
    campaign: () => {
      state.role = RaftState.preCandidate;
    },
    releaseProposals: () => {},
  });
  failover.peerDisconnected(1n);
  await clock.advance(110);
  expect(state).toMatchObject({ leader: 0n, role: RaftState.preCandidate });
  const plain = (type: MessageType) => createMessage({ type, from: 3n, to: 2n, term: 2 });
  const early = (type: MessageType) => failover.marked([plain(type)])[0] ?? plain(type);
  return { clock, state, failover, plain, early };
}

test.each([MessageType.preVote, MessageType.vote])(
  "a member that would not extend leases, as Go's, gets no vote before the election timeout (type %i)",
  async (type) => {
    const { clock, state, failover, plain, early } = await afterLeaderDied();
    state.order = -1;
    expect(failover.admits(plain(type))).toBe(false);
    expect(failover.admits(early(type))).toBe(true);
    await clock.advance(900);
    expect(failover.admits(plain(type))).toBe(true);
  },
);

test("a leadership transfer is not held up", async () => {
  const { failover, plain } = await afterLeaderDied();
  expect(failover.admits({ ...plain(MessageType.vote), context: bytesFromLatin1("CampaignTransfer") })).toBe(true);
});

test("of two members that ask at once, only one can win its pre-vote", async () => {
  const { state, failover, plain, early } = await afterLeaderDied();
  expect(failover.admits(early(MessageType.preVote))).toBe(false);
  expect(failover.admits(plain(MessageType.preVoteResp))).toBe(true);
  state.order = -1;
  expect(failover.admits(early(MessageType.preVote))).toBe(true);
  expect(failover.admits(plain(MessageType.preVoteResp))).toBe(false);
});

test("once the leader's port accepts again, no pre-vote is granted or won", async () => {
  const { clock, state, failover, plain, early } = await afterLeaderDied();
  Object.assign(state, { isRefused: false, order: -1 });
  await clock.advance(25);
  expect(failover.admits(early(MessageType.preVote))).toBe(false);
  expect(failover.admits(plain(MessageType.preVoteResp))).toBe(false);
});

test("proposals wait until the leader is heard again, and at most a little longer than the election timeout", async () => {
  const heard = await afterLeaderDied();
  expect(heard.failover.holdsProposals).toBe(true);
  heard.failover.admits({ ...heard.plain(MessageType.heartbeat), from: 1n });
  expect(heard.failover.holdsProposals).toBe(false);
  const silent = await afterLeaderDied();
  await silent.clock.advance(1200);
  expect(silent.failover.holdsProposals).toBe(false);
});
