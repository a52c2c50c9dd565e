import { bytesFromLatin1 } from "@etcd-ts/api";
import { createMessage, MessageType, RaftState } from "@etcd-ts/raft";
import { describe, expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { Campaigns } from "./campaigns.js";

/** Member 1 is connected to member 3, and the port of member 2 refuses. Its last entry is 7 of term 2. */
function member(change = {}) {
  const state = {
    ...{ role: RaftState.follower, lead: 0n, term: 2, lastTerm: 2, voters: [1n, 2n, 3n], connected: [3n] },
    ...{ preVote: true, hastensFirstElection: true, isSuspended: false, isRefused: true, campaigns: 0 },
    ...change,
  };
  const clock = new FakeClock();
  const { preVote, hastensFirstElection, isSuspended } = state;
  const parts = {
    ...{ memberId: 1n, clock, logger: { log() {} }, random: { integer: () => 0 } },
    raft: Object.assign(state, { basicStatus: () => ({ softState: { raftState: state.role } }) }),
    log: { lastIndex: () => 7, term: () => state.lastTerm },
    membership: { isRemoved: (id) => !state.voters.includes(id) },
    settings: { electionTicks: 10, heartbeatMs: 100, preVote, hastensFirstElection },
  };
  const since = (id) => (state.connected.includes(id) ? 0 : undefined);
  const ports = { activeSince: since, connectedSince: since, probe: (_id, done) => done(state.isRefused) };
  const loop = {
    ...{ isSuspended, hastenElection: vi.fn(), poke: vi.fn() },
    campaign: () => state.campaigns++,
    campaignAtOnce: () => state.term++,
    forgetLeader: () => (state.lead = 0n),
  };
  const node = { loop, applier: { confState: state }, leadership: { leader: state.lead } };
  return { state, clock, loop, campaigns: new Campaigns(parts, ports, node) };
}

function voteRequest(type, context, index) {
  return createMessage({ type, from: 3n, term: 3, logTerm: 2, index, context: bytesFromLatin1(context) });
}

test("the only voter campaigns until Raft lets it, and then waits for its own vote", () => {
  const { state, campaigns } = member({ voters: [1n] });
  campaigns.campaignIfAlone();
  campaigns.campaignIfAlone();
  state.role = RaftState.preCandidate;
  campaigns.campaignIfAlone();
  state.role = RaftState.candidate;
  campaigns.campaignIfAlone();
  expect(state.campaigns).toBe(2);
});

test("a candidate that becomes the only voter begins again", () => {
  const { state, campaigns } = member({ voters: [1n, 2n] });
  state.role = RaftState.preCandidate;
  campaigns.campaignIfAlone();
  expect(state.campaigns).toBe(0);
  state.voters = [1n];
  campaigns.campaignIfAlone();
  expect(state.campaigns).toBe(1);
});

describe("a member that starts", () => {
  test.each([
    ["reaches a quorum", {}],
    ["is the only voter", { voters: [1n], hastensFirstElection: false }],
  ])("campaigns at once if it %s", (_, change) => {
    const { state, campaigns } = member(change);
    campaigns.start();
    expect(state.campaigns).toBe(1);
  });

  test.each([
    ["reaches nobody", { connected: [] }],
    ["has a leader", { lead: 2n }],
    ["already leads alone", { voters: [1n], lead: 1n }],
    ["is the learner of the only voter", { voters: [3n] }],
    ["is waiting for votes", { role: RaftState.candidate }],
    ["is configured to wait", { hastensFirstElection: false }],
  ])("does not campaign if it %s", (_, change) => {
    const { state, campaigns } = member(change);
    campaigns.start();
    expect(state.campaigns).toBe(0);
  });

  test.each([
    ["tries at each tick while Raft refuses its campaign", RaftState.follower, 4],
    ["leaves the rest to Raft once it campaigns", RaftState.preCandidate, 1],
  ])("%s", (_, role, count) => {
    const { state, campaigns } = member({ role, preVote: false });
    campaigns.start();
    for (let i = 0; i < 5; i++) campaigns.headStart.ticked();
    expect(state.campaigns).toBe(count);
  });
});

test.each([
  ["a shorter log", { logTerm: 2, index: 6 }, {}, 1],
  ["a longer log of an earlier term", { logTerm: 1, index: 9 }, {}, 1],
  ["the same log", { logTerm: 2, index: 7 }, {}, 0],
  ["a shorter log of a later term", { logTerm: 3, index: 6 }, {}, 0],
  ["a log that cannot be compared", { logTerm: 2, index: 6 }, { lastTerm: "unavailable" }, 0],
])("whether a candidate with %s hastens this member's election", (_, request, change, count) => {
  const { loop, campaigns } = member(change);
  campaigns.preVoteRequested(request);
  expect(loop.hastenElection).toHaveBeenCalledTimes(count);
});

describe("when the leader's connection closes", () => {
  const [waits, forgets, elects] = [
    { lead: 2n, campaigns: 0 },
    { lead: 0n, campaigns: 0 },
    { lead: 0n, campaigns: 1 },
  ];

  test.each([
    ["a voter campaigns if the port refuses", {}, elects],
    ["a voter waits if the port accepts", { isRefused: false }, waits],
    ["a voter campaigns if the leader was removed", { isRefused: false, voters: [1n, 3n] }, elects],
    ["a voter without pre-vote waits", { preVote: false }, waits],
    ["a voter with a hung disk only forgets the leader", { isSuspended: true }, forgets],
    ["a learner only forgets the leader", { voters: [2n, 3n, 4n], connected: [3n, 4n] }, forgets],
  ])("%s", async (_, change, expected) => {
    const { state, clock, campaigns } = member({ lead: 2n, ...change });
    campaigns.peerDisconnected(2n);
    await clock.advance(100);
    expect(state).toMatchObject(expected);
  });

  test("a candidate with a shorter log makes this member campaign sooner", async () => {
    const { state, clock, campaigns } = member({ lead: 2n });
    campaigns.peerDisconnected(2n);
    campaigns.failover.admits(voteRequest(MessageType.preVote, "CampaignFailover", 6));
    await clock.advance(75);
    expect(state).toMatchObject(elects);
  });

  test("held proposals go on soon after the election timeout", async () => {
    const { clock, loop, campaigns } = member({ lead: 2n });
    campaigns.peerDisconnected(2n);
    await clock.advance(1000);
    expect(loop.poke).not.toHaveBeenCalled();
    await clock.advance(200);
    expect(loop.poke).toHaveBeenCalledOnce();
  });
});

describe("a takeover", () => {
  test.each([
    ["begins a term, in which leases must outlast the old leader's renewals", false, [true, 3, 2300]],
    ["does not begin on a member with a hung disk", true, [false, 2, 0]],
  ])("%s", (_, isSuspended, expected) => {
    const { state, campaigns } = member({ lead: 2n, isSuspended });
    expect([campaigns.forced.begin(), state.term, campaigns.failover.oldRenewalsMs]).toEqual(expected);
  });

  test("is continued by this member if the candidate's log is too short", () => {
    const { state, campaigns } = member();
    campaigns.forced.unwanted = 2n;
    campaigns.forced.admits(voteRequest(MessageType.vote, "CampaignTransfer", 6));
    state.term = 3;
    campaigns.forced.tick();
    expect(state.term).toBe(4);
  });
});
