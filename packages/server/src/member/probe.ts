/** What the HTTP endpoints need from the member. */

import { errorSpecs } from "@etcd-ts/api";
import { RaftState } from "@etcd-ts/raft";
import type { MemberProbe, RaftStatus } from "../http/client-handler.js";
import type { Refusal } from "../refusal.js";
import { isDamage } from "../storage/checksums/damage.js";
import type { Member } from "./member.js";

export const alarmNames: Readonly<Record<number, string>> = { 1: "NOSPACE", 2: "CORRUPT" };
const stateNames = {
  [RaftState.follower]: "StateFollower",
  [RaftState.candidate]: "StateCandidate",
  [RaftState.leader]: "StateLeader",
  [RaftState.preCandidate]: "StatePreCandidate",
} as const;

function textOf(refusal: Refusal): string {
  return typeof refusal === "string" ? errorSpecs[refusal].message : refusal.message;
}

const notServing = "the member does not serve clients yet";

/** The metrics ports open before the client ports, which may wait long, for example for a quorum. */
export function memberProbe(member: Member, isServingClients: () => boolean = () => true): MemberProbe {
  return {
    alarms: () => member.alarms.get(0).map((alarm) => alarmNames[alarm.alarm] ?? "UNKNOWN"),
    isCorrupt: () => member.quarantine.finding !== undefined,
    hasLeader: () => member.leader !== 0n,
    isLearner: () => member.isLearner && !member.isReplica,
    serializableRead: () => Promise.resolve(undefined),
    linearizableRead: () =>
      new Promise((resolve) => {
        if (member.learner.refusal !== undefined) return resolve(member.learner.refusal);
        if (member.learner.isCutOff) return resolve(textOf("noLeader"));
        // A confirmed read waits for apply without a limit.
        if (member.quarantine.holdsUpApply) return resolve(textOf("corrupt"));
        const timer = member.clock.setTimer(member.requestTimeoutMs, () => resolve(textOf("timeout")));
        member.linearizableRead((refusal) => {
          timer.cancel();
          if (refusal !== undefined) return resolve(textOf(refusal));
          resolve(isServingClients() ? undefined : notServing);
        });
      }),
    clusterVersion: () => member.membership.clusterVersion(),
    storageVersion: () => readableStorageVersion(member),
    raftStatus: (): RaftStatus => {
      const { id, hardState, softState, applied, leadTransferee, progress } = member.raftStatus();
      const { term, vote, commit } = hardState;
      const { lead } = softState;
      return {
        id,
        term,
        vote,
        commit,
        lead,
        raftState: stateNames[softState.raftState],
        applied,
        leadTransferee,
        progress,
      };
    },
  };
}

/** Returns undefined when none is stored, or its row is damaged. Peers request it, and an exception would end the member. */
function readableStorageVersion(member: Member): string | undefined {
  try {
    return member.storageVersion || undefined;
  } catch (error) {
    if (isDamage(error)) return undefined;
    throw error;
  }
}
