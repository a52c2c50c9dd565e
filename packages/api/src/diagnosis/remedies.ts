/** What to do about a finding, as steps with the commands to run. */

import { type BackupFinding, obstacleStep } from "./backups.js";
import { type ClusterState, nameOf, type RepairState, type ReportedMember, type Rival } from "./cluster-state.js";
import { damageAdvice, damageStateOf } from "./damage-advice.js";
import { type Finding, quorumOf } from "./findings.js";
import { formatId } from "./format.js";
import { lacksJoin, leaderCandidate, leaderWithoutJoin } from "./identity.js";
import { moveLeaderSteps, progressSteps } from "./progress-steps.js";
import { quorumSteps } from "./recovery.js";
import { resourceSteps } from "./resources.js";
import { shellWord } from "./shell.js";
import { checks, curl, etcdctl, etcdctlFor, type RemedyContext, type Step, variable } from "./steps.js";
import { hasAutoMembership, isUp } from "./topology.js";
import type { DiagnosisWords } from "./words.js";

/** Members cannot be replaced without a quorum, or while it is open which cluster stays, so only those steps are offered then. */
export function hasRemedy(findings: readonly Finding[], index: number): boolean {
  if (findings.some(({ kind }) => kind === "noQuorum" || kind === "noLeader" || kind === "twoClusters"))
    return index === 0;
  const finding = findings[index];
  // The steps for the dispute include its alarm.
  if (finding?.kind === "corrupt" && finding.memberId === "0") return !findings.some(({ kind }) => kind === "disputed");
  return findings[index]?.kind !== "noSpace" || findings[index - 1]?.kind !== "noSpace";
}

export function remedyFor(finding: Finding, context: RemedyContext): readonly Step[] {
  return stepsFor(finding, context).map(({ text, commands }) => {
    const unexplained = Object.entries(context.words.setVariable).filter(
      ([name]) => commands.some((command) => command.includes(`\${${name}:?}`)) && !text.includes(name),
    );
    return { text: unexplained.reduce((sum, [, sentence]) => withSentence(sum, sentence), text), commands };
  });
}

/** A last sentence that ends with a colon leads to the commands, and so stays last. */
function withSentence(text: string, sentence: string): string {
  const [lead = ""] = /[^.。]*[:：]$/.exec(text) ?? [];
  return [text.slice(0, text.length - lead.length), sentence, lead.trimStart()].join(" ").trim();
}

function stepsFor(finding: Finding, context: RemedyContext): readonly Step[] {
  const { state, words } = context;
  const { steps } = words;
  const run = (command: string): string => etcdctl(context, command);
  switch (finding.kind) {
    case "twoClusters":
      return rivalSteps(words, finding.rival).map((text) => ({ text, commands: [] }));
    case "copyHeld":
      return [{ text: steps.emptyCopy, commands: [] }, moveStep(context, finding.member)];
    case "joinMismatch":
      return [{ text: finding.setting === "join-token" ? steps.alignToken : steps.alignName, commands: [] }];
    case "noQuorum":
      return quorumSteps(context, quorumOf(finding.voters) - finding.up);
    case "noLeader":
    case "isolated": {
      const voter = onlyVoterOf(state);
      if (voter?.probe.view?.isQuarantined === true) return damageSteps(context, voter, voter.probe.view.repair);
      return [{ text: steps.checkPeers, commands: checks(context, state.members) }];
    }
    case "noSpace":
      return [...reclaimSteps(context), { text: steps.disarm, commands: [run("alarm disarm")] }];
    case "resource":
      return resourceSteps(finding, context, reclaimSteps);
    case "settingsDiffer":
      return [{ text: words.resourceTexts.alignSetting, commands: [] }];
    case "disputed":
      return disputeSteps(context);
    case "corrupt":
      return corruptSteps(context, finding.memberId);
    case "quarantined":
      return damageSteps(context, finding.member, finding.member.probe.view?.repair);
    case "unreachable":
      return [
        { text: steps.restart, commands: checks(context, [finding.member]) },
        ...learnerMoveSteps(context, [finding.member]),
        // Silence does not show that its data is lost.
        { text: steps.replace, commands: [] },
      ];
    case "notMember": {
      const text = forRole(words, steps.addFormerLearner, finding.member);
      return [{ text, commands: removeAndAdd(context, finding.member).slice(1) }];
    }
    case "demoted":
      return [promotionStep(context, finding.member)];
    case "waiting":
      return waitingSteps(context, finding.member);
    case "unresponsive":
      return [
        { text: steps.checkProcess, commands: checks(context, [finding.member]) },
        ...learnerMoveSteps(context, [finding.member]),
      ];
    case "unstarted":
      if (hasAutoMembership(state)) return [];
      return [
        {
          text: forRole(words, steps.startOrRemove, finding.member),
          commands: [run(`member remove ${formatId(finding.member.id)}`)],
        },
      ];
    case "backupLagging":
    case "backupFailing":
    case "backupMissing":
    case "backupNotRestored":
      return backupSteps(context, finding);
    case "disconnected":
      return linkSteps(context, finding);
    default:
      return progressSteps(finding, context);
  }
}

/** The members that report the demotion have the route of `etcdctl recover`. */
function promotionStep(context: RemedyContext, { id }: ReportedMember): Step {
  const members = context.state.members.filter(({ probe }) => probe.view?.demotedIds?.includes(id));
  return { text: context.words.steps.finishRecovery, commands: [etcdctlFor(context, members, "recover --apply")] };
}

function backupSteps(context: RemedyContext, finding: Extract<BackupFinding, { member: unknown }>): readonly Step[] {
  const { steps } = context.words;
  if (finding.kind === "backupNotRestored") return [obstacleStep(finding.obstacle, context.words)];
  if (finding.kind === "backupMissing") {
    const without = context.state.members.filter(({ probe }) => probe.view?.backup?.kind !== "continuous");
    const moves = moveLeaderSteps(context, without).map((step) => ({ ...step, text: steps.moveLeaderToBackup }));
    return [...moves, { text: steps.addBackupFlag, commands: [] }];
  }
  const { errorCode, isFailing, failures = 0 } = finding.member.probe.view?.backup ?? {};
  // An error of the store has a code. The refusal to write beside another cluster's backups has none.
  if (errorCode !== undefined) return [{ text: steps.repairStore, commands: [] }];
  const begin = etcdctl(context, `backup ${variable("BACKUP_URL")} --new-history`);
  return [
    { text: steps.readBackupLog, commands: [] },
    ...(isFailing || failures > 0 ? [{ text: steps.beginHistory, commands: [begin] }] : []),
  ];
}

function corruptSteps(context: RemedyContext, memberId: string): readonly Step[] {
  const { state, words } = context;
  const member = state.members.find(({ id }) => id === memberId);
  const voter = onlyVoterOf(state);
  if (voter !== undefined && (voter === member || state.members.length === 1))
    return [...leftoverAlarmSteps(context, voter), ...damageSteps(context, voter, undefined)];
  return [
    { text: words.steps.compareHashes, commands: [etcdctl(context, "endpoint hashkv --write-out=table")] },
    ...replacementSteps(context, words.steps.replaceCorrupt, member),
    { text: words.steps.disarm, commands: [etcdctl(context, "alarm disarm", member)] },
  ];
}

function linkSteps(
  context: RemedyContext,
  { member, peer }: Extract<Finding, { kind: "disconnected" }>,
): readonly Step[] {
  const [command = `curl --max-time 5 --url ${variable("PEER_URL")}/version`] = curl("curl", peer.peerUrls);
  return [
    { text: context.words.checkLink(nameOf(member)), commands: [command] },
    ...(member.isLearner || peer.isLearner
      ? learnerMoveSteps(context, [member, peer])
      : moveLeaderSteps(context, [member, peer])),
  ];
}

function moveStep(context: RemedyContext, member: ReportedMember): Step {
  const update = `member update ${formatId(member.id)} --peer-urls=${variable("PEER_URLS")}`;
  return { text: context.words.updateUrls(nameOf(member)), commands: [etcdctl(context, update, member)] };
}

/** A replica does not take `--join`, so nothing reports its move or updates its URL. */
function learnerMoveSteps(context: RemedyContext, members: readonly ReportedMember[]): readonly Step[] {
  return members.filter(({ isLearner }) => isLearner).map((learner) => moveStep(context, learner));
}

function onlyVoterOf({ members }: ClusterState): ReportedMember | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  return voters.length === 1 ? voters[0] : undefined;
}

/** The alarm is replicated, so it outlasts a repair. A member that reports the state of a repair is still damaged. */
export function leftoverAlarmSteps(context: RemedyContext, voter: ReportedMember): readonly Step[] {
  if (voter.probe.view?.repair !== undefined) return [];
  return [{ text: context.words.steps.disarmRepaired, commands: [etcdctl(context, "alarm disarm")] }];
}

function damageSteps(context: RemedyContext, member: ReportedMember, repair: RepairState | undefined): readonly Step[] {
  const { state, words } = context;
  const hasLearner = state.members.some(({ isLearner }) => isLearner);
  const { steps } = damageAdvice[damageStateOf({ repair, isOnlyVoter: member === onlyVoterOf(state), hasLearner })];
  return steps.flatMap((step) =>
    step === "replace"
      ? replacementSteps(context, words.steps.replaceQuarantined, member)
      : { text: words.steps[step], commands: [] },
  );
}

function rivalSteps(words: DiagnosisWords, { kind, isHeld, memberId }: Rival): readonly string[] {
  const { compareCopy, chooseCluster, leaveNeighbour } = words.steps;
  if (kind === "held") return [compareCopy];
  if (isHeld === true) return [words.emptyFormerMember(formatId(memberId))];
  return kind === "other-cluster" ? [leaveNeighbour, chooseCluster] : [chooseCluster];
}

/** Replacing the wrong members one at a time would let each copy from the next. */
function disputeSteps(context: RemedyContext): readonly Step[] {
  const { state, words } = context;
  const { steps } = words;
  const missing = state.members.filter((member) => !isUp(state, member));
  // A replica may be the only member that still has the right version.
  const compared = votersAndReplicas(state);
  const moveAside = `mv ${variable("DATA_DIR")}/member/lmdb-* "$(mktemp -d ${variable("DATA_DIR")}/wrong.XXXXXX)"`;
  return [
    ...(missing.length === 0 ? [] : [{ text: steps.startMissingVoters, commands: checks(context, missing) }]),
    { text: steps.chooseVersion, commands: [etcdctlFor(context, compared, "endpoint hashkv --write-out=table")] },
    { text: steps.compareKeptVersion, commands: [] },
    { text: steps.keepVoters, commands: [] },
    { text: steps.discardVersion, commands: [moveAside] },
    { text: steps.disarmAfterCopy, commands: [etcdctl(context, "alarm disarm")] },
  ];
}

function reclaimSteps(context: RemedyContext): readonly Step[] {
  const revision = context.revision > 0 ? String(context.revision) : variable("REVISION");
  const commands = [
    etcdctl(context, `--command-timeout=10m compaction --physical --at-least ${revision}`),
    etcdctlFor(context, votersAndReplicas(context.state), "--command-timeout=10m defrag"),
  ];
  const { makeRoom, reclaim } = context.words.steps;
  return [
    { text: makeRoom, commands: [] },
    { text: reclaim, commands },
  ];
}

/** Other learners refuse most calls. */
function votersAndReplicas({ members }: ClusterState): readonly ReportedMember[] {
  return members.filter(({ isLearner, probe }) => !isLearner || probe.view?.replica !== undefined);
}

function waitingSteps(context: RemedyContext, member: ReportedMember): readonly Step[] {
  const { state, words } = context;
  const isStuck = leaderWithoutJoin(state) !== undefined && leaderCandidate(state) === undefined;
  const last = isStuck
    ? { text: words.steps.replaceByHand, commands: replaceCommand(context, member) }
    : { text: words.steps.rejoins, commands: [] };
  return [...admissionSteps(context), last];
}

/** What has to be done before `--join` adds members; nothing when the leader has it. */
export function admissionSteps(context: RemedyContext): readonly Step[] {
  const { state, words } = context;
  const [leader, next] = [leaderWithoutJoin(state), leaderCandidate(state)];
  if (leader === undefined) return [];
  if (next === undefined) return [{ text: words.noLeaderWithJoin(nameOf(leader)), commands: [] }];
  const text = words.moveLeaderToJoin(nameOf(leader), nameOf(next));
  return [{ text, commands: [etcdctlFor(context, [leader], `move-leader ${formatId(next.id)}`)] }];
}

function replacementSteps(context: RemedyContext, text: string, member: ReportedMember | undefined): readonly Step[] {
  const { state, words } = context;
  // A learner that gives no view may be a replica, which does not take --join.
  const mayBeReplica = member?.isLearner === true && member.probe.view === undefined;
  const isAutomatic = hasAutoMembership(state) && !mayBeReplica && (member === undefined || !lacksJoin(member));
  const commands = member === undefined ? [] : removeAndAdd(context, member);
  const usual = isAutomatic
    ? [{ text: words.steps.replaceAutomatically, commands: [] }, ...admissionSteps(context)]
    : [{ text: forRole(words, text, member), commands }];
  if (member === undefined || !isVoteNeeded(state, member)) return usual;
  const missing = state.members.filter((other) => !other.isLearner && !isUp(state, other));
  if (missing.length > 0) {
    const keep = words.keepVote(nameOf(member), missing.map(nameOf).join(", "));
    return [{ text: keep, commands: checks(context, missing) }, ...usual];
  }
  return [
    { text: words.steps.removeRunning, commands: commands.slice(0, 1) },
    ...(isAutomatic ? usual : [{ text: words.steps.addAgain, commands: commands.slice(1) }]),
  ];
}

/** The member list does not say which learners are replicas, so the settings that etcdctl prints lack the flag. */
function forRole({ steps }: DiagnosisWords, text: string, member: ReportedMember | undefined): string {
  if (member?.isLearner !== true) return text;
  return withSentence(
    text,
    member.probe.view?.replica === undefined ? steps.mayNeedReplicaFlag : steps.needsReplicaFlag,
  );
}

/** Whether the other voters lose their quorum when `member` stops. A damaged member still votes. */
function isVoteNeeded(state: ClusterState, member: ReportedMember): boolean {
  const voters = state.members.filter(({ isLearner }) => !isLearner);
  const up = voters.filter((voter) => isUp(state, voter));
  return voters.length > 1 && up.includes(member) && up.length === quorumOf(voters.length);
}

/** For a member that is down. The command itself checks that, and adds the new member as a learner first. */
function replaceCommand(context: RemedyContext, member: ReportedMember): readonly string[] {
  return [etcdctl(context, `member replace ${formatId(member.id)}`, member)];
}

/** For a damaged member, which may have to be removed while it still runs. */
function removeAndAdd(context: RemedyContext, member: ReportedMember): readonly string[] {
  const name = member.name === "" ? variable("NAME") : shellWord(member.name);
  const urls = member.peerUrls.length === 0 ? variable("PEER_URLS") : shellWord(member.peerUrls.join(","));
  const commands = [
    `member remove ${formatId(member.id)}`,
    `member add --peer-urls=${urls} ${member.isLearner ? "--learner " : ""}${name.startsWith("-") ? "-- " : ""}${name}`,
  ];
  return commands.map((command) => etcdctl(context, command, member));
}
