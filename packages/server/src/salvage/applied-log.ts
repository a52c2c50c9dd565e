/** The rows that can be made again from entries which a database has already applied. */

import { compareBytes, equalBytes } from "@etcd-ts/api";
import type { Entry } from "@etcd-ts/raft";
import { decodeRecord, encodeRevisionKey } from "@etcd-ts/store";
import { isTombstoneKey, readMain } from "@etcd-ts/store/rows";
import type { MemberConfig } from "../config/member-config.js";
import { tableNames } from "../database.js";
import { DiskError } from "../env.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { listSegments } from "../storage/wal/log-reader.js";
import type { Candidate } from "./agreement.js";
import { caughtUp } from "./caught-up.js";
import type { Report } from "./findings.js";
import { LogTail } from "./log-tail.js";
import { loggedRows } from "./logged-rows.js";
import type { NamedRows } from "./mended-rows.js";
import { putsOf } from "./replay.js";
import { type SalvageEnv, walDirectoryOf } from "./source.js";
import { rowsBetween, type StoredRow, type StoredRows } from "./stored-rows.js";

/** Damage divides a log into runs of consecutive entries. */
type Runs = readonly (readonly Entry[])[];

/** The entries are held in memory, and `--max-wals=0` keeps any number of segments. These take 1 GB. */
const segmentsMax = 16;
const noRows: StoredRows = { pieces: () => [] };

/**
 * Offers what the log of one directory knows of a database's rows, the cheaper way first. A database without checksums
 * gets nothing, since it could not tell whether they are right.
 */
export async function* rowsOfAppliedLog(
  env: SalvageEnv,
  { source, tables }: Candidate,
  config: MemberConfig,
  scratchDirectory: string,
  report: Report,
): AsyncGenerator<NamedRows> {
  if (tables.isUnverified) return;
  const name = `the log of ${config.dataDir}`;
  const applied = tables.applied?.index ?? Number.POSITIVE_INFINITY;
  const tails = await readRuns(env, walDirectoryOf(config));
  const runs = tails.map(({ entries }) => entries.filter(({ index }) => index <= applied));
  const found = loggedRows(source.rows, runs.flat(), env.codec.crc32c);
  if (found.length > 0) {
    const pieces: StoredRows["pieces"] = (table, lo, hi) => (table === keyTable ? rowsBetween(found, lo, hi) : []);
    yield { name, rows: { pieces }, isUnreliable: true };
  }
  for (const { rows, entries } of earlierStates(source.rows, runs)) {
    await env.disk.makeDirectory(scratchDirectory);
    const behind = { source: { ...source, rows }, others: [], isCompacted: true };
    const replayed = await caughtUp(env, behind, entries, scratchDirectory).catch((error: Error) => {
      // The history takes more room than the live keys, which may still fit.
      report("warning", `${name} could not be applied again: ${error.message}`);
    });
    await env.disk.remove(scratchDirectory);
    // Any state but that of a new cluster is a guess, in which an entry may have another result than it had.
    const isUnreliable = rows !== noRows || tails.some(({ isRestored }) => isRestored);
    if (replayed !== undefined) yield { name, rows: replayed.rows, isUnreliable };
  }
}

/** States from which the entries can be applied again, with those entries. That also brings back the rows of gaps. */
function* earlierStates(stored: StoredRows, runs: Runs): Generator<{ rows: StoredRows; entries: readonly Entry[] }> {
  const [first = []] = runs;
  if (first[0]?.index === 1) yield { rows: noRows, entries: first };
  const row = putBeforeGap(stored);
  if (row === undefined) return;
  const { key, value } = decodeRecord(row.value);
  const isWriter = (entry: Entry): boolean =>
    putsOf(entry).some((put) => equalBytes(put.key, key) && equalBytes(put.value, value));
  const end = encodeRevisionKey(readMain(row.key), 0);
  // Only the keys have a history. Today's users and leases stand in for those of that time.
  const pieces: StoredRows["pieces"] = (table, lo, hi) => {
    if (table === keyTable) return stored.pieces(table, lo, hi !== undefined && compareBytes(hi, end) < 0 ? hi : end);
    return tableNames[table] === "meta" || tableNames[table] === "owner" ? [] : stored.pieces(table, lo, hi);
  };
  for (const run of runs) {
    const at = run.findLastIndex(isWriter);
    if (at >= 0) yield { rows: { pieces }, entries: run.slice(at) };
  }
}

/** The last intact put before the first gap. */
function putBeforeGap(stored: StoredRows): StoredRow | undefined {
  let last: StoredRow | undefined;
  for (const piece of stored.pieces(keyTable)) {
    if (piece.kind === "gap") return last;
    if (!piece.isDamaged && piece.checksum !== undefined && !isTombstoneKey(piece.key)) last = piece;
  }
  return undefined;
}

/** The plan reports a log that cannot be read. */
async function readRuns(env: SalvageEnv, directory: string): Promise<readonly LogTail[]> {
  const segments = await listSegments(env.disk, directory).catch((error: unknown) => {
    if (!(error instanceof DiskError)) throw error;
    return [];
  });
  return LogTail.read(env, directory, segments.at(-segmentsMax)?.index ?? 0);
}
