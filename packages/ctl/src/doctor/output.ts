/** The diagnosis as text and as JSON. */

import {
  type ClusterState,
  formatId,
  isUp,
  isWaiting,
  leaderOf,
  nameOf,
  nameOfId,
  type ReportedMember,
  uptimeOf,
} from "@etcd-ts/api";
import { formatDuration, table } from "@etcd-ts/cli";
import type { CheckResult, Severity } from "./result.js";

export interface Diagnosis {
  readonly status: "healthy" | "warning" | "critical";
  readonly state: ClusterState;
  readonly results: readonly CheckResult[];
}

const verdicts = {
  healthy: "The cluster is healthy.",
  warning: "The cluster works, but needs attention.",
  critical: "The cluster has a critical problem.",
};
const unseenVerdicts = {
  ...verdicts,
  healthy: "No problem was found, but the cluster was not seen to work.",
  warning: "The cluster needs attention, and not all its members were seen to work.",
};

const prefixWidth = "[critical] ".length;
/** Longer lines are hard to read, however wide the terminal is. */
const sentenceColumnsMax = 120;
/** A terminal that is too narrow for the table loses these, in this order. */
const optionalHeads = ["version", "id", "term", "commit index"];
const order: readonly Severity[] = ["ok", "unknown", "critical", "warning"];
/** The problems that these checks find do not stop the voters. The least urgent comes last. */
const lesserChecks = ["replicas", "backup", "compaction", "leader", "learners", "settings", "versions"];

/**
 * `columns` is the width of the terminal. Without one, every result is a line of its own that begins with
 * `[severity] check:`, which scripts may read.
 */
export function diagnosisText({ status, state, results }: Diagnosis, columns?: number): string {
  const width = columns === undefined ? Number.POSITIVE_INFINITY : Math.min(columns, sentenceColumnsMax);
  const sorted = status === "healthy" ? results : order.flatMap((level) => results.filter(has(level)));
  const isBrief = columns !== undefined && status !== "healthy";
  const lines = [
    ...(isBrief ? passedLines(results, width) : []),
    ...sorted.flatMap((each) => (isBrief && isSummarized(each) ? [] : resultLines(each, width))),
    "",
    ...wrap("", verdictOf(status, results), width),
    ...worstLines(
      results.filter(({ severity }) => severity === status),
      width,
    ),
  ];
  return `${memberTable(state, columns)}${lines.map(printable).join("\n")}\n`;
}

function has(level: Severity): (result: CheckResult) => boolean {
  return ({ severity }) => severity === level;
}

function memberTable(state: ClusterState, columns = Number.POSITIVE_INFINITY): string {
  if (state.members.length === 0) return "";
  const rows = state.members.map((member) => {
    const { view } = member.probe;
    const peers = view?.connected.filter((id) => id !== member.id).map((id) => nameOfId(state, id));
    const known = view ? [view.version, view.term, view.committedIndex, peers?.sort().join(", ")] : ["", "", "", ""];
    const seconds = uptimeOf(view, Date.now());
    const uptime = seconds === undefined ? "" : formatDuration(seconds * 1000);
    return [nameOf(member), formatId(member.id), roleOf(state, member), uptime, ...known].map((cell) =>
      printable(`${cell}`),
    );
  });
  const heads = ["member", "id", "state", "uptime", "version", "term", "commit index", "connected to"];
  const fits = (text: string): boolean => text.split("\n").every((line) => line.length <= columns);
  let text = table(heads, rows);
  for (let count = 0; count <= optionalHeads.length && !fits(text); count++) {
    const isShown = (_: string, at: number): boolean => !optionalHeads.slice(0, count).includes(heads[at] ?? "");
    text = plainTable([heads.map((head) => head.toUpperCase()), ...rows].map((row) => row.filter(isShown)));
  }
  return `${text}\n`;
}

function plainTable(rows: readonly (readonly string[])[]): string {
  const widthOf = (at: number): number => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  const lines = rows.map((row) => row.map((cell, at) => cell.padEnd(widthOf(at))).join("  "));
  return lines.map((line) => `${line.trimEnd()}\n`).join("");
}

/** An operator who changes a CA needs the clients of each authority, whatever else is wrong. */
function isSummarized({ check, severity }: CheckResult): boolean {
  return severity === "ok" && check !== "clients";
}

/** The checks that have no other result than `ok`. */
function passedLines(results: readonly CheckResult[], width: number): readonly string[] {
  const names = [...new Set(results.map(({ check }) => check))].filter((name) =>
    results.every((each) => each.check !== name || isSummarized(each)),
  );
  return names.length === 0 ? [] : wrap("[ok]".padEnd(prefixWidth), `${names.join(", ")}: passed.`, width);
}

function resultLines({ check, severity, message, steps }: CheckResult, width: number): readonly string[] {
  return [
    ...wrap(`[${severity}]`.padEnd(prefixWidth), `${check}: ${message}`, width),
    ...steps.flatMap(({ text, commands }, index) => [
      ...wrap(`${" ".repeat(prefixWidth)}${index + 1}. `, text, width),
      ...commands.map((command) => `${" ".repeat(prefixWidth + 5)}${command}`),
    ]),
  ];
}

/** Two clusters come first, because every other remedy depends on which of them stays. */
function rankOf({ check, severity }: CheckResult): number {
  const isSplit = severity === "critical" && (check === "identity" || check === "endpoints");
  return isSplit ? -2 : lesserChecks.indexOf(check);
}

/** The problems have one severity. Of those with the same rank, an earlier one is the more likely cause of the others. */
function worstLines(problems: readonly CheckResult[], width: number): readonly string[] {
  const [worst] = problems.toSorted((a, b) => rankOf(a) - rankOf(b));
  if (worst === undefined) return [];
  const [step] = worst.steps;
  const [sentence = ""] = worst.message.split(/(?<=\.) /);
  const problem = wrap(`Worst problem (${worst.check}): `, sentence, width, 2);
  if (step === undefined) return problem;
  return [
    ...problem,
    ...wrap("First step: ", step.text, width, 2),
    ...step.commands.map((command) => `    ${command}`),
  ];
}

/** Breaks lines only at spaces, so that a URL or a path stays in one piece. */
function wrap(prefix: string, text: string, width: number, indent = prefix.length): readonly string[] {
  const [first = "", ...words] = text.split(" ");
  const lines: string[] = [];
  let line = prefix + first;
  for (const word of words) {
    if (line.length + 1 + word.length <= width) line += ` ${word}`;
    else {
      lines.push(line);
      line = " ".repeat(indent) + word;
    }
  }
  return [...lines, line];
}

/** A cluster is said to be healthy, or to work, only if it was seen to work. */
function verdictOf(status: Diagnosis["status"], results: readonly CheckResult[]): string {
  const checksWith = (level: Severity): string[] => results.filter(has(level)).map(({ check }) => check);
  const failed = [...checksWith("critical"), ...checksWith("warning")];
  const unknown = [...new Set(checksWith("unknown"))].filter((check) => !failed.includes(check));
  const verdict = (isSeenWorking(results) ? verdicts : unseenVerdicts)[status];
  return unknown.length === 0 ? verdict : `${verdict} Not checked: ${unknown.join(", ")}.`;
}

function isSeenWorking(results: readonly CheckResult[]): boolean {
  const progress = results.filter(({ check }) => check === "progress");
  return progress.length > 0 && progress.every(has("ok"));
}

export function diagnosisJson({ status, state, results }: Diagnosis): string {
  const members = state.members.map((member) => {
    const { id, name, peerUrls, clientUrls, isLearner, probe } = member;
    const { version, build, term, committedIndex, appliedIndex, connected, replica } = probe.view ?? {};
    return {
      ...{ id: formatId(id), name, state: roleOf(state, member), isLearner, peerUrls, clientUrls },
      ...{ version, build, term, committedIndex, appliedIndex, replica },
      ...{ uptimeSeconds: uptimeOf(probe.view, Date.now()), resources: probe.view?.resources },
      connectedTo: connected?.filter((peer) => peer !== id).map(formatId),
      error: probe.error,
    };
  });
  const clusterId = state.clusterId === "0" ? undefined : formatId(state.clusterId);
  return `${JSON.stringify({ status, isSeenWorking: isSeenWorking(results), clusterId, members, checks: results })}\n`;
}

function roleOf(state: ClusterState, member: ReportedMember): string {
  const { kind, view } = member.probe;
  if (kind === "unstarted") return "unstarted";
  if (isWaiting(member)) return "waiting";
  if (!isUp(state, member)) return "unreachable";
  if (view === undefined) return kind === "failed" ? "unresponsive" : "running";
  if (view.isQuarantined) return "quarantined";
  if (view.leader === "0") return "leaderless";
  if (view.replica !== undefined) return "replica";
  return member.isLearner ? "learner" : leaderOf(state) === member.id ? "leader" : "follower";
}

/** Names and errors come from members: control characters must not reach the terminal. */
function printable(text: string): string {
  return text.replace(/\p{C}/gu, "?");
}
