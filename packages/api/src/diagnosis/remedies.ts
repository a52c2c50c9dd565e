/** What to do about a finding, as steps with the commands to run. */

import { obstacleStep } from "./backups.js";
import { type ClusterState, nameOf, type RepairState, type ReportedMember, type Rival } from "./cluster-state.js";
import { damageAdvice, damageStateOf } from "./damage-advice.js";
import { type Finding, quorumOf } from "./findings.js";
import { formatId } from "./format.js";
import { lacksJoin, leaderCandidate, leaderWithoutJoin } from "./identity.js";
import { shellWord } from "./shell.js";
import { bestSurvivor, hasAutoMembership, isUp } from "./topology.js";
import { isWaiting } from "./waiting.js";
import type { DiagnosisWords } from "./words.js";

export interface Step {
  readonly text: string;
  readonly commands: readonly string[];
}

export interface RemedyContext {
  readonly state: ClusterState;
  readonly words: DiagnosisWords;
  readonly revision: number;
  readonly isAuthEnabled: boolean;
  /** The beginnings of commands, with the reader's certificates and user. `endpoints` is a word of the shell. */
  readonly tools?: { etcdctl(endpoints: string): string; readonly curl: string };
  /** How a member was started, if that is known. */
  readonly commandLineOf?: (member: ReportedMember) => CommandLine | undefined;
}

export interface CommandLine {
  readonly flags: readonly string[];
  readonly dataDir: string;
}

/** Its value is the member's commit index. Unlike the status, it can be read without signing in. */
const commitIndexMetric = "etcd_server_proposals_committed_total";

/** Members cannot be replaced without a quorum, or while it is open which cluster stays, so only those steps are offered then. */
export function hasRemedy(findings: readonly Finding[], index: number): boolean {
  if (findings.some(({ kind }) => kind === "noQuorum" || kind === "noLeader" || kind === "twoClusters"))
    return index === 0;
  const finding = findings[index];
  // The steps for the dispute include its alarm.
  if (finding?.kind === "corrupt" && finding.memberId === "0") return !findings.some(({ kind }) => kind === "disputed");
  return findings[index]?.kind !== "noSpace" || findings[index - 1]?.kind !== "noSpace";
}

/** Stands for a member's client URL where that is not known, as when only peer ports have responded. */
const memberUrl = variable("MEMBER_URL").slice(1, -1);

export function remedyFor(finding: Finding, context: RemedyContext): readonly Step[] {
  return stepsFor(finding, context).map(({ text, commands }) => {
    const needsUrl = commands.some((command) => command.includes(memberUrl));
    return { text: needsUrl ? withSentence(text, context.words.setMemberUrl) : text, commands };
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
    case "copyHeld": {
      const update = `member update ${formatId(finding.member.id)} --peer-urls=${variable("PEER_URLS")}`;
      return [
        { text: steps.emptyCopy, commands: [] },
        { text: steps.updateUrls, commands: [etcdctl(context, update, finding.member)] },
      ];
    }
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
    case "nearQuota":
      return reclaimSteps(context);
    case "disputed":
      return disputeSteps(context);
    case "corrupt": {
      const member = state.members.find(({ id }) => id === finding.memberId);
      const voter = onlyVoterOf(state);
      if (voter !== undefined && (voter === member || state.members.length === 1))
        return [...leftoverAlarmSteps(context, voter), ...damageSteps(context, voter, undefined)];
      return [
        { text: steps.compareHashes, commands: [run("endpoint hashkv --write-out=table")] },
        ...replacementSteps(context, steps.replaceCorrupt, member),
        { text: steps.disarm, commands: [etcdctl(context, "alarm disarm", member)] },
      ];
    }
    case "quarantined":
      return damageSteps(context, finding.member, finding.member.probe.view?.repair);
    case "unreachable":
      return [
        { text: steps.restart, commands: checks(context, [finding.member]) },
        ...replacementSteps(context, steps.replace, finding.member, replaceCommand),
      ];
    case "waiting":
      return waitingSteps(context, finding.member);
    case "unresponsive":
      return [{ text: steps.checkProcess, commands: checks(context, [finding.member]) }];
    case "unstarted":
      if (hasAutoMembership(state)) return [];
      return [{ text: steps.startOrRemove, commands: [run(`member remove ${formatId(finding.member.id)}`)] }];
    case "backupNotRestored":
      return [obstacleStep(finding.obstacle, words)];
    case "disconnected": {
      const commands = curl("curl", finding.peer.peerUrls);
      const unknownUrl = `curl --max-time 5 --url ${variable("PEER_URL")}/version`;
      return [
        { text: words.checkLink(nameOf(finding.member)), commands: commands.length > 0 ? commands : [unknownUrl] },
      ];
    }
    default:
      return [];
  }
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

function quorumSteps(context: RemedyContext, needed: number): readonly Step[] {
  const { state, words } = context;
  const down = state.members.filter((member) => !member.isLearner && !isUp(state, member));
  const restart = { text: restartAdvice(words, down, needed), commands: checks(context, down) };
  const survivor = bestSurvivor(state);
  if (survivor === undefined) return [restart, ...replicaSteps(context)];
  const name = survivor.name === "" ? variable("NAME") : shellWord(survivor.name);
  const known = context.commandLineOf?.(survivor);
  const directory = known === undefined ? variable("DATA_DIR") : shellWord(known.dataDir);
  const copy =
    known === undefined ? `"\${DATA_DIR%/}.backup"` : shellWord(`${known.dataDir.replace(/\/+$/, "")}.backup`);
  const flags = known?.flags.map(shellWord).join(" ") ?? `--name=${name} --data-dir=${directory}`;
  const commands = [`cp -a ${directory} ${copy}`, `etcd --force-new-cluster ${flags}`];
  const text = words.forceNewCluster(nameOf(survivor), { isAutomatic: hasAutoMembership(state) });
  return [restart, ...comparisonSteps(context, survivor), { text, commands }];
}

/** No voter responds, but a replica may have nearly all of the data. */
function replicaSteps(context: RemedyContext): readonly Step[] {
  const applied = ({ probe }: ReportedMember): number => probe.view?.appliedIndex ?? 0;
  const [replica] = context.state.members
    .filter(({ probe: { view } }) => view?.replica !== undefined && !view.isQuarantined)
    .sort((a, b) => applied(b) - applied(a));
  if (replica === undefined) return [];
  if (context.isAuthEnabled) {
    const known = context.commandLineOf?.(replica);
    const salvage = `etcdutl salvage replica.db --data-dir=${known ? shellWord(known.dataDir) : variable("DATA_DIR")}`;
    return [{ text: context.words.salvageReplica(nameOf(replica)), commands: [salvage] }];
  }
  const [url] = replica.clientUrls;
  const save = `${etcdctlAt(context, url === undefined ? variable("ENDPOINTS") : shellWord(url))} snapshot save replica.db`;
  return [{ text: context.words.recoverFromReplica(nameOf(replica)), commands: [save] }];
}

/** Only members that may still have their data can bring the quorum back. */
function restartAdvice(words: DiagnosisWords, down: readonly ReportedMember[], needed: number): string {
  const waiting = down.filter(isWaiting).map(nameOf);
  const others = down.filter((member) => !isWaiting(member)).map(nameOf);
  const restart = words.restoreQuorum(needed, others.join(", "));
  if (waiting.length === 0) return restart;
  return `${words.restartIsUseless(waiting.join(", "))} ${others.length >= needed ? restart : words.quorumNeedsData}`;
}

/** A running voter that gave no view, such as a Go member, may have committed more than the survivor. */
function comparisonSteps({ state, words, tools }: RemedyContext, survivor: ReportedMember): readonly Step[] {
  const unknown = state.members.filter(
    (member) => !member.isLearner && member.probe.view === undefined && isUp(state, member),
  );
  if (unknown.length === 0) return [];
  const commands = [survivor, ...unknown].map(({ clientUrls: [url] }) => {
    const metrics = url === undefined ? `"${memberUrl}/metrics"` : shellWord(`${url}/metrics`);
    return `${tools?.curl ?? "curl"} --silent --show-error --max-time 5 --url ${metrics} | grep '^${commitIndexMetric}'`;
  });
  const text = words.compareCommits(unknown.map(nameOf).join(", "), nameOf(survivor));
  return [{ text, commands: [...new Set(commands)] }];
}

/** Replacing the wrong members one at a time would let each copy from the next. */
function disputeSteps(context: RemedyContext): readonly Step[] {
  const { state, words } = context;
  const { steps } = words;
  const missing = state.members.filter((member) => !isUp(state, member));
  const moveAside = `mv ${variable("DATA_DIR")}/member/lmdb-* "$(mktemp -d ${variable("DATA_DIR")}/wrong.XXXXXX)"`;
  return [
    ...(missing.length === 0 ? [] : [{ text: steps.startMissingVoters, commands: checks(context, missing) }]),
    { text: steps.chooseVersion, commands: [etcdctl(context, "endpoint hashkv --write-out=table")] },
    { text: steps.discardVersion, commands: [moveAside] },
    { text: steps.disarm, commands: [etcdctl(context, "alarm disarm")] },
  ];
}

function reclaimSteps(context: RemedyContext): readonly Step[] {
  const revision = context.revision > 0 ? String(context.revision) : variable("REVISION");
  const commands = [`compaction --physical ${revision}`, "defrag"].map((command) =>
    etcdctl(context, `--command-timeout=10m ${command}`),
  );
  return [{ text: context.words.steps.reclaim, commands }];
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
  return [{ text, commands: [etcdctl(context, `move-leader ${formatId(next.id)}`)] }];
}

function replacementSteps(
  context: RemedyContext,
  text: string,
  member: ReportedMember | undefined,
  commandsFor: typeof removeAndAdd = removeAndAdd,
): readonly Step[] {
  const { state, words } = context;
  // A learner that does not respond may be a replica, which does not take --join.
  const mayBeReplica = member?.isLearner === true && member.probe.view === undefined;
  const isAutomatic = hasAutoMembership(state) && !mayBeReplica && (member === undefined || !lacksJoin(member));
  const commands = member === undefined ? [] : commandsFor(context, member);
  const usual = isAutomatic
    ? [{ text: words.steps.replaceAutomatically, commands: [] }, ...admissionSteps(context)]
    : [{ text, commands }];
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

/** Commands that show whether members respond. They work without a quorum, which signing in does not. */
function checks(context: RemedyContext, members: readonly ReportedMember[]): readonly string[] {
  const program = context.tools?.curl ?? "curl";
  const urls = members.flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  if (urls.length === 0) return [`${program} --max-time 5 "${memberUrl}/version"`];
  if (context.isAuthEnabled) return urls.flatMap((url) => curl(program, [url]));
  return [`${etcdctlAt(context, shellWord(urls.join(",")))} endpoint status --write-out=table`];
}

function curl(program: string, [url]: readonly string[]): readonly string[] {
  return url === undefined ? [] : [`${program} --max-time 5 --url ${shellWord(`${url}/version`)}`];
}

/** A command for the voters that respond, other than `except`. */
export function etcdctl(context: RemedyContext, command: string, except?: ReportedMember): string {
  const urls = context.state.members
    .filter((member) => member !== except && member.probe.kind === "responded" && !member.isLearner)
    .flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  const endpoints = urls.length === 0 ? variable("ENDPOINTS") : shellWord(urls.join(","));
  return `${etcdctlAt(context, endpoints)} ${command}`;
}

function etcdctlAt({ tools, isAuthEnabled }: RemedyContext, endpoints: string): string {
  return tools?.etcdctl(endpoints) ?? `etcdctl --endpoints=${endpoints}${isAuthEnabled ? " --user=root" : ""}`;
}

/** For what is not known here. The shell refuses to run the command while the variable is not set. */
function variable(name: string): string {
  return `"\${${name}:?}"`;
}
