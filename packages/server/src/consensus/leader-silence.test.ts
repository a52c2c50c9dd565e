import { type Message, MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { LeaderSilence } from "./leader-silence.js";

function silenceOf(isVoter) {
  const raft = { lead: 1n };
  const silence = new LeaderSilence({
    electionTicks: 10,
    isVoter: () => isVoter,
    leader: () => raft.lead,
    forgetLeader: () => {
      raft.lead = 0n;
    },
  });
  const after = (ticks, type = MessageType.heartbeat as MessageType, from = 1n) => {
    silence.received({ type, from } as Message);
    for (let n = 0; n < ticks; n++) silence.tick();
    return [raft.lead, silence.isCutOff];
  };
  return { raft, after, silence };
}

test("a learner forgets a leader that is silent for an election timeout, until it hears one", () => {
  const { raft, after } = silenceOf(false);
  expect(after(10)).toEqual([1n, false]);
  expect(after(10, MessageType.app)).toEqual([1n, false]);
  expect(after(1, MessageType.heartbeat, 2n)).toEqual([0n, true]);
  raft.lead = 2n;
  expect(after(1, MessageType.heartbeat, 2n)).toEqual([2n, false]);
});

test("a learner is isolated only after three election timeouts", () => {
  const { after, silence } = silenceOf(false);
  after(30);
  expect(silence.isIsolated).toBe(false);
  after(1);
  expect(silence.isIsolated).toBe(true);
});

test("a voter is left to Raft", () => {
  expect(silenceOf(true).after(100)).toEqual([1n, false]);
});
