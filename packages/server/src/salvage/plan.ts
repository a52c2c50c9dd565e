/** Finds the databases that a salvage can start from, and the entries that follow each. */

import type { Entry } from "@etcd-ts/raft";
import { readMain } from "@etcd-ts/store/rows";
import type { MemberConfig } from "../config/member-config.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { type Candidate, type Directory, refuseStrangers } from "./agreement.js";
import type { Report } from "./findings.js";
import { LogTail } from "./log-tail.js";
import { Logs } from "./logs.js";
import { warnWithoutMajority } from "./majority.js";
import { MendedRows } from "./mended-rows.js";
import { type SalvageEnv, type Source, walDirectoryOf } from "./source.js";
import { StateRows } from "./state-rows.js";
import { rowsIn } from "./stored-rows.js";

export interface Start extends Candidate {
  /** These are applied to the database. */
  readonly entries: readonly Entry[];
  /** The index that it has then, or undefined when its applied index is lost. */
  readonly end: number | undefined;
  /** The reasons to prefer another database that leads to the same index. */
  readonly drawbacks: readonly string[];
}

export interface Plan {
  readonly best: Start;
  /** The other databases, the better ones first. */
  readonly others: readonly Start[];
  readonly logs: Logs;
  /** All directories, also those without a usable database. */
  readonly configs: readonly MemberConfig[];
  /** The result may lack these, but they cannot be applied to it. */
  readonly unapplied: readonly Entry[];
}

/**
 * The best start is the newest database that is not outvoted. `configs` has all directories, also those without a usable database,
 * and `sources` is not empty. Rejects when they are not of one history.
 */
export async function plan(
  env: SalvageEnv,
  configs: readonly MemberConfig[],
  sources: readonly Source[],
  report: Report,
): Promise<Plan> {
  const ignore = (): void => {};
  const mended = (source: Source): MendedRows => {
    const others = sources.filter((other) => other !== source);
    return new MendedRows(source, others, env.codec.crc32c, ignore);
  };
  const candidates = sources.map((source): Candidate => ({ source, tables: new StateRows(mended(source), ignore) }));
  const from = Math.min(...candidates.map(indexOf));
  const directories: Directory[] = [];
  for (const config of configs) {
    const runs = await LogTail.read(env, walDirectoryOf(config), from);
    const database = candidates.find(({ source }) => source.config === config);
    directories.push({ name: config.dataDir, config, runs, database });
  }
  refuseStrangers(directories);
  const logs = new Logs(
    directories,
    candidates.flatMap(({ tables }) => tables.applied ?? []),
  );
  const starts = candidates.map((candidate) => startFrom(candidate, logs)).sort(bestFirst);
  const best = starts.reduce((newest, start) => (isNewerWithoutIndex(start, newest) ? start : newest));
  logs.reportFaults(best.end ?? 0, report);
  const others = starts.filter((start) => start !== best);
  warnWithoutMajority(directories, { rows: mended(best.source), entries: best.entries }, report);
  if (best.end === undefined) {
    const own = directories.find(({ config }) => config === best.source.config)?.runs ?? [];
    return { best, others, logs, configs, unapplied: logs.beyond(Math.max(0, ...own.map(({ mark }) => mark.index))) };
  }
  const reached = Math.max(
    logs.latest.last.index,
    ...candidates.map(indexOf),
    ...directories.flatMap(({ runs }) => runs.map(({ commitIndex }) => commitIndex)),
  );
  if (reached <= best.end) return { best, others, logs, configs, unapplied: [] };
  const missing = `the writes from index ${best.end + 1} to ${reached}`;
  report("lost", `${missing}, so any key may have an older value or have been deleted: no log leads to them`);
  return { best, others, logs, configs, unapplied: logs.beyond(best.end) };
}

function startFrom(candidate: Candidate, logs: Logs): Start {
  const { source, tables } = candidate;
  const { applied } = tables;
  const drawbacks = [...source.drawbacks];
  // A member without a healthy peer raises the alarm for the damage that it has recorded.
  if (tables.hasOwnCorruptAlarm && source.recorded === undefined) drawbacks.push("a CORRUPT alarm names its member");
  if (applied === undefined) drawbacks.push("its applied index is lost, so the log cannot be applied to it");
  const entries = applied === undefined ? [] : logs.after(applied);
  return { ...candidate, entries, end: (entries.at(-1) ?? applied)?.index, drawbacks };
}

function bestFirst(left: Start, right: Start): number {
  return (
    Number(left.source.isOutvoted) - Number(right.source.isOutvoted) ||
    (right.end ?? -1) - (left.end ?? -1) ||
    left.drawbacks.length - right.drawbacks.length ||
    indexOf(right) - indexOf(left)
  );
}

/** Each revision takes an entry, so the revisions can show that a database without its applied index is the newer one. */
function isNewerWithoutIndex({ source, end }: Start, other: Start): boolean {
  if (end !== undefined || source.isOutvoted) return false;
  return lastRevisionOf(source) > lastRevisionOf(other.source) + other.entries.length;
}

function lastRevisionOf({ rows }: Source): number {
  let last = 1;
  for (const { key } of rowsIn(rows, keyTable)) last = readMain(key);
  return last;
}

function indexOf({ tables }: Candidate): number {
  return tables.applied?.index ?? 0;
}
