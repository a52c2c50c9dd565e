/**
 * Decides whether a cluster may be recovered without its lost members, and from which survivor. `etcdctl recover` prints
 * the decision, and the source repeats it before it changes anything. See docs/internals/recovery.md.
 */

import { type ClusterReport, type LogView, type MemberView, type ReportedMember, viewsIn } from "./cluster-state.js";
import { absenceOf } from "./codes.js";
import { quorumOf } from "./findings.js";
import { formatId } from "./format.js";
import { mayDiverge } from "./histories.js";
import { isUp, leaderOf } from "./topology.js";

/** Every survivor must have been without a leader for so many election timeouts. An election takes about two. */
export const leaderlessTimeoutsMin = 10;

export interface RecoveryFacts {
  readonly report: ClusterReport;
  /** The value of `--max-learners`, which is the same on all members. */
  readonly learnersMax: number;
  /** What the backup store shows of this cluster. It is absent without a store, and if the store does not respond. */
  readonly backups?: BackupFacts | undefined;
}

interface BackupFacts {
  readonly history: string;
  readonly revision: number;
  /** Whether the history's sign of life changes. It is `undecided` until the member has watched it for long enough. */
  readonly life: "alive" | "silent" | "undecided";
  /** A member of release 1.5 gives this in place of `life`. */
  readonly showsLife?: boolean;
}

export interface RecoveryPlan {
  readonly kind: "plan";
  readonly source: ReportedMember;
  readonly lost: readonly ReportedMember[];
  /** The other survivors. Each is a learner until it has the source's data. */
  readonly kept: readonly ReportedMember[];
  /** Survivors that are removed, because their release does not start beyond `--max-learners`. */
  readonly dropped: readonly ReportedMember[];
  /** Survivors that cannot be the source, and may hold writes that it lacks. */
  readonly mayHoldMore: readonly ReportedMember[];
}

export interface RecoveryRefusal {
  readonly kind: "refused";
  /** `too-soon` ends by itself, unless the cluster turns out to be alive. */
  readonly code: "quorum" | "too-soon" | "lost" | "histories" | "no-source";
  readonly reason: string;
}

/** `named` has the names or hexadecimal ids of the lost members. Without it, all that are silent or empty are lost. */
export function planRecovery(facts: RecoveryFacts, named?: readonly string[]): RecoveryPlan | RecoveryRefusal {
  const { report } = facts;
  const survivors = report.members.filter(({ probe }) => probe.kind === "responded");
  const lost = report.members.filter((member) => !survivors.includes(member));
  const source = chooseSource(report);
  const refusal =
    refuseQuorum(report, survivors) ??
    refuseConnected(report, lost) ??
    refuseLost(report, lost, named) ??
    refuseHistories(report) ??
    (source && refuseTooSoon(facts));
  if (refusal !== undefined) return refusal;
  if (source === undefined) {
    const reason =
      "no survivor can be the source, which must be an intact member of etcd-ts 1.5 or later with a data directory";
    return refused("no-source", `${reason}; run "etcdctl doctor" for the other ways`);
  }
  const others = survivors.filter((member) => member !== source);
  const dropped = others
    .filter(({ probe }) => probe.view?.log === undefined)
    .sort((a, b) => Number(b.isLearner) - Number(a.isLearner))
    .slice(0, Math.max(0, others.length - facts.learnersMax));
  const mayHoldMore = others.filter(({ probe }) => compareLogs(probe.view?.log, source.probe.view?.log) > 0);
  return { kind: "plan", source, lost, kept: others.filter((each) => !dropped.includes(each)), dropped, mayHoldMore };
}

/** The intact member with the best log, by Raft's rule. Among equals a voter comes first, and then the order is fixed. */
export function chooseSource(report: ClusterReport): ReportedMember | undefined {
  const [furthest] = viewsIn(report).toSorted((a, b) => b.appliedIndex - a.appliedIndex);
  const isAlarmed = (id: string): boolean =>
    furthest?.alarms.some(({ kind, memberId }) => kind === "CORRUPT" && memberId === id) === true;
  return report.members
    .filter(({ id, probe: { view } }) => canBeSource(view) && !isAlarmed(id))
    .sort(
      (a, b) =>
        compareLogs(b.probe.view?.log, a.probe.view?.log) ||
        Number(a.isLearner) - Number(b.isLearner) ||
        (a.id < b.id ? -1 : 1),
    )[0];
}

/** How `--lost` names a member. */
export function labelOf({ id, name }: Pick<ReportedMember, "id" | "name">): string {
  return name || formatId(id);
}

/** The flag that names these members, as a word of the shell. An id stands for a name that is ambiguous or unusual. */
export function lostFlag({ members }: ClusterReport, lost: readonly ReportedMember[]): string {
  const isPlain = (name: string): boolean =>
    /^[\w.-]+$/.test(name) && members.filter((member) => isNamedBy(name, member)).length === 1;
  return `--lost=${lost
    .map(({ id, name }) => (isPlain(name) ? name : formatId(id)))
    .sort()
    .join(",")}`;
}

export function isNamedBy(word: string, { id, name }: Pick<ReportedMember, "id" | "name">): boolean {
  return word === name || word.toLowerCase().replace(/^0+/, "") === BigInt(id).toString(16);
}

/** A member that has just joined does not list itself until it has the cluster's data. */
function canBeSource(view: MemberView | undefined): boolean {
  return view?.log !== undefined && !view.isQuarantined && view.memberIds?.includes(view.id) === true;
}

/** A log that is not known may be the better one. */
function compareLogs(one: LogView | undefined, other: LogView | undefined): number {
  if (one === undefined || other === undefined) return 1;
  return one.lastTerm - other.lastTerm || one.lastIndex - other.lastIndex;
}

function refuseQuorum({ members }: ClusterReport, survivors: readonly ReportedMember[]): RecoveryRefusal | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const up = survivors.filter(({ isLearner }) => !isLearner);
  if (up.length < quorumOf(voters.length)) return undefined;
  const found = `the voters that respond are a quorum (${up.length} of ${voters.length}: ${labels(up)})`;
  return refused("quorum", `${found}, so no recovery is needed; run "etcdctl doctor"`);
}

/** The connection to a machine that has vanished lasts for some seconds. */
function refuseConnected(report: ClusterReport, lost: readonly ReportedMember[]): RecoveryRefusal | undefined {
  const connected = lost.filter((member) => isUp(report, member));
  if (connected.length === 0) return undefined;
  return refused("too-soon", `these members do not respond, but a survivor is connected to them: ${labels(connected)}`);
}

function refuseLost(
  { members }: ClusterReport,
  lost: readonly ReportedMember[],
  named: readonly string[] | undefined,
): RecoveryRefusal | undefined {
  for (const word of named ?? []) {
    const [member, namesake] = members.filter((each) => isNamedBy(word, each));
    if (member === undefined) return refused("lost", `${JSON.stringify(word)} is no member of the cluster`);
    if (namesake !== undefined) return refused("lost", `several members are named ${JSON.stringify(word)}; use ids`);
    if (!lost.includes(member)) return refused("lost", `${labelOf(member)} is named as lost, but responds with data`);
  }
  const starting = lost.filter(({ probe }) => probe.kind === "failed" && probe.hasFiles === true);
  if (starting.length > 0) {
    const advice = "wait for them, or read in their logs why they wait; to recover without them, stop them";
    return refused("lost", `these members respond and have data, but take no part yet: ${labels(starting)}; ${advice}`);
  }
  const unnamed = lost.filter((member) => named?.some((word) => isNamedBy(word, member)) === false);
  if (unnamed.length === 0) return undefined;
  const found = `these members are silent or empty too, but --lost does not name them: ${labels(unnamed)}`;
  return refused("lost", `${found}; start or reconnect them, or add them to --lost`);
}

/** The logs of two histories cannot be compared. */
function refuseHistories({ members, outsiders = [] }: ClusterReport): RecoveryRefusal | undefined {
  const intact = members.filter(({ probe: { view } }) => view !== undefined && !view.isQuarantined);
  const doubtful = [
    ...outsiders,
    ...members.filter(({ probe }) => absenceOf(probe) === "peer-url-taken"),
    ...intact.filter((one) => intact.some((other) => mayDiverge(one, other) || mayDiverge(other, one))),
  ];
  if (doubtful.length === 0) return undefined;
  const found = `the processes that respond as or in place of ${labels(doubtful)} may not share one history`;
  return refused("histories", `${found}; run "etcdctl doctor", and stop those that are from before a restore`);
}

function refuseTooSoon({ report, backups }: RecoveryFacts): RecoveryRefusal | undefined {
  // A quarantined member does not campaign, so it never notices that its leader is gone.
  const recent = report.members.filter(
    ({ probe: { view } }) =>
      view?.log !== undefined && !view.isQuarantined && view.log.leaderlessTimeouts < leaderlessTimeoutsMin,
  );
  if (recent.length > 0) {
    const found = `these members have had a leader or have started within ${leaderlessTimeoutsMin} election timeouts`;
    return refused("too-soon", `${found}: ${labels(recent)}`);
  }
  const leader = leaderOf(report);
  if (leader !== undefined) return refused("too-soon", `a survivor follows member ${formatId(leader)} as its leader`);
  if (backups?.life === "undecided") {
    return refused("too-soon", "the backup store is being watched for a sign of life, which takes 20 seconds");
  }
  if (backups?.life !== "alive" && backups?.showsLife !== true) return undefined;
  return refused(
    "too-soon",
    "a leader of this cluster has just written to the backup store, so a majority may be alive",
  );
}

function refused(code: RecoveryRefusal["code"], reason: string): RecoveryRefusal {
  return { kind: "refused", code, reason };
}

function labels(members: readonly ReportedMember[]): string {
  return members.map(labelOf).sort().join(", ");
}
