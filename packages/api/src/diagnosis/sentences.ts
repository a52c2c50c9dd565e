/** A finding as a sentence. */

import { groupsText, obstacleSentence } from "./backups.js";
import { type ClusterState, nameAndUrlOf, nameOf, type ReportedMember } from "./cluster-state.js";
import type { Disagreement } from "./disagreements.js";
import { type Finding, quorumOf } from "./findings.js";
import { formatId, formatMoment } from "./format.js";
import type { ProgressFinding } from "./progress.js";
import { resourceSentence } from "./resources.js";
import { settingsSentence } from "./settings.js";
import { lastLeaderOf, nameOfId, refusingVotersOf } from "./topology.js";
import type { DiagnosisWords } from "./words.js";

export function sentence(finding: Finding, state: ClusterState, words: DiagnosisWords): string {
  const name = "member" in finding ? nameOf(finding.member) : "";
  switch (finding.kind) {
    case "noMember":
      return words.foundNoMember;
    case "twoClusters":
      return twoClusters(finding, state, words);
    case "copyHeld":
      return words.foundCopyHeld(name);
    case "joinMismatch": {
      const others = finding.others.map(nameOf).join(", ");
      return (finding.setting === "join-token" ? words.foundOtherToken : words.foundOtherName)(name, others);
    }
    case "noQuorum":
      return noQuorum(finding, state, words);
    case "noLeader":
      return `${words.foundNoLeader} ${lastLeader(state, words)}`;
    case "isolated":
      return words.foundIsolated(nameOfId(state, state.servedBy));
    case "corrupt":
      return words.foundCorrupt(finding.memberId === "0" ? undefined : nameOfId(state, finding.memberId));
    case "disputed":
      return words.foundDisputed(finding.members.map(nameOf).join(", "));
    case "noSpace":
      return words.foundNoSpace(nameOfId(state, finding.memberId));
    case "unreachable":
      return words.foundUnreachable(name);
    case "notMember":
      return words.foundNotMember(nameAndUrlOf(finding.member));
    case "demoted":
      return words.foundDemoted(name);
    case "waiting":
      return words.foundWaiting(name);
    case "quarantined":
      return words.foundQuarantined(name);
    case "unstarted":
      return words.foundUnstarted(name);
    case "unresponsive":
      return words.foundUnresponsive(name, finding.witnesses.map(nameOf).join(", "));
    case "disconnected":
      return words.foundDisconnected(name, nameOf(finding.peer));
    case "resource":
      return resourceSentence(finding, words.resourceTexts);
    case "settingsDiffer":
      return settingsSentence(finding, words.resourceTexts);
    case "behind":
      return words.foundBehind(name, String(finding.entries));
    case "replicaLagging":
      return words.foundReplicaLagging(name, Math.round(finding.seconds));
    case "replicaShort":
      return (finding.resource === "disk" ? words.foundReplicaDisk : words.foundReplicaMemory)(name);
    case "backupLagging":
      return words.foundBackupLagging(name, Math.round(finding.seconds));
    case "backupNotRestored":
      return obstacleSentence(finding.obstacle, name, words);
    case "backupsDiffer":
      return words.foundBackupsDiffer(finding.flag, groupsText(finding.groups));
    case "backupFailing":
      return words.foundBackupFailing(name);
    case "backupMissing":
      return words.foundBackupMissing(name);
    case "slowDisk":
      return words.foundSlowDisk(formatMoment(finding.seconds));
    case "stalled":
      return words.foundStalled(nameOfId(state, state.servedBy), formatMoment(finding.seconds));
    default:
      return watchSentence(finding, words);
  }
}

function watchSentence(finding: ProgressFinding | Disagreement, words: DiagnosisWords): string {
  const namesOf = (members: readonly ReportedMember[]): string => members.map(nameOf).join(", ");
  if (finding.kind === "diverged") return words.foundDiverged(namesOf(finding.members), nameOf(finding.ahead));
  const name = nameOf(finding.member);
  switch (finding.kind) {
    case "noProgress":
      return words.foundNoProgress(name);
    case "slowProgress":
      return words.foundSlowProgress(name);
    case "overdue":
      return words.foundOverdue[finding.work](name, formatMoment(finding.seconds));
    case "overloaded":
      return words.foundOverloaded(name, finding.calls.map((kind) => words.overloadedCalls[kind] ?? kind).join(", "));
    case "slowLog":
      return words.foundSlowLog(name, formatMoment(finding.seconds));
    case "paused":
      return words.foundPaused(name, `${Math.round(finding.share * 100)}%`);
    case "slowLink":
      return words.foundSlowLink(name, namesOf(finding.peers));
    case "largeLost":
      return words.foundLargeLost(name, namesOf(finding.peers));
    case "calledByStrangers":
      return words.foundStrangers(name, finding.callers, finding.requests);
    case "certificateRefused":
      return words.foundCertificateRefused(name, nameOf(finding.peer), finding.fault);
    case "clockApart":
      return (finding.seconds > 0 ? words.foundClockAhead : words.foundClockBehind)(
        name,
        nameOf(finding.peer),
        Math.round(Math.abs(finding.seconds)),
      );
  }
}

function twoClusters(
  finding: Extract<Finding, { kind: "twoClusters" }>,
  state: ClusterState,
  words: DiagnosisWords,
): string {
  const { sign, rival } = finding;
  const name = nameOf(finding.member);
  if (sign === "other-cluster") return words.foundOtherCluster(name, formatId(rival.clusterId));
  if (sign === "held") return words.foundCopyHeld(nameOfId(state, rival.memberId));
  return sign === "duplicate" ? words.foundDuplicate(name) : words.foundSplit(name, nameOfId(state, rival.memberId));
}

function noQuorum({ up, voters }: Finding & { kind: "noQuorum" }, state: ClusterState, words: DiagnosisWords): string {
  const refusing = refusingVotersOf(state).map(nameOf);
  const doubt = refusing.length === 0 ? [] : [words.foundRefusing(refusing.join(", "))];
  if (refusing.length >= quorumOf(voters)) return [...doubt, words.foundRefusingMajority].join(" ");
  return [words.foundNoQuorum(up, voters, quorumOf(voters)), lastLeader(state, words), ...doubt].join(" ");
}

function lastLeader(state: ClusterState, words: DiagnosisWords): string {
  const last = lastLeaderOf(state);
  if (last === undefined) return "";
  return (last.isCertain ? words.lastLeaderWas : words.lastVoteWas)(nameOfId(state, last.id), last.term);
}
