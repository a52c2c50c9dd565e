/** The table of the runs, and the promises of docs/faults.md that they missed. Times assume the default timeouts. */

import type { Fault } from "./faults.js";
import type { Result } from "./run.js";

export interface Row extends Result {
  readonly fault: Fault;
  readonly servers: string;
  /** See `RunOptions.faulty`. */
  readonly faulty: number | undefined;
}

const electionTimeoutMs = 1000;
const latencyMsMax = 200;

const heads = [
  ...["Fault", "Servers", "Pause of puts, s", "Of gets", "Of watches", "Final put, ms", "Leases lost", "Expiry"],
  ...["Terms added", "Changes of leader", "Failed SDK calls", "Doctor"],
];

export function renderTable(rows: readonly Row[]): string {
  return [line(heads), line(heads.map(() => "---")), ...rows.map(renderRow)].join("\n");
}

export function renderRow(row: Row): string {
  const { put, get, watch } = row.pausesMs;
  return line([
    ...[row.fault.name, row.servers, ...[put, get, watch].map((ms) => (ms / 1000).toFixed(1))],
    Number.isFinite(row.finalLatencyMs) ? Math.round(row.finalLatencyMs) : "none",
    ...[row.lostLeases, row.hasExpired ? "works" : "stops", row.addedTerms, row.leaderChanges],
    ...[row.failedSdkCalls ?? "", row.doctor ?? ""],
  ]);
}

/** Only clusters whose followers run this build are judged. */
export function missedPromises(rows: readonly Row[], seconds: number): readonly string[] {
  return rows
    .filter(({ servers }) => servers === "ours" || servers.endsWith("+ours+ours"))
    .flatMap((row) => {
      const previous = rows.find(({ fault, servers }) => fault === row.fault && servers === "previous");
      const promises = row.faulty === undefined ? whenSlowAlike(row, previous, seconds) : withFaultyMember(row);
      return Object.entries(promises).flatMap(([text, isKept]) =>
        isKept ? [] : [`${row.fault.name} (${row.servers}): ${text}.`],
      );
    });
}

function withFaultyMember(row: Row): Record<string, boolean> {
  return {
    "clients are served again within five election timeouts": longestPauseMs(row) <= 5 * electionTimeoutMs,
    "no put that begins later takes longer than an election timeout": row.lastSlowPutMs <= 5 * electionTimeoutMs,
    "leadership does not stay on a member that slows the calls": row.finalLatencyMs <= latencyMsMax,
    "no renewed lease is lost": row.lostLeases === 0,
    "expiry resumes": row.hasExpired,
    "a faulty follower causes no change of leader": row.faulty === 0 || row.leaderChanges === 0,
    "the SDK fails no call": (row.failedSdkCalls ?? 0) === 0,
    "doctor names the member": row.doctor === undefined || row.doctor === "names it" || row.fault.passes === true,
  };
}

function whenSlowAlike(row: Row, previous: Row | undefined, seconds: number): Record<string, boolean> {
  if (previous === undefined) return {};
  return {
    "the leader changes at most twice more in ten minutes than in the earlier release":
      row.leaderChanges <= previous.leaderChanges + 2 * Math.ceil(seconds / 600),
    "the longest pause is at most two election timeouts longer than in the earlier release":
      longestPauseMs(row) <= longestPauseMs(previous) + 2 * electionTimeoutMs,
  };
}

function longestPauseMs({ pausesMs }: Row): number {
  return Math.max(...Object.values(pausesMs));
}

function line(cells: readonly (string | number)[]): string {
  return `| ${cells.join(" | ")} |`;
}
