import { bytesFromLatin1 } from "@etcd-ts/api";
import { createMessage, MessageType, RaftState } from "@etcd-ts/raft";
import { describe, expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FastFailover } from "./fast-failover.js";

const { app, appResp, heartbeat, preVote, preVoteResp, vote } = MessageType;
const plain = (type, more = {}) => createMessage({ type, from: 3n, to: 2n, term: 2, ...more });
const early = (type, more = {}) => plain(type, { context: bytesFromLatin1("CampaignFailover"), ...more });

/** Member 2 follows 1, whose port refuses, and stays connected to 3. It probes every 25 ms. */
function follower(change = {}) {
  const clock = new FakeClock();
  const state = {
    ...{ memberId: 2n, leader: 1n, role: RaftState.follower, voters: [1n, 2n, 3n], connectedSince: { 3: -1 } },
    ...{ order: 0, isRefused: true, probeMs: 0, probes: 0, releases: 0, forgotAt: [], campaignedAt: [] },
    ...change,
  };
  const failover = new FastFailover({
    memberId: state.memberId,
    clock,
    logger: { log: () => {} },
    heartbeatMs: 100,
    electionTimeoutMs: 1000,
    leader: () => state.leader,
    role: () => state.role,
    voters: () => state.voters,
    connectedSince: (id) => state.connectedSince[id],
    probe: (_id, done) => {
      state.probes++;
      clock.setTimer(state.probeMs, () => done(state.isRefused));
    },
    compareLog: () => state.order,
    forgetLeader: () => {
      state.leader = 0n;
      state.forgotAt.push(clock.now());
    },
    campaign: () => {
      state.role = RaftState.preCandidate;
      state.campaignedAt.push(clock.now());
    },
    releaseProposals: () => state.releases++,
  });
  return { clock, state, failover };
}

/** By default, it has forgotten the leader and begun its first pre-vote. */
async function afterLeaderDied(ms = 110, change = {}) {
  const member = follower(change);
  member.failover.peerDisconnected(1n);
  await member.clock.advance(ms);
  return member;
}

test.each([preVote, vote])(
  "a member that would not extend leases, as Go's, gets no vote before the election timeout (type %i)",
  async (type) => {
    const { clock, state, failover } = await afterLeaderDied();
    state.order = -1;
    expect(failover.admits(plain(type))).toBe(false);
    expect(failover.admits(early(type))).toBe(true);
    await clock.advance(890);
    expect(failover.admits(plain(type))).toBe(true);
  },
);

test("a leadership transfer is not held up", async () => {
  const { failover } = await afterLeaderDied();
  expect(failover.admits({ ...plain(vote), context: bytesFromLatin1("CampaignTransfer") })).toBe(true);
});

test("of two members that ask at once, only one can win its pre-vote", async () => {
  const { state, failover } = await afterLeaderDied();
  expect(failover.admits(early(preVote))).toBe(false);
  expect(failover.admits(plain(preVoteResp))).toBe(true);
  state.order = -1;
  expect(failover.admits(early(preVote))).toBe(true);
  expect(failover.admits(plain(preVoteResp))).toBe(false);
});

test("once the leader's port accepts again, no pre-vote is granted or won", async () => {
  const { clock, state, failover } = await afterLeaderDied();
  Object.assign(state, { isRefused: false, order: -1 });
  await clock.advance(25);
  expect(failover.admits(early(preVote))).toBe(false);
  expect(failover.admits(plain(preVoteResp))).toBe(false);
});

test("proposals wait until the leader is heard again, and at most a little longer than the election timeout", async () => {
  const heard = await afterLeaderDied();
  expect(heard.failover.holdsProposals).toBe(true);
  heard.failover.admits({ ...plain(heartbeat), from: 1n });
  expect(heard.failover.holdsProposals).toBe(false);
  const silent = await afterLeaderDied();
  await silent.clock.advance(1200);
  expect(silent.failover.holdsProposals).toBe(false);
});

describe("the leader", () => {
  test("is forgotten after four refusals, and three quick pre-votes are followed by one per heartbeat", async () => {
    const { state } = await afterLeaderDied(400);
    expect(state).toMatchObject({ forgotAt: [75], campaignedAt: [100, 125, 150, 250, 350] });
  });

  test.each([
    ["its port accepts", { isRefused: false }],
    ["it has connected again", { connectedSince: { 1: 10, 3: 0 } }],
    ["the other follower is gone too", { connectedSince: {} }],
    ["the other connection broke as well", { connectedSince: { 3: 10 } }],
    ["only half of the voters are left", { voters: [1n, 2n, 3n, 4n] }],
  ])("is kept if %s", async (_, change) => {
    const { state } = await afterLeaderDied(400, change);
    expect(state).toMatchObject({ leader: 1n, campaignedAt: [] });
  });

  test("is kept if it is heard while the fourth probe is under way", async () => {
    const { clock, state, failover } = await afterLeaderDied(110, { probeMs: 10 });
    failover.admits(plain(heartbeat, { from: 1n }));
    await clock.advance(100);
    expect(state).toMatchObject({ leader: 1n, probes: 4 });
  });

  test("is forgotten no later if its connection closes twice", async () => {
    const { clock, state, failover } = await afterLeaderDied(50);
    failover.peerDisconnected(1n);
    await clock.advance(100);
    expect(state.forgotAt).toEqual([75]);
  });

  test("is not probed by a member that has stopped", async () => {
    const { clock, state, failover } = await afterLeaderDied(10);
    failover.stop();
    failover.peerDisconnected(1n);
    await clock.advance(100);
    expect(state.probes).toBe(1);
  });
});

test("the loss of another follower changes nothing", () => {
  const { state, failover } = follower();
  failover.peerDisconnected(3n);
  expect(failover.holdsProposals).toBe(false);
  failover.leaderFound();
  const messages = [early(preVote), ...[heartbeat, appResp, preVote, preVoteResp, vote].map((type) => plain(type))];
  expect(messages.filter((message) => failover.admits(message))).toEqual(messages);
  expect(failover.marked(messages)).toEqual(messages);
  expect([state.releases, failover.oldRenewalsMs]).toEqual([0, 0]);
});

describe("held proposals", () => {
  test("go on when Raft has found another leader", async () => {
    const { state, failover } = await afterLeaderDied(10);
    failover.leaderFound();
    failover.admits(plain(app));
    expect(state.releases).toBe(0);
    state.leader = 3n;
    failover.leaderFound();
    expect(state.releases).toBe(1);
  });

  test.each([0, 5000])("go on after 1.2 election timeouts if a probe takes %i ms", async (probeMs) => {
    const { clock, state, failover } = await afterLeaderDied(500, { probeMs, isRefused: false });
    // The limit of an earlier outage does not end this one.
    failover.admits(plain(app, { from: 1n }));
    failover.peerDisconnected(1n);
    await clock.advance(1199);
    const { probes } = state;
    expect(failover.holdsProposals).toBe(true);
    await clock.advance(1);
    expect([failover.holdsProposals, state.probes]).toEqual([false, probes]);
  });
});

describe("the order of the candidates", () => {
  test("is that of their ids, one probe apart", async () => {
    const { state } = await afterLeaderDied(125, { memberId: 4n, voters: [1n, 3n, 4n] });
    expect(state.campaignedAt).toEqual([125]);
  });

  test.each([
    ["a shorter log before the leader is forgotten", 10, 1, 75],
    ["an equal log before the leader is forgotten", 10, 0, 100],
    ["a shorter log afterwards", 80, 1, 80],
    ["an equal log afterwards", 75, 0, 175],
  ])("after a request with %s", async (_, atMs, order, campaignAtMs) => {
    const { clock, state, failover } = await afterLeaderDied(atMs, { order });
    expect(failover.admits(early(preVote))).toBe(true);
    await clock.advance(campaignAtMs - atMs);
    expect(state.campaignedAt).toEqual([campaignAtMs]);
    expect(failover.admits(plain(preVoteResp))).toBe(true);
  });

  test("puts the lower id first if both ask at once, and the other still learns of rejections", async () => {
    const { failover } = await afterLeaderDied(125, { memberId: 4n, voters: [1n, 3n, 4n] });
    const messages = [early(preVote), plain(preVoteResp), plain(preVoteResp, { reject: true })];
    expect(messages.map((message) => failover.admits(message))).toEqual([true, false, true]);
  });

  test("does not interrupt a member that is waiting for votes", async () => {
    const { state } = await afterLeaderDied(400, { role: RaftState.candidate });
    expect(state.campaignedAt).toEqual([]);
  });
});

describe("the promise to extend leases", () => {
  test("is added to plain vote requests once the leader is forgotten", async () => {
    const { clock, failover } = await afterLeaderDied(50);
    const others = [plain(appResp), plain(vote, { context: bytesFromLatin1("CampaignTransfer") })];
    const messages = [plain(preVote), plain(vote), ...others];
    expect(failover.marked(messages)).toEqual(messages);
    await clock.advance(25);
    expect(failover.marked(messages)).toEqual([early(preVote), early(vote), ...others]);
  });

  test.each([
    ["asks for votes", (failover) => failover.marked([plain(vote)]), 2300],
    ["is asked for its vote", (failover) => failover.admits(early(vote)), 2300],
    ["only asks for pre-votes", (failover) => failover.marked([plain(preVote)]), 0],
  ])("of a member that %s", async (_, act, ms) => {
    const { failover } = await afterLeaderDied();
    act(failover);
    expect(failover.oldRenewalsMs).toBe(ms);
  });

  test("binds the only voter that is left, which asks nobody", async () => {
    const { failover } = await afterLeaderDied(75, { voters: [2n] });
    expect(failover.oldRenewalsMs).toBe(2300);
  });
});

test("a second outage leaves early pre-votes to Raft until the leader is forgotten again", async () => {
  const { state, failover } = await afterLeaderDied();
  failover.admits(plain(heartbeat, { from: 1n }));
  state.leader = 1n;
  failover.peerDisconnected(1n);
  expect([failover.admits(early(preVote)), failover.admits(plain(preVoteResp))]).toEqual([true, true]);
});
