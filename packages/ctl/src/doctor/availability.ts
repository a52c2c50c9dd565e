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
  isCertificateRefused,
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
} from "@etcd-ts/api";
import { askMembers, checkTls, closedConnectionsCause, closedConnectionsSteps, noMember } from "./no-member.js";
import { type CheckResult, result } from "./result.js";
import { checkAllDamaged } from "./salvage.js";
import { isSameAddress, type Survey } from "./survey.js";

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

const checkOtherSide =
  "Run doctor with that endpoint alone, to see its cluster. If that is another cluster that you mean to keep, take the endpoint out of your clients' settings. Otherwise the cluster has split, as when a lost majority returns after a recovery, so take the next step.";

export function checkAvailability(survey: Survey, shared: RemedyContext): readonly CheckResult[] {
  const { state } = survey;
  if (viewsIn(state).length === 0) return [noMember(survey)];
  // Through a proxy, too little is known for a remedy, and no command reaches a chosen member.
  const allDamaged = state.isProxied ? undefined : checkAllDamaged(survey, shared);
  const words = {
    ...diagnosisWords,
    ...(allDamaged === undefined ? {} : { foundNoLeader: "No member leads, so writes fail." }),
  };
  const context = { ...shared, words };
  const findings = findingsIn(state).filter(({ kind }) => kind !== "resource" && kind !== "settingsDiffer");
  const results = findings.map((finding, index) => {
    const error = errorOf(finding);
    // The other remedies need a member with intact data.
    const remedy = allDamaged === undefined && hasRemedy(findings, index) ? remedyFor(finding, context) : [];
    const isOfTls = isCertificateRefused({ error });
    const instead = state.isProxied ? askMembers : isOfTls ? checkTls : undefined;
    const steps = instead !== undefined && remedy.length > 0 ? [{ text: instead, commands: [] }] : remedy;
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

function checkEndpoints({ given, state }: Survey): readonly CheckResult[] {
  const results = given.flatMap((probe) => {
    const { endpoint, error, behindProxy = [probe] } = probe;
    const stranger = behindProxy.find(
      ({ view, clusterId = state.clusterId }) =>
        view !== undefined && (clusterId !== state.clusterId || !state.members.some(({ id }) => id === view.id)),
    )?.view;
    if (stranger !== undefined) {
      if (formerLearners(state).some(({ id }) => id === stranger.id)) return [];
      const steps = [checkOtherSide, diagnosisWords.steps.chooseCluster].map((text) => ({ text, commands: [] }));
      const message = `${endpoint} ${probe.isProxy ? "leads to" : "is"} member ${formatId(stranger.id)}, which does not belong to this cluster. Clients that use both see different data.`;
      return [result("endpoints", "critical", message, ...steps)];
    }
    if (probe.closesConnections) {
      const message = `${endpoint} closes new connections at once. ${closedConnectionsCause}`;
      return [result("endpoints", "warning", message, ...closedConnectionsSteps)];
    }
    if (probe.isProxy && probe.wantsCredentials) {
      return [result("endpoints", "unknown", `${endpoint} is a gRPC proxy. To see where it leads, add --user.`)];
    }
    const isReported = state.members.some(
      ({ probe, clientUrls }) => probe.error && clientUrls.some((url) => isSameAddress(url, endpoint)),
    );
    return error === undefined || isReported
      ? []
      : [result("endpoints", "warning", `${endpoint} does not respond: ${error}.`)];
  });
  if (state.isProxied) {
    const hasMetrics = given.some(({ behindProxy = [] }) => behindProxy.some(({ metrics }) => metrics));
    const gap = hasMetrics
      ? "learners are counted as voters"
      : "those that are down are missing, since it gives no metrics";
    const message = `A gRPC proxy hides the member list, so members are shown by ID, and ${gap}. For a full check, give a member's own client URL too.`;
    return [...results, result("endpoints", "unknown", message)];
  }
  if (given.some(({ members }) => members !== undefined) || state.members.every(({ name }) => name !== ""))
    return results;
  const why = given.some(({ deniesRecovery }) => deniesRecovery)
    ? "Without a quorum, --user=root or the certificate of a user with the root role gives the names"
    : "With authentication on, it needs a client certificate, or --user and a quorum";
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
      ...(automatic.some(({ waitingCode }) => waitingCode === "learner-limit") ? learnerRemovalSteps(context) : []),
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
