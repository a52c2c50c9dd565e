/** The checks of quorum, members and alarms. The findings and their remedies are those of the console. */

import {
  admissionSteps,
  diagnosisWords,
  etcdctl,
  type Finding,
  findingsIn,
  formatId,
  formerLearners,
  hasRemedy,
  isAtLearnerLimit,
  isSevere,
  isUp,
  leaderOf,
  nameOf,
  nameOfId,
  type RemedyContext,
  remedyFor,
  type Step,
  sentence,
  viewsIn,
  waitsToJoin,
} from "@etcd-ts/api/internal";
import { hasTimedOut, isCertificateRefused, mayNeedTls } from "./endpoint-probe.js";
import { type CheckResult, result } from "./result.js";
import { checkAllDamaged, salvageSteps } from "./salvage.js";
import type { Survey } from "./survey.js";

const checkNames: Partial<Record<Finding["kind"], string>> = {
  twoClusters: "identity",
  copyHeld: "identity",
  joinMismatch: "join",
  noQuorum: "quorum",
  noLeader: "quorum",
  calledByStrangers: "identity",
  diverged: "data",
  noProgress: "progress",
  slowProgress: "progress",
  overdue: "progress",
  paused: "progress",
  slowLog: "progress",
  overloaded: "load",
  slowLink: "links",
  largeLost: "links",
  certificateRefused: "links",
  clockApart: "clocks",
  corrupt: "alarms",
  noSpace: "alarms",
  notMember: "replicas",
  replicaLagging: "replicas",
  replicaShort: "replicas",
  backupLagging: "backup",
  backupFailing: "backup",
  backupMissing: "backup",
  backupNotRestored: "backup",
  backupsDiffer: "backup",
};

export function checkAvailability(survey: Survey, shared: RemedyContext): readonly CheckResult[] {
  const { state } = survey;
  if (viewsIn(state).length === 0) return [noMember(survey, shared)];
  const allDamaged = checkAllDamaged(survey, shared);
  const words = {
    ...diagnosisWords,
    ...(allDamaged === undefined ? {} : { foundNoLeader: "No member leads, so writes fail." }),
  };
  const context = { ...shared, words };
  const findings = findingsIn(state, undefined).filter(({ kind }) => kind !== "resource" && kind !== "settingsDiffer");
  const results = findings.map((finding, index) => {
    const error = errorOf(finding);
    // The other remedies need a member with intact data.
    const steps = allDamaged === undefined && hasRemedy(findings, index) ? remedyFor(finding, context) : [];
    if (finding.kind === "waiting") {
      return result("members", "warning", `${nameOf(finding.member)} does not take part: ${error}.`, ...steps);
    }
    return result(
      checkNames[finding.kind] ?? "members",
      isCritical(finding, survey) ? "critical" : "warning",
      sentence(finding, state, words).trim() + (error ? ` The error was: ${error}.` : ""),
      ...steps,
    );
  });
  const leader = leaderOf(state);
  const leadership = leader === undefined ? [] : [result("quorum", "ok", `${nameOfId(state, leader)} is the leader.`)];
  return [
    ...(allDamaged === undefined ? [] : [allDamaged]),
    ...leadership,
    ...results,
    ...checkEndpoints(survey),
    ...checkSize(context),
  ];
}

function errorOf(finding: Finding): string | undefined {
  if (!("member" in finding) || finding.kind === "copyHeld") return undefined;
  const probe = finding.member?.probe;
  const isOfBackup = finding.kind === "backupLagging" || finding.kind === "backupFailing";
  return isOfBackup ? probe?.view?.backup?.errorCode : probe?.error;
}

/** Clients can use the other members while one is isolated. A leader without the backup ships nothing, and reports no lag. */
function isCritical(finding: Finding, { state }: Survey): boolean {
  const { kind } = finding;
  if (kind === "quarantined") return state.members.every((other) => other === finding.member || other.isLearner);
  if (kind === "calledByStrangers") return finding.isFounder;
  if (kind === "backupsDiffer") return finding.affectsLeader;
  if (kind === "backupNotRestored" || kind === "notMember") return true;
  return (isSevere(kind) && kind !== "isolated") || kind === "backupLagging" || kind === "backupMissing";
}

function noMember(survey: Survey, context: RemedyContext): CheckResult {
  const { given, state } = survey;
  const running = state.members.filter(({ probe }) => probe.kind === "responded").map(nameOf);
  if (running.length > 0) {
    const message = `Of ${state.members.length} members, these respond at their peer ports: ${running.join(", ")}. Go etcd does not give its state there.`;
    return result("quorum", "critical", message, { text: "Start the others, or give client URLs.", commands: [] });
  }
  const shared = "several members share this address, so give their own client URLs";
  const errors = given.map(
    ({ endpoint, error, isShared }) => `${endpoint}: ${error ?? (isShared ? shared : "it is not a member")}`,
  );
  if (given.some(({ code }) => code === "identity-in-doubt")) {
    return result("quorum", "critical", `No member responds. ${errors.join("; ")}.`);
  }
  if (given.some(waitsToJoin)) {
    const steps = waitingAdvice(survey).map((text) => ({ text, commands: [] }));
    return result("quorum", "critical", `No member responds. ${errors.join("; ")}.`, ...steps);
  }
  if (given.some(({ deniesRecovery }) => deniesRecovery)) {
    const text =
      "A member is running, but this port gives its state only to a user with the root role. Run doctor again with --user=root, or with the member's --listen-client-http-urls as --endpoints.";
    return result("quorum", "critical", `No member gives its state. ${errors.join("; ")}.`, { text, commands: [] });
  }
  if (given.some(isCertificateRefused)) {
    const text =
      "An endpoint accepts connections, but the TLS handshake fails, which usually means that a certificate is refused. Check --cacert, --cert and --key, the names in --endpoints, and whether a certificate has expired (docs/incidents/connections.md).";
    return result("quorum", "critical", `No member responds. ${errors.join("; ")}.`, { text, commands: [] });
  }
  if (given.some(mayNeedTls)) {
    const text =
      "An endpoint accepts connections, but refuses the request, so the port may need TLS. Give https:// URLs as --endpoints and the authority as --cacert, and add --cert and --key if the port asks for a client certificate (docs/incidents/connections.md). If that does not help, read the member's log.";
    return result("quorum", "critical", `No member responds. ${errors.join("; ")}.`, { text, commands: [] });
  }
  const text =
    "Check that the members are running, and check --endpoints and the certificates. A member that has had no quorum " +
    "since its start accepts connections but does not respond: give its peer URL as --endpoints, with a peer certificate if it needs one.";
  const salvage = salvageSteps(survey, context, "Only if every member logs that its database is damaged: ");
  const restore =
    "Only if every member has lost its data: move aside what is left of their data directories and of any --wal-dir, and start them all with --restore-from and the location of your backups (docs/operations/restore.md).";
  const retry =
    "First run doctor again with a longer --command-timeout (the default is 5s). " +
    "A healthy cluster can be too slow to respond in time when it, or this host, is short of CPU.";
  const texts = [...(given.some(hasTimedOut) ? [retry] : []), text, restore];
  const steps = [...texts.map((each) => ({ text: each, commands: [] })), ...salvage];
  return result("quorum", "critical", `No member responds. ${errors.join("; ")}.`, ...steps);
}

function waitingAdvice({ given }: Survey): readonly string[] {
  const withLog = given.filter(({ code }) => code === "old-log").map(({ endpoint }) => endpoint);
  if (withLog.length > 0) {
    return [
      `To restore the backup, stop the members at ${withLog.join(", ")}, move the files in their --wal-dir aside, and start them again. Keep those files, because they may have later writes. Stop any replicas too.`,
      "If you want no restore, start the members that still have their data, or start these without --restore-from.",
    ];
  }
  return [
    "Start all founders, with the same --join and join token. If the cluster existed before, start its members that have data.",
    "If other members are serving, run doctor with their client URLs to see why this one is not added.",
  ];
}

function checkEndpoints({ given, state, probes }: Survey): readonly CheckResult[] {
  const results = given.flatMap(({ endpoint, view, error, clusterId = state.clusterId }) => {
    if (formerLearners(state).some(({ id }) => id === view?.id)) return [];
    if (view !== undefined && (clusterId !== state.clusterId || !probes.has(view.id))) {
      const message = `${endpoint} is member ${formatId(view.id)}, which does not belong to this cluster. Clients that use both see different data.`;
      return [result("endpoints", "critical", message)];
    }
    const isReported = state.members.some(({ probe, clientUrls }) => probe.error && clientUrls.includes(endpoint));
    return error === undefined || isReported
      ? []
      : [result("endpoints", "warning", `${endpoint} does not respond: ${error}.`)];
  });
  if (given.some(({ members }) => members !== undefined) || state.members.every(({ name }) => name !== ""))
    return results;
  const why = "With authentication on, it needs a client certificate, or --user and a quorum";
  const roles = given.some(({ report }) => report !== undefined)
    ? ""
    : " A learner that is not among the endpoints is counted as a voter.";
  const message = `No member list was given, so members are shown by ID. ${why}.${roles}`;
  return [...results, result("endpoints", "unknown", message)];
}

function checkSize(context: RemedyContext): readonly CheckResult[] {
  const { state } = context;
  const automatic = viewsIn(state).flatMap(({ autoMembership }) => autoMembership ?? []);
  if (automatic.length === 0) return [];
  const size = Math.max(...automatic.map(({ clusterSize }) => clusterSize));
  const voters = state.members.filter(({ isLearner }) => !isLearner).length;
  const waiting = automatic.find(({ waitingFor }) => waitingFor)?.waitingFor;
  const sizes = state.members.flatMap((member) => {
    const own = member.probe.view?.autoMembership?.clusterSize;
    return own === undefined ? [] : [`${nameOf(member)} has ${own}`];
  });
  const isAgreed = automatic.every(({ clusterSize }) => clusterSize === size);
  const message =
    `Membership is automatic: ${voters} voting ${voters === 1 ? "member" : "members"} of the configured ${size}.` +
    (isAgreed ? "" : ` The members' sizes differ, and the largest counts: ${sizes.join(", ")}.`);
  return [
    result(
      "size",
      voters === size && isAgreed ? "ok" : "warning",
      waiting ? `${message} The next step waits: ${waiting}` : message,
      ...(voters < size ? admissionSteps(context) : []),
      ...(automatic.some(isAtLearnerLimit) ? learnerRemovalSteps(context) : []),
    ),
  ];
}

/** The leader's reason to wait names no member, so these steps name the learners that do not respond. */
function learnerRemovalSteps(context: RemedyContext): readonly Step[] {
  return context.state.members
    .filter((member) => member.isLearner && !isUp(context.state, member))
    .map((learner) => ({
      text: `The learner ${nameOf(learner)} does not respond. Only if it is gone for good, remove it:`,
      commands: [etcdctl(context, `member remove ${formatId(learner.id)}`)],
    }));
}
