/** The steps of a remedy, and the shell commands that several remedies share. */

import type { ClusterState, ReportedMember } from "./cluster-state.js";
import { shellWord } from "./shell.js";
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
  /** Whether a member is known to have the route of `etcdctl recover`, although its view may not show its release. */
  readonly hasRecoveryRoute?: (member: ReportedMember) => boolean;
}

export interface CommandLine {
  readonly flags: readonly string[];
  readonly dataDir: string;
  /** Without the flag, a variable may still set it. */
  readonly walDir?: string | undefined;
}

/** Stands for a member's client URL where that is not known, as when only peer ports have responded. */
export const memberUrl: string = variable("MEMBER_URL").slice(1, -1);

/** Commands that show whether members respond. They work without a quorum, which signing in does not. */
export function checks(context: RemedyContext, members: readonly ReportedMember[]): readonly string[] {
  const program = context.tools?.curl ?? "curl";
  const urls = members.flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  if (urls.length === 0) return [`${program} --max-time 5 "${memberUrl}/version"`];
  if (context.isAuthEnabled) return urls.flatMap((url) => curl(program, [url]));
  return [`${etcdctlAt(context, shellWord(urls.join(",")))} endpoint status --write-out=table`];
}

export function curl(program: string, [url]: readonly string[]): readonly string[] {
  return url === undefined ? [] : [`${program} --max-time 5 --url ${shellWord(`${url}/version`)}`];
}

/** A command for the voters that respond, other than `except`. */
export function etcdctl(context: RemedyContext, command: string, except?: ReportedMember): string {
  const voters = context.state.members.filter((member) => member !== except && !member.isLearner);
  return etcdctlFor(context, voters, command);
}

/** A command for those of `members` that respond. */
export function etcdctlFor(context: RemedyContext, members: readonly ReportedMember[], command: string): string {
  const urls = members
    .filter(({ probe }) => probe.kind === "responded")
    .flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  const endpoints = urls.length === 0 ? variable("ENDPOINTS") : shellWord(urls.join(","));
  return `${etcdctlAt(context, endpoints)} ${command}`;
}

export function etcdctlAt({ tools, isAuthEnabled }: RemedyContext, endpoints: string): string {
  return tools?.etcdctl(endpoints) ?? `etcdctl --endpoints=${endpoints}${isAuthEnabled ? " --user=root" : ""}`;
}

/** For what is not known here. The shell refuses to run the command while the variable is not set. */
export function variable(name: string): string {
  return `"\${${name}:?}"`;
}
