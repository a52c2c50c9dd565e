/** Says what the watch has confirmed and what it could not check. What it has found wrong is among the findings. */

import {
  type ClusterState,
  isOftenPaused,
  leaderOf,
  nameOf,
  type ProgressView,
  pairsIn,
  type ReportedMember,
  watchedIn,
} from "@etcd-ts/api";
import { type CheckResult, result } from "./result.js";

/** `found` has the results so far. A check that has a finding gets no further result. */
export function checkProgress(state: ClusterState, found: readonly CheckResult[]): readonly CheckResult[] {
  if (leaderOf(state) === undefined) return [];
  return [...describeWork(state), ...describeStorage(state), ...describeLinks(state)].filter(
    ({ check }) => !found.some((each) => each.check === check),
  );
}

function describeWork(state: ClusterState): readonly CheckResult[] {
  const served = watchedIn(state).flatMap(({ member, progress }) => (hasWorked(progress) ? member : []));
  const unseen = state.members.filter((member) => {
    const { kind, view } = member.probe;
    const isExempt = view?.replica !== undefined || view?.isQuarantined === true || view?.leader === "0";
    return kind === "responded" && !isExempt && !served.includes(member);
  });
  if (unseen.length > 0) {
    const why =
      "If a member is busy, run doctor again. Doctor must also reach its client URL, and may need --user=root if that serves only gRPC";
    return [
      result(
        "progress",
        "unknown",
        `Reads, pending writes or renewals were not seen to end on ${namesOf(unseen)}. ${why}.`,
      ),
    ];
  }
  const paused = watchedIn(state).flatMap(({ member, progress }) => (isOftenPaused(progress) ? member : []));
  if (paused.length > 0) {
    const why = "The machines may be short of CPU time. If that has passed, run doctor again";
    return [
      result("progress", "unknown", `There were long pauses on ${namesOf(paused)}, but no member stands out. ${why}.`),
    ];
  }
  if (served.length === 0) return [];
  const hasSeenWrites = watchedIn(state).every(({ progress }) => progress.watchedSeconds > 0);
  const writes = hasSeenWrites ? ", and no proposal is overdue" : "";
  return [result("progress", "ok", `Linearizable reads succeed on ${namesOf(served)}${writes}.`)];
}

/**
 * Work that has waited for most of the watch may not be overdue yet, but it was not seen to end. That also holds for a call
 * behind a backlog, which can time out although entries are applied.
 */
function hasWorked({
  hasRead,
  watchedSeconds,
  oldestCallSeconds = 0,
  waitSeconds: { proposal = 0, log = 0, renewal = 0 },
}: ProgressView): boolean {
  return hasRead && Math.max(proposal, log, renewal, oldestCallSeconds) <= watchedSeconds * 0.75;
}

function describeStorage(state: ClusterState): readonly CheckResult[] {
  const silent = watchedIn(state).flatMap(({ member, progress }) => (progress.electionSeconds ? [] : member));
  const message = `A disk that hangs or a lease that is overdue is not reported by Go etcd, by releases before 1.4, or over gRPC alone: ${namesOf(silent)}.`;
  return silent.length === 0 ? [] : [result("stalls", "unknown", message)];
}

function describeLinks(state: ClusterState): readonly CheckResult[] {
  const pairs = pairsIn(state);
  if (pairs.length === 0) return [];
  const open = pairs.filter(({ large }) => large !== "quick").map(({ ends }) => ends.map(nameOf).join(" and "));
  if (open.length > 0) {
    const why =
      "The test needs etcd-ts 1.4 or later at one end, and says nothing if all links are slow or the members are too busy";
    return [
      result("links", "unknown", `Large messages were not seen to pass promptly between ${open.join(", ")}. ${why}.`),
    ];
  }
  return [result("links", "ok", "Large messages pass between the voters that are connected.")];
}

function namesOf(members: readonly ReportedMember[]): string {
  return members.map(nameOf).join(", ");
}
