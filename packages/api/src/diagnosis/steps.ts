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
  readonly tools?: {
    etcdctl(endpoints: string): string;
    readonly curl: string;
    /** Whether the variable of this flag of etcdctl may be set in the reader's shell. etcdctl then refuses the flag. */
    isVariable?(flag: string): boolean;
  };
  /** The URL at which the reader is known to reach a member. Behind NAT, that is not the advertised one. */
  readonly urlOf?: (member: ReportedMember) => string | undefined;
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
  const urls = urlsOf(context, members);
  if (urls.length === 0) return [`${program} --max-time 5 "${memberUrl}/version"`];
  if (context.isAuthEnabled) return urls.flatMap((url) => curl(program, [url]));
  return [etcdctlAt(context, shellWord(urls.join(",")), "endpoint status --write-out=table")];
}

export function curl(program: string, [url]: readonly string[]): readonly string[] {
  return url === undefined ? [] : [`${program} --max-time 5 --url ${shellWord(`${url}/version`)}`];
}

/** A command for the voters that respond, other than `except`. */
export function etcdctl(context: RemedyContext, command: string, except?: ReportedMember): string {
  const voters = context.state.members.filter((member) => member !== except && !member.isLearner);
  const reached = voters.filter((voter) => context.urlOf?.(voter) !== undefined);
  return etcdctlFor(context, reached.length > 0 ? reached : voters, command);
}

/** A command for those of `members` that respond. */
export function etcdctlFor(context: RemedyContext, members: readonly ReportedMember[], command: string): string {
  const urls = urlsOf(
    context,
    members.filter(({ probe }) => probe.kind === "responded"),
  );
  const endpoints = urls.length === 0 ? variable("ENDPOINTS") : shellWord(urls.join(","));
  return etcdctlAt(context, endpoints, command);
}

export function urlsOf({ urlOf }: RemedyContext, members: readonly ReportedMember[]): readonly string[] {
  return members.flatMap((member) => urlOf?.(member) ?? member.clientUrls.slice(0, 1));
}

export function etcdctlAt({ tools, isAuthEnabled }: RemedyContext, endpoints: string, command: string): string {
  const program = tools?.etcdctl(endpoints) ?? `etcdctl --endpoints=${endpoints}${isAuthEnabled ? " --user=root" : ""}`;
  // A command has at most one global flag of its own, at its beginning or at its end.
  const [flag = "", name = "", value] =
    /^--(command-timeout)=(\w+) /.exec(command) ?? / --(write-out)=(\w+)$/.exec(command) ?? [];
  if (flag === "" || tools?.isVariable?.(name) !== true) return `${program} ${command}`;
  return `ETCDCTL_${name.toUpperCase().replace("-", "_")}=${value} ${program} ${command.replace(flag, "")}`;
}

/** For what is not known here. The shell refuses to run the command while the variable is not set. */
export function variable(name: string): string {
  return `"\${${name}:?}"`;
}
