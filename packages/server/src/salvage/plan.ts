/** Chooses the database that a salvage starts from, and the entries that follow it. */

import { compareBytes } from "@etcd-ts/api";
import type { Entry } from "@etcd-ts/raft";
import type { MemberConfig } from "../config/member-config.js";
import type { Report } from "./findings.js";
import { LogTail, type Position } from "./log-tail.js";
import { MendedRows } from "./mended-rows.js";
import { clusterIdOf, type SalvageEnv, type Source, walDirectoryOf } from "./source.js";
import { StateRows } from "./state-rows.js";

export interface Plan {
  readonly base: Source;
  /** To be applied. */
  readonly entries: readonly Entry[];
  /** The base may lack these, but they cannot be applied to it. */
  readonly unapplied: readonly Entry[];
  /** The sources that are behind the base, each with the entries that lead to the base's index. */
  readonly behind: readonly { readonly source: Source; readonly entries: readonly Entry[] }[];
}

interface Candidate {
  readonly source: Source;
  readonly applied: Position | undefined;
  readonly owner: Uint8Array | undefined;
}

/**
 * The base is the first source, unless it has a drawback that a later one does not have. `configs` has all directories,
 * also those without a usable database. Rejects when they are not of one cluster.
 */
export async function plan(
  env: SalvageEnv,
  configs: readonly MemberConfig[],
  sources: readonly Source[],
  report: Report,
): Promise<Plan> {
  const candidates = sources.map((source): Candidate => {
    const others = sources.filter((other) => other !== source);
    const ignore = (): void => {};
    const { applied, owner } = new StateRows(new MendedRows(source, others, env.codec.crc32c, ignore), ignore);
    return { source, applied, owner };
  });
  const from = Math.min(...candidates.map(({ applied }) => applied?.index ?? 0));
  const logs: LogTail[] = [];
  for (const config of configs) logs.push(await LogTail.read(env, walDirectoryOf(config), from));
  refuseStrangers(configs, logs, candidates);
  // As in an election, the log with the latest entry has everything that any of them knows to be committed.
  const [best = new LogTail()] = logs.toSorted(
    (left, right) =>
      right.last.term - left.last.term ||
      right.last.index - left.last.index ||
      Number(left.fault !== undefined) - Number(right.fault !== undefined) ||
      Number(left.isTorn) - Number(right.isTorn),
  );
  const entriesOf = ({ applied }: Candidate): readonly Entry[] | undefined =>
    applied && (applied.index > best.last.index ? [] : best.after(applied));
  const drawbackOf = (candidate: Candidate): string | undefined => {
    if (candidate.source.drawback !== undefined) return candidate.source.drawback;
    if (candidate.applied === undefined) return "its applied index is lost, so the log cannot be applied to it";
    if (entriesOf(candidate) !== undefined) return undefined;
    return `the latest log, which ends at index ${best.last.index}, does not continue its index ${candidate.applied.index}`;
  };
  const chosen = candidates.find((candidate) => drawbackOf(candidate) === undefined) ?? (candidates[0] as Candidate);
  for (const candidate of candidates.slice(0, candidates.indexOf(chosen))) {
    report("warning", `${candidate.source.name} is not the directory to start from: ${drawbackOf(candidate)}`);
  }
  const { source: base, applied } = chosen;
  const entries = entriesOf(chosen);
  if (drawbackOf(chosen) !== undefined) report("warning", `${base.name}: ${drawbackOf(chosen)}`);
  const endsEarly =
    (applied?.index ?? 0) > best.last.index ? "the log ends before the database's applied index" : undefined;
  const fault =
    best.fault ?? endsEarly ?? (entries === undefined && applied !== undefined ? "the log has a gap" : undefined);
  if (fault !== undefined) {
    report("lost", `possibly the latest writes, so any key may have an older value or have been deleted: ${fault}`);
  }
  if (fault === undefined && best.isTorn) {
    report(
      "warning",
      `the write after index ${best.last.index} of the log is incomplete; unless a crash cut it short, it is lost`,
    );
  }
  const reached = applied?.index ?? logs[configs.indexOf(base.config)]?.mark.index ?? 0;
  const behind = candidates.flatMap(({ source, applied: own }) => {
    const leading = own === undefined || applied === undefined ? undefined : entriesBetween(logs, own, applied);
    return leading === undefined ? [] : [{ source, entries: leading }];
  });
  const unapplied = entries === undefined ? best.entries.filter(({ index }) => index > reached) : [];
  return { base, entries: entries ?? [], unapplied, behind };
}

/** Undefined unless `from` is before `to`, and one of the logs has all entries between them. */
function entriesBetween(logs: readonly LogTail[], from: Position, to: Position): readonly Entry[] | undefined {
  return logs
    .map((log) => log.after(from)?.filter(({ index }) => index <= to.index))
    .find((entries) => entries?.at(-1)?.index === to.index && entries.at(-1)?.term === to.term);
}

function refuseStrangers(
  configs: readonly MemberConfig[],
  logs: readonly LogTail[],
  candidates: readonly Candidate[],
): void {
  let first: { readonly dataDir: string; readonly clusterId: string } | undefined;
  for (const [at, config] of configs.entries()) {
    const { dataDir } = config;
    const log = logs[at] as LogTail;
    const owner = candidates.find(({ source }) => source.config === config)?.owner;
    if (owner !== undefined && log.metadata !== undefined && compareBytes(owner, log.metadata) !== 0) {
      throw new Error(
        `the database in ${dataDir} and the write-ahead log ${walDirectoryOf(config)} do not belong together`,
      );
    }
    const other = logs.findIndex((earlier, position) => position < at && earlier.contradicts(log));
    const metadata = log.metadata ?? owner;
    if (metadata === undefined) continue;
    const clusterId = clusterIdOf(metadata);
    first ??= { dataDir, clusterId };
    if (clusterId !== first.clusterId) {
      throw new Error(`${dataDir} is of cluster ${clusterId}, but ${first.dataDir} is of cluster ${first.clusterId}`);
    }
    if (other >= 0)
      throw new Error(`${dataDir} and ${configs[other]?.dataDir} have different histories: their logs differ`);
  }
}
