import { bytesFromLatin1 } from "@etcd-ts/api";
import { createMessage, MessageType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { ForcedElection } from "./forced-election.js";

/** Member 4 of five follows member 1 in term 2, and member 2 campaigns. */
function voter({ unwanted = 1n, order = 1 } = {}) {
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
  expect(election.admits(createMessage({ type: MessageType.vote, from: 2n, term: 3, context }))).toBe(true);
  Object.assign(raft, { lead: 0n, term: 3 });
  const campaignsAfter = (ticks) => {
    for (let i = 0; i < ticks; i++) election.tick();
    return campaign.mock.calls.length;
  };
  const admitsPreVote = (from) => election.admits(createMessage({ type: MessageType.preVote, from, term: 4 }));
  return { raft, campaignsAfter, admitsPreVote };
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
