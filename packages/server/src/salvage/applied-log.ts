/** The rows that can be made again from entries which a database has already applied. */

import type { Entry } from "@etcd-ts/raft";
import type { MemberConfig } from "../config/member-config.js";
import { DiskError } from "../env.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { listSegments } from "../storage/wal/log-reader.js";
import type { Candidate } from "./agreement.js";
import { caughtUp } from "./caught-up.js";
import type { Report } from "./findings.js";
import { LogTail } from "./log-tail.js";
import { loggedRows } from "./logged-rows.js";
import type { NamedRows } from "./mended-rows.js";
import { type SalvageEnv, walDirectoryOf } from "./source.js";
import { rowsBetween } from "./stored-rows.js";

/** The entries are held in memory, and `--max-wals=0` keeps any number of segments. These take 1 GB. */
const segmentsMax = 16;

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
  const runs = (await readRuns(env, walDirectoryOf(config))).map((run) => run.filter(({ index }) => index <= applied));
  const found = loggedRows(source.rows, runs.flat(), env.codec.crc32c);
  if (found.length > 0) {
    yield { name, rows: { pieces: (table, lo, hi) => (table === keyTable ? rowsBetween(found, lo, hi) : []) } };
  }
  // Applying a log from its beginning also brings back lost blocks, deletions, users and leases.
  const [entries = []] = runs;
  if (entries[0]?.index !== 1) return;
  const empty = { ...source, rows: { pieces: () => [] } };
  await env.disk.makeDirectory(scratchDirectory);
  const behind = { source: empty, others: [], isCompacted: true };
  const replayed = await caughtUp(env, behind, entries, scratchDirectory).catch((error: Error) => {
    // The whole history takes more room than the live keys, which may still fit.
    report("warning", `${name} could not be applied from its beginning: ${error.message}`);
  });
  await env.disk.remove(scratchDirectory);
  if (replayed !== undefined) yield { name, rows: replayed.rows };
}

/** The plan reports a log that cannot be read. */
async function readRuns(env: SalvageEnv, directory: string): Promise<readonly (readonly Entry[])[]> {
  const segments = await listSegments(env.disk, directory).catch((error: unknown) => {
    if (!(error instanceof DiskError)) throw error;
    return [];
  });
  const runs = await LogTail.read(env, directory, segments.at(-segmentsMax)?.index ?? 0);
  return runs.map(({ entries }) => entries);
}
