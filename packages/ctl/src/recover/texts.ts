/** What `etcdctl recover` prints: the plan, and at the end what was kept and what is left to do. */

import {
  type ClusterReport,
  formatId,
  hasAutoMembership,
  isNamedBy,
  labelOf,
  lostFlag,
  quorumOf,
  type RecoveryPlan,
  type RecoverySurvey,
  type RemovedMember,
  type ReportedMember,
  shellWord,
  viewsIn,
} from "@etcd-ts/api";
import type { PeerPort } from "./peer-ports.js";

export function planText(plan: RecoveryPlan, survey: RecoverySurvey): string {
  const { source, lost, kept, dropped } = plan;
  const members = [
    line(source, `is the source, and will lead${source.isLearner ? ". It becomes a voter, and stays one" : ""}`),
    ...kept.map((each) =>
      line(each, each.isLearner ? `stays a ${roleOf(each)}` : "stays, and votes once it has the source's data"),
    ),
    ...dropped.map((each) => line(each, "is removed, because its release does not start beyond --max-learners")),
    ...lost.map((each) => line(each, "is lost, and is removed")),
  ];
  const { revision = 0, appliedIndex = 0, log } = source.probe.view ?? {};
  const warnings = warningsOf(plan, survey, revision);
  const effects = [
    `${keptText(source)} ${lossText(plan, (log?.lastIndex ?? 0) - appliedIndex)}`,
    "The revision jumps ahead and all history is compacted, so clients that watch have to read again.",
    ...warnings.map((warning) => `Warning: ${warning}`),
  ];
  const doubt =
    "Nothing proves that the silent members are dead. If they still run and are only cut off from here, a recovery\n" +
    "makes a second cluster, and both take writes. Make sure that they are stopped for good.";
  return `Plan:\n${members.join("\n")}\n\n${effects.join("\n")}\n\n${doubt}\n`;
}

/** Only applied entries have a known revision. The lost members may have replaced those that are not known to be committed. */
function keptText(source: ReportedMember): string {
  const { revision = 0, appliedIndex = 0, committedIndex = 0, log } = source.probe.view ?? {};
  const unapplied = committedIndex - appliedIndex;
  const uncommitted = (log?.lastIndex ?? 0) - committedIndex;
  const more =
    unapplied > 0 ? `, and the committed entries that ${labelOf(source)} has not applied yet (${unapplied})` : "";
  const known = `The cluster keeps all writes up to revision ${revision}${more}.`;
  if (uncommitted <= 0) return known;
  const found = `The log of ${labelOf(source)} also has entries that are not known to be committed (${uncommitted}).`;
  return `${known} ${found} They are applied under new revisions, whether or not they were acknowledged.`;
}

/** If the voters without an intact log are no quorum, every acknowledged write has reached a survivor. */
function lossText({ source, kept, dropped, lost, mayHoldMore }: RecoveryPlan, pending: number): string {
  const voters = [source, ...kept, ...dropped, ...lost].filter(({ isLearner }) => !isLearner);
  const unknown = voters.filter(({ probe: { view } }) => view?.log === undefined || view.isQuarantined);
  if (mayHoldMore.length > 0 || unknown.length >= quorumOf(voters.length)) return "Any other writes are lost.";
  return `No acknowledged write is lost${pending > 0 ? ", unless one of those entries adds or removes a voter" : ""}.`;
}

function roleOf({ isLearner, probe }: ReportedMember): string {
  if (!isLearner) return "voter";
  return probe.view?.replica === undefined ? "learner" : "replica";
}

function line(member: ReportedMember, fate: string): string {
  const { id, name, peerUrls } = member;
  return `  ${name === "" ? "" : `${name} `}(${roleOf(member)} ${formatId(id)} at ${peerUrls.join(", ")}) ${fate}.`;
}

/** The refusal while a lost member may still run, unless the operator has said in `stopped` that it does not. */
export function unconfirmedStops(ports: readonly PeerPort[], stopped: readonly string[]): string | undefined {
  const findings = ports.flatMap((port) =>
    port.kind === "doubtful" && !stopped.some((word) => isNamedBy(word, port.member))
      ? `${labelOf(port.member)} may still run, because something responds at its peer URL ${port.url} (${port.reason})`
      : [],
  );
  if (findings.length === 0) return undefined;
  const advice =
    "resume or kill a frozen member, and check the network and any certificates; if you have seen on its machine that a member's process is gone";
  return `${findings.join("; ")}, so nothing was changed; ${advice}, name it in --stopped`;
}

function warningsOf(plan: RecoveryPlan, survey: RecoverySurvey, keptRevision: number): readonly string[] {
  const { leaseCount, backups, backupError } = survey;
  const { log, isDisputed } = plan.source.probe.view ?? {};
  const warnings = plan.mayHoldMore.map((member) => {
    const { committedIndex = 0 } = member.probe.view ?? {};
    const holds = committedIndex > (log?.lastIndex ?? 0) ? "holds" : "may hold";
    return `${labelOf(member)} ${holds} writes that the source lacks, but cannot be the source, because ${obstacleOf(member)}`;
  });
  if (isDisputed === true) warnings.push('The data of the source are disputed. Run "etcdctl doctor" first.');
  if (leaseCount > 0) {
    const effect = "A client whose lease lasts does not notice that one of its keys or locks was lost.";
    warnings.push(`The leases (${leaseCount}) get their whole time again. ${effect}`);
  }
  if (backups !== undefined && backups.revision > keptRevision) {
    const way = `To restore later keys afterwards, give "etcdctl backup restore" the flag --history=${backups.history}.`;
    warnings.push(`The backups reach revision ${backups.revision}. ${way}`);
  }
  if (backupError !== undefined)
    warnings.push(`The backup store was not checked for a living majority: ${backupError}`);
  return warnings;
}

/** Why a survivor cannot be the source, and how to keep its writes. */
function obstacleOf({ probe: { view } }: ReportedMember): string {
  const copy = "To keep them, copy its data directory first.";
  if (view?.isQuarantined === true) return `it is quarantined. ${copy}`;
  if (view?.log !== undefined) return `it is not intact. ${copy}`;
  // This release gives `demotedIds`, and gives no log only with `--memory`.
  if (view?.demotedIds !== undefined) return "it has no data directory.";
  return "it is Go etcd or an earlier release. To keep them, first restart it with this release on its data directory, and print the plan again.";
}

/**
 * Why the plan must not be carried out: it would replace data that may be the ones to keep. A stopped member keeps its
 * files, and stopping it costs nothing while there is no quorum.
 */
export function avoidableLoss({ source, kept, dropped, mayHoldMore }: RecoveryPlan): string | undefined {
  const labels = (members: readonly ReportedMember[]): string => members.map(labelOf).sort().join(", ");
  const salvage = '"etcdutl salvage FILE --data-dir DIRECTORY"';
  const others = [...kept, ...dropped];
  if (source.probe.view?.isDisputed === true && others.length > 0) {
    return (
      `the data of ${labelOf(source)} are disputed, and would replace those of ${labels(others)}, so nothing was changed.\n` +
      `To compare the versions, stop the survivors, run ${salvage} for each alone, and restore each file on a spare machine.\n` +
      "Then let only one survivor with the right version run, stop the others, and run this command again with them in --lost."
    );
  }
  // Go etcd shows no log, so only its commit index can tell that it has more.
  const lastIndex = source.probe.view?.log?.lastIndex ?? 0;
  const ahead = mayHoldMore.filter(
    ({ probe: { view } }) => view?.log !== undefined || (view?.committedIndex ?? 0) > lastIndex,
  );
  if (ahead.length === 0) return undefined;
  return (
    `${labels(ahead)} ${ahead.length === 1 ? "has" : "have"} writes that the source lacks, so nothing was changed.\n` +
    `To keep them, stop the survivors, run ${salvage} with a --data-dir for each, and restore that file.\n` +
    `To go on without them, stop ${labels(ahead)}, and run this command again with ${labels(ahead)} in --lost. A stopped member keeps its files.`
  );
}

export function applyAdvice(
  { lost }: RecoveryPlan,
  { report }: RecoverySurvey,
  stopped: readonly string[] = [],
): string {
  const stoppedFlag = stopped.length === 0 ? "" : ` --stopped=${shellWord(stopped.join())}`;
  return `\nNothing was changed. To carry the plan out, add: ${lostFlag(report, lost)}${stoppedFlag} --apply\n`;
}

/** `cause` is empty, or the last error in parentheses. */
export function silenceText({ report: { members, servedBy } }: RecoverySurvey, cause: string): string {
  const label = labelOf(members.find(({ id }) => id === servedBy) ?? { id: servedBy, name: "" });
  return (
    `${label} does not respond${cause}. It may still be opening its data. If it is down, start it.\n` +
    "This command goes on waiting. If you interrupt it, run it again to finish the recovery.\n"
  );
}

export function resultText({ report, last }: RecoverySurvey): string {
  if (last === undefined) return "";
  const source = report.members.find(({ id }) => id === last.source);
  const lines = [
    `The cluster is recovered. It has kept all writes up to revision ${last.keptRevision}, and has gone on at revision ${last.revision}.`,
    `A later write was kept only if it had reached the log of ${labelOf(source ?? { id: last.source, name: "" })}, and then has a new revision.`,
    `Its members are: ${report.members.map(labelOf).sort().join(", ")}.`,
  ];
  if (source?.probe.view?.alarms.length)
    lines.push('An alarm is still raised. Run "etcdctl doctor" to see what to do.');
  const missing = last.removed.filter(({ peerUrls }) => !report.members.some((each) => sharesUrl(each, peerUrls)));
  const rejoining = hasAutoMembership(report) ? missing.filter(({ isLearner }) => !isLearner) : [];
  const manual = missing.filter((each) => !rejoining.includes(each));
  // The report may be from before the promotions.
  const voterCount = report.members.filter(({ id, isLearner }) => !isLearner || last.demoted.includes(id)).length;
  if (rejoining.length > 0) lines.push(`\n${joinAdvice(report, rejoining, voterCount)}`);
  if (manual.length > 0) {
    lines.push(
      "\nAdd the missing members one at a time. Start each with an empty data directory, and the settings that its command prints.",
      'If it has a --wal-dir, empty that too. Then make each former voter a voter with "etcdctl member promote ID".',
      ...manual.map(addCommand).sort(),
    );
    const total = voterCount + manual.filter(({ isLearner }) => !isLearner).length;
    if (total > Math.max(2, voterCount) && total % 2 === 0) {
      lines.push(
        `That makes ${total} voters, which survive no more failures than ${total - 1}. One may stay a learner.`,
      );
    }
  }
  return `\n${lines.join("\n")}\n\n${toleranceText(voterCount)}\n`;
}

export function toleranceText(voterCount: number): string {
  const count = voterCount - quorumOf(voterCount);
  const failures = count === 0 ? "no failure of a voter" : `the failure of ${count}`;
  return `The cluster now has ${voterCount} ${voterCount === 1 ? "voter" : "voters"}, and survives ${failures}.`;
}

/** A source that was a replica has taken the place of a voter. */
function joinAdvice(report: ClusterReport, missing: readonly RemovedMember[], voterCount: number): string {
  const size = Math.max(...viewsIn(report).map(({ autoMembership }) => autoMembership?.clusterSize ?? 0));
  const vacancies = size - voterCount;
  const names = missing.map(labelOf).sort().join(", ");
  if (vacancies >= missing.length) return `To replace ${names}, start members with --join. They join by themselves.`;
  const found = `The cluster has ${voterCount} voters, and its --cluster-size is ${size}.`;
  if (vacancies <= 0)
    return `${found} So do not replace ${names}: a further member with --join would wait without end.`;
  return `${found} So replace only ${vacancies} of ${names}.\nA member that starts with --join joins by itself, but one beyond that size waits without end.`;
}

function addCommand({ name, peerUrls, isLearner }: RemovedMember): string {
  const command = `  etcdctl member add ${shellWord(name || "NAME")} --learner --peer-urls=${shellWord(peerUrls.join(","))}`;
  return isLearner ? `${command}  # stays a learner` : command;
}

function sharesUrl({ peerUrls }: ReportedMember, urls: readonly string[]): boolean {
  return peerUrls.some((url) => urls.includes(url));
}
