import { RaftState } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { Campaigns } from "./campaigns.js";

function memberWithoutLeader(voters: bigint[]) {
  const state = { role: RaftState.follower as RaftState, campaigns: 0, voters };
  const parts = {
    memberId: 1n,
    raft: { basicStatus: () => ({ softState: { raftState: state.role } }) },
    settings: { electionTicks: 10, heartbeatMs: 100, preVote: true },
  };
  const node = {
    loop: { campaign: () => state.campaigns++ },
    applier: { confState: state },
    leadership: { leader: 0n },
  };
  return { state, campaigns: new Campaigns(parts as never, {} as never, node as never) };
}

test("the only voter campaigns until Raft lets it, and then waits for its own vote", () => {
  const { state, campaigns } = memberWithoutLeader([1n]);
  campaigns.campaignIfAlone();
  campaigns.campaignIfAlone();
  state.role = RaftState.preCandidate;
  campaigns.campaignIfAlone();
  state.role = RaftState.candidate;
  campaigns.campaignIfAlone();
  expect(state.campaigns).toBe(2);
});

test("a candidate that becomes the only voter begins again", () => {
  const { state, campaigns } = memberWithoutLeader([1n, 2n]);
  state.role = RaftState.preCandidate;
  campaigns.campaignIfAlone();
  expect(state.campaigns).toBe(0);
  state.voters = [1n];
  campaigns.campaignIfAlone();
  expect(state.campaigns).toBe(1);
});
