/** Members whose process runs with `--join` but has lost its data. They cannot vote, and a restart does not help them. */

import {
  type ClusterState,
  diagnosisWords,
  isUp,
  nameOf,
  type ReportedMember,
  waitingToJoin,
} from "@etcd-ts/api/internal";

export function isWaiting({ probe }: ReportedMember): boolean {
  return probe.error?.startsWith(waitingToJoin) === true;
}

/** The first step of recovering from a lost quorum, which lacks `needed` voters. */
export function restoreQuorum(state: ClusterState, needed: number): string {
  const down = state.members.filter((member) => !member.isLearner && !isUp(state, member));
  const waiting = down.filter(isWaiting).map(nameOf).join(", ");
  const others = down.filter((member) => !isWaiting(member)).map(nameOf);
  const restart = diagnosisWords.restoreQuorum(needed, others.join(", "));
  if (waiting === "") return restart;
  const problem = `Restarting does not help members that run without usable data: ${waiting}.`;
  if (others.length >= needed) return `${problem} ${restart}`;
  return (
    `${problem} The quorum cannot return without them. If their data directories still exist, for example on a volume ` +
    "that is not mounted, start them on those, which loses nothing. Otherwise take the next step. To check them:"
  );
}
