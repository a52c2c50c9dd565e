import { bytesFromLatin1 } from "@etcd-ts/api";
import { createMessage, MessageType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { ForcedElection } from "./forced-election.js";

/** Member 4 of five follows member 1 in term 2, and member 2 campaigns. */
function voter({ unwanted = 1n, order = 1, from = 2n, term = 3 } = {}) {
  const raft = { lead: 1n, term: 2 };
  const campaign = vi.fn(() => true);
  const voters = () => [1n, 2n, 3n, 4n, 5n];
  const election = new ForcedElection({
    memberId: 4n,
    electionTicks: 10,
    raft,
    voters,
    compareLog: () => order,
    campaign,
  });
  election.unwanted = unwanted;
  const context = bytesFromLatin1("CampaignTransfer");
  expect(election.admits(createMessage({ type: MessageType.vote, from, term, context }))).toBe(true);
  Object.assign(raft, { lead: 0n, term });
  const campaignsAfter = (ticks) => {
    for (let i = 0; i < ticks; i++) election.tick();
    return campaign.mock.calls.length;
  };
  const admitsPreVote = (from) => election.admits(createMessage({ type: MessageType.preVote, from, term: 4 }));
  return { election, raft, campaign, campaignsAfter, admitsPreVote };
}

test("a dissatisfied voter with a longer log campaigns after those with lower ids", () => {
  const { campaignsAfter } = voter();
  expect([campaignsAfter(1), campaignsAfter(1), campaignsAfter(10)]).toEqual([0, 1, 1]);
});

test("it does not if it is satisfied, if its log is no longer, or if somebody has won", () => {
  const late = voter();
  late.raft.lead = 2n;
  expect([voter({ unwanted: 0n }), voter({ order: 0 }), late].map((each) => each.campaignsAfter(10))).toEqual([
    0, 0, 0,
  ]);
});

test("the old leader gets no vote for three election timeouts", () => {
  const { campaignsAfter, admitsPreVote } = voter();
  campaignsAfter(29);
  expect([admitsPreVote(1n), admitsPreVote(3n), voter({ unwanted: 0n }).admitsPreVote(1n)]).toEqual([
    false,
    true,
    true,
  ]);
  campaignsAfter(1);
  expect(admitsPreVote(1n)).toBe(true);
});

test("the old leader can be elected at any later time, and its other messages always pass", () => {
  const { election, campaignsAfter, admitsPreVote } = voter();
  expect(election.admits(createMessage({ type: MessageType.appResp, from: 1n, term: 3 }))).toBe(true);
  campaignsAfter(100);
  expect(admitsPreVote(1n)).toBe(true);
});

test("a voter waits a tick for each lower id but the old leader's and the candidate's", () => {
  const { campaignsAfter } = voter({ from: 5n });
  expect([campaignsAfter(2), campaignsAfter(1)]).toEqual([0, 1]);
});

test("a request that begins no new term changes nothing", () => {
  const { campaignsAfter, admitsPreVote } = voter({ term: 2 });
  expect([admitsPreVote(1n), campaignsAfter(10)]).toEqual([true, 0]);
});

test("a voter does not disturb the campaign of a later term", () => {
  const { raft, campaignsAfter } = voter();
  raft.term++;
  expect(campaignsAfter(10)).toBe(0);
});

test.each([true, false])("a candidate bars the old leader only if its own campaign begins (%s)", (begins) => {
  const { election, campaign, admitsPreVote } = voter({ unwanted: 0n });
  election.unwanted = 1n;
  campaign.mockReturnValue(begins);
  expect([election.begin(), admitsPreVote(1n)]).toEqual([begins, !begins]);
});
