/**
 * Members that run, but do not do their work. A member is named when it differs from the others, so that a cluster whose
 * members are all busy or far apart gets no finding. Replicas may be slow, and are judged by their lag.
 */

import type { ClusterState, ReportedMember } from "./cluster-state.js";
import type { LinkView, OverloadKind, ProgressView, Work } from "./progress-view.js";
import { leaderOf } from "./topology.js";

export type ProgressFinding =
  /** Most voters serve nothing under the leader `member`. With `slowProgress`, entries are still applied. */
  | { readonly kind: "noProgress" | "slowProgress"; readonly member: ReportedMember }
  | { readonly kind: "overdue"; readonly member: ReportedMember; readonly work: Work; readonly seconds: number }
  | { readonly kind: "overloaded"; readonly member: ReportedMember; readonly calls: readonly OverloadKind[] }
  | { readonly kind: "slowLog"; readonly member: ReportedMember; readonly seconds: number }
  /** `share` of the time, 0 to 1. */
  | { readonly kind: "paused"; readonly member: ReportedMember; readonly share: number }
  /** With several `peers`, the fault is that of `member`. With one, it may be at either end. */
  | {
      readonly kind: "slowLink" | "largeLost";
      readonly member: ReportedMember;
      readonly peers: readonly ReportedMember[];
    };

export interface Watched {
  readonly member: ReportedMember;
  readonly progress: ProgressView;
}

/** Both directions between two voters. */
interface Pair {
  readonly ends: readonly [ReportedMember, ReportedMember];
  readonly large: LinkView["large"];
  readonly seconds: number;
}

/** In election timeouts. No client waits for a commit of the database, which may be large. */
const overdueAfter: Readonly<Record<Work, number>> = {
  read: 2,
  proposal: 2,
  log: 2,
  expiry: 2,
  renewal: 2,
  database: 4,
};
/** A member differs from the others if its figure is this many times theirs. */
const factor = 3;
/** A member that is stopped half of the time may be stopped for only 0.9 s of a watch of 2.4. */
const pausedShareMax = 0.35;
const lastingShare = 0.9;
/** In election timeouts. With the default settings, followers complain of a leader that keeps them waiting as long. */
const slowLogAfter = 0.2;
/** The time that a member has for the large requests to one peer. */
const largeTestSeconds = 1.7;
/** Three retransmissions, among a few dozen requests. */
const delayedSecondsMax = 0.6;
/** A shorter watch says too little about the share of pauses. */
const watchedSecondsMin = 2;

/** The members whose work is judged. Other findings cover those that are quarantined or have no leader. */
export function watchedIn({ members }: ClusterState): readonly Watched[] {
  return members.flatMap((member) => {
    const { progress, replica, isQuarantined, leader } = member.probe.view ?? {};
    return progress === undefined || replica !== undefined || isQuarantined || leader === "0"
      ? []
      : { member, progress };
  });
}

export function progressFindings(state: ClusterState): readonly ProgressFinding[] {
  const leader = state.members.find(({ id }) => id === leaderOf(state));
  if (leader === undefined) return [];
  const all = watchedIn(state);
  const own = all.flatMap(
    (one) => overdueFinding(one, all, ["log", "database"]) ?? pausedFinding(one, all) ?? slowLogFinding(one, all) ?? [],
  );
  const paused = own.flatMap(({ kind, member }) => (kind === "paused" ? member : []));
  const overloads = overloadFindings(state);
  const causes = [...overloads, ...own, ...linkFindings(state, paused)];
  const voters = state.members.filter(({ isLearner }) => !isLearner);
  const waiting = all.filter((one) => !one.member.isLearner && (isOverdue(one, "read") || isOverdue(one, "proposal")));
  if (waiting.length > voters.length / 2) {
    const isApplying = all.some(({ progress }) => progress.hasApplied);
    // Another leader would have the same load.
    if (isApplying && overloads.length > 0) return causes;
    return [{ kind: isApplying ? "slowProgress" : "noProgress", member: leader }, ...causes];
  }
  const unexplained = all.filter(({ member }) => ![...overloads, ...own].some((cause) => cause.member === member));
  return [
    ...causes,
    ...unexplained.flatMap((one) => overdueFinding(one, all, ["read", "proposal", "expiry", "renewal"]) ?? []),
  ];
}

/** The member says so itself, so it need not differ from the others, and may be a replica. */
function overloadFindings({ members }: ClusterState): readonly ProgressFinding[] {
  return members.flatMap((member) => {
    const calls = member.probe.view?.progress?.overloaded ?? [];
    return calls.length === 0 ? [] : ({ kind: "overloaded", member, calls } as const);
  });
}

function isOverdue({ progress }: Watched, work: Work, times = 1): boolean {
  return (progress.waitSeconds[work] ?? 0) >= times * overdueAfter[work] * (progress.electionSeconds ?? 1);
}

function overdueFinding(one: Watched, all: readonly Watched[], kinds: readonly Work[]): ProgressFinding | undefined {
  const secondsOf = (work: Work): number => one.progress.waitSeconds[work] ?? 0;
  const work = kinds.find((each) => {
    const usual = usualOf(one, all, ({ longestWaitSeconds }) => longestWaitSeconds[each] ?? 0) ?? 0;
    // No load explains a wait that is several times too long, and the members may share a disk.
    return isOverdue(one, each, factor) || (isOverdue(one, each) && secondsOf(each) >= factor * usual);
  });
  return work && { kind: "overdue", member: one.member, work, seconds: secondsOf(work) };
}

function shareOf(seconds: number, { watchedSeconds }: ProgressView): number {
  return seconds / Math.max(watchedSeconds, watchedSecondsMin);
}

/** Such a member is not seen to work, even if the others are too late themselves for it to be named. */
export function isOftenPaused(progress: ProgressView): boolean {
  const share = shareOf(progress.pausedSeconds, progress);
  // Any process pauses once in a while, for example for one slow sync.
  return share >= pausedShareMax && (progress.pauses > 1 || share >= lastingShare);
}

function pausedFinding(one: Watched, all: readonly Watched[]): ProgressFinding | undefined {
  const share = shareOf(one.progress.pausedSeconds, one.progress);
  // On busy machines it is chance whose delays are long enough to count as pauses.
  const usual = usualOf(one, all, (other) => shareOf(Math.max(other.lateSeconds, other.pausedSeconds), other));
  const differs = usual !== undefined && share >= factor * usual;
  return differs && isOftenPaused(one.progress) ? { kind: "paused", member: one.member, share } : undefined;
}

function slowLogFinding(one: Watched, all: readonly Watched[]): ProgressFinding | undefined {
  const { logWriteSeconds = [0], lateSeconds, electionSeconds = 1 } = one.progress;
  const seconds = Math.min(...logWriteSeconds);
  const usual = usualOf(one, all, (other) => Math.max(other.waitSeconds.log ?? 0, ...(other.logWriteSeconds ?? [])));
  // A process that is late learns late that a write has ended.
  const isSlow = seconds - lateSeconds / logWriteSeconds.length >= slowLogAfter * electionSeconds;
  // Without a figure of the others, all disks may be slow alike.
  const differs = usual !== undefined && usual > 0 && seconds >= factor * usual;
  return isSlow && differs ? { kind: "slowLog", member: one.member, seconds } : undefined;
}

/** The median of the other members' figures, or the higher of two. */
function usualOf(one: Watched, all: readonly Watched[], figure: (view: ProgressView) => number): number | undefined {
  const others = all.filter((other) => other !== one).map(({ progress }) => figure(progress));
  return others.sort((a, b) => a - b)[Math.floor(others.length / 2)];
}

/** The pauses of a member explain the delays on its links. */
function linkFindings(state: ClusterState, paused: readonly ReportedMember[]): readonly ProgressFinding[] {
  const pairs = pairsIn(state).filter(({ ends }) => !ends.some((end) => paused.includes(end)));
  const best = Math.min(...pairs.filter(({ large }) => large === "quick").map(({ seconds }) => seconds));
  let bad = pairs.filter(({ large, seconds }) => large === "lost" || (large === "slow" && seconds >= factor * best));
  const findings: ProgressFinding[] = [];
  // The member with the most bad links comes first, and accounts for them.
  while (bad.length > 0) {
    const pairsOf = (member: ReportedMember): readonly Pair[] => bad.filter(({ ends }) => ends.includes(member));
    const member = state.members.reduce((most, each) => (pairsOf(each).length > pairsOf(most).length ? each : most));
    const own = pairsOf(member);
    const peers = own.flatMap(({ ends }) => ends.filter((end) => end !== member));
    findings.push({ kind: own.every(({ large }) => large === "lost") ? "largeLost" : "slowLink", member, peers });
    bad = bad.filter((pair) => !own.includes(pair));
  }
  return findings;
}

/** The pairs of connected voters, each with the worse of its directions. */
export function pairsIn({ members }: ClusterState): readonly Pair[] {
  const voters = members.filter(({ isLearner, probe }) => !isLearner && probe.kind === "responded");
  const isApart = (one: ReportedMember, { id }: ReportedMember): boolean =>
    one.probe.view?.connected.includes(id) === false;
  return voters.flatMap((one, index) =>
    voters.slice(index + 1).flatMap((other): Pair | readonly Pair[] => {
      if (isApart(one, other) || isApart(other, one)) return [];
      return pairOf(one, other);
    }),
  );
}

function pairOf(one: ReportedMember, other: ReportedMember): Pair {
  const ends = [one, other] as const;
  const links = [linkOf(one, other), linkOf(other, one)].flatMap((link) =>
    link === undefined || link.isPending ? [] : link,
  );
  const [worst] = (["lost", "slow", "quick"] as const).flatMap((large) => links.filter((link) => link.large === large));
  if (worst === undefined) return { ends, large: "unknown", seconds: 0 };
  // A process that is late delays the requests, however good the link is.
  const late = ends.reduce((sum, { probe }) => sum + (probe.view?.progress?.lateSeconds ?? 0), 0);
  if (worst.large !== "quick") {
    // Two requests were slow, or one took the whole test. Lateness explains them if it is half of that time.
    const isExplained = late > Math.min(worst.largeSeconds, largeTestSeconds / 2);
    return { ends, large: isExplained ? "unknown" : worst.large, seconds: worst.largeSeconds };
  }
  // A link may be slow in only one direction, and then delays the report of that direction's test too.
  const testingCount = ends.filter(({ probe }) => probe.view?.progress?.electionSeconds !== undefined).length;
  if (links.length < testingCount) return { ends, large: "unknown", seconds: 0 };
  // On a short link, TCP repairs the losses within a large request quickly, but not the loss of a lone packet.
  const delayed = Math.max(...links.map(({ delayedSeconds = 0 }) => delayedSeconds)) - 2 * late;
  return delayed >= delayedSecondsMax
    ? { ends, large: "slow", seconds: delayed }
    : { ends, large: "quick", seconds: worst.largeSeconds };
}

export function linkOf({ probe }: ReportedMember, { id }: ReportedMember): LinkView | undefined {
  return probe.view?.progress?.links?.find((link) => link.id === id);
}
