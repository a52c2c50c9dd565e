/** What to do about a finding, as steps with the commands to run. */

import { formatId } from "../basics/format.js";
import { shellWord } from "../basics/shell.js";
import type { Words } from "../words.js";
import type { ClusterState, ReportedMember } from "./cluster-state.js";
import { type Finding, quorumOf } from "./findings.js";
import { nameOf } from "./member-list.js";
import { bestSurvivor, isUp } from "./topology.js";

export interface Step {
  readonly text: string;
  readonly commands: readonly string[];
}

export interface RemedyContext {
  readonly state: ClusterState;
  readonly words: Words;
  readonly revision: number;
  readonly isAuthEnabled: boolean;
}

export function remedyFor(finding: Finding, context: RemedyContext): readonly Step[] {
  const { state, words } = context;
  const { steps } = words;
  const run = (command: string): string => etcdctl(context, command);
  switch (finding.kind) {
    case "noQuorum":
      return quorumSteps(context, quorumOf(finding.voters) - finding.up);
    case "noLeader":
    case "isolated":
      return [{ text: steps.checkPeers, commands: checks(context, state.members) }];
    case "noSpace":
      return [...reclaimSteps(context), { text: steps.disarm, commands: [run("alarm disarm")] }];
    case "nearQuota":
      return reclaimSteps(context);
    case "corrupt": {
      if (state.members.length === 1) return [{ text: steps.restoreBackup, commands: [] }];
      const member = state.members.find(({ id }) => id === finding.memberId);
      return [
        { text: steps.compareHashes, commands: [run("endpoint hashkv --write-out=table")] },
        { text: steps.replaceCorrupt, commands: member === undefined ? [] : replacement(context, member) },
        { text: steps.disarm, commands: [etcdctl(context, "alarm disarm", member)] },
      ];
    }
    case "quarantined": {
      const repair = finding.member.probe.view?.repair;
      if (repair === "copying") return [{ text: steps.repairCopying, commands: [] }];
      if (repair === "no-healthy-peer") return [{ text: steps.restoreBackup, commands: [] }];
      const replace = { text: steps.replaceQuarantined, commands: replacement(context, finding.member) };
      return repair === "waiting" ? [{ text: steps.repairWaiting, commands: [] }, replace] : [replace];
    }
    case "unreachable":
      return [
        { text: steps.restart, commands: checks(context, [finding.member]) },
        { text: steps.replace, commands: replacement(context, finding.member) },
      ];
    case "unresponsive":
      return [{ text: steps.checkProcess, commands: checks(context, [finding.member]) }];
    case "unstarted":
      return [{ text: steps.startOrRemove, commands: [run(`member remove ${formatId(finding.member.id)}`)] }];
    case "disconnected":
      return [{ text: words.checkLink(nameOf(finding.member)), commands: curl(finding.peer.peerUrls, "/version") }];
    default:
      return [];
  }
}

function quorumSteps(context: RemedyContext, needed: number): readonly Step[] {
  const { state, words } = context;
  const down = state.members.filter((member) => !member.isLearner && !isUp(state, member));
  const restart = { text: words.restoreQuorum(needed, down.map(nameOf).join(", ")), commands: checks(context, down) };
  const survivor = bestSurvivor(state);
  if (survivor === undefined) return [restart];
  const name = survivor.name === "" ? variable("NAME") : shellWord(survivor.name);
  const directory = variable("DATA_DIR");
  const commands = [
    `cp -a ${directory} "\${DATA_DIR%/}.backup"`,
    `etcd --force-new-cluster --name=${name} --data-dir=${directory}`,
  ];
  return [restart, { text: words.forceNewCluster(nameOf(survivor)), commands }];
}

function reclaimSteps(context: RemedyContext): readonly Step[] {
  const revision = context.revision > 0 ? String(context.revision) : variable("REVISION");
  const commands = [`compaction --physical ${revision}`, "defrag"].map((command) =>
    etcdctl(context, `--command-timeout=10m ${command}`),
  );
  return [{ text: context.words.steps.reclaim, commands }];
}

function replacement(context: RemedyContext, member: ReportedMember): readonly string[] {
  const name = member.name === "" ? variable("NAME") : shellWord(member.name);
  const urls = member.peerUrls.length === 0 ? variable("PEER_URLS") : shellWord(member.peerUrls.join(","));
  const commands = [
    `member remove ${formatId(member.id)}`,
    `member add --peer-urls=${urls} ${member.isLearner ? "--learner " : ""}${name.startsWith("-") ? "-- " : ""}${name}`,
  ];
  return commands.map((command) => etcdctl(context, command, member));
}

/** Commands that show whether members respond. They work without a quorum, which signing in does not. */
function checks({ isAuthEnabled }: RemedyContext, members: readonly ReportedMember[]): readonly string[] {
  const urls = members.flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  if (urls.length === 0) return [`curl --max-time 5 "${variable("MEMBER_URL").slice(1, -1)}/version"`];
  if (isAuthEnabled) return urls.flatMap((url) => curl([url], "/version"));
  return [`etcdctl --endpoints=${shellWord(urls.join(","))} endpoint status --write-out=table`];
}

function curl([url]: readonly string[], path: string): readonly string[] {
  return url === undefined ? [] : [`curl --max-time 5 --url ${shellWord(url + path)}`];
}

/** A command for the voters that respond, other than `except`. */
function etcdctl({ state, isAuthEnabled }: RemedyContext, command: string, except?: ReportedMember): string {
  const urls = state.members
    .filter((member) => member !== except && member.probe.kind === "responded" && !member.isLearner)
    .flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  const endpoints = urls.length === 0 ? variable("ENDPOINTS") : shellWord(urls.join(","));
  return `etcdctl --endpoints=${endpoints}${isAuthEnabled ? " --user=root" : ""} ${command}`;
}

/** For what the console cannot know. The shell refuses to run the command while the variable is not set. */
function variable(name: string): string {
  return `"\${${name}:?}"`;
}
