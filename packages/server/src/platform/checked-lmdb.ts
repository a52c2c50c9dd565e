/** LMDB with checksums (storage/blocks/; for format 1 storage/checksums/): how every database is opened. */

import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { BatchWriter } from "../storage/backend/batch.js";
import type { Database, DatabaseOptions, ScrubPosition } from "../storage/backend/database.js";
import { type BlockDatabase, openBlocks } from "../storage/blocks/block-database.js";
import type { ScrubFinding } from "../storage/blocks/scrub.js";
import { CheckedDatabase, type CheckedDatabaseOptions, openChecked } from "../storage/checksums/checked-database.js";
import { type Finding, keyTable, type VerifiedTables, verifyTables } from "../storage/checksums/verify-tables.js";
import { nodeDigest } from "./digest.js";
import { openLmdbDatabase, type RawLmdb } from "./lmdb-database.js";
import { dataFile } from "./lmdb-files.js";
import { nodeCodec } from "./lz4.js";

const verifyStepBytes = 8 << 20;
/** After so many findings a verification ends, and the damage cannot be accepted. */
const findingsMax = 1000;

/** Rejects with `DatabaseDamagedError`, and as `openLmdbDatabase`. */
export async function openCheckedLmdb(directory: string, options?: DatabaseOptions): Promise<Database> {
  const raw = await openLmdbDatabase(directory, { ...options, format: options?.format ?? 2 });
  return raw.format === 1 ? openChecked(raw, checkOptions(directory)) : openFormat2(raw, directory, options);
}

function openFormat2(raw: RawLmdb, directory: string, options?: DatabaseOptions): Promise<BlockDatabase> {
  return openBlocks(raw, { ...nodeCodec, path: join(directory, dataFile), cacheBytes: options?.cacheBytes });
}

export interface VerifyReport {
  readonly path: string;
  readonly rows: number;
  readonly stored: VerifiedTables["stored"];
  /** `record`: the damaged value, when it is a row of the table `key`. */
  readonly findings: readonly (Finding & { readonly record: Uint8Array | undefined })[];
  /** Checksums of the rows as they are now were stored. */
  readonly isAccepted: boolean;
}

/**
 * Checks a database that no member has open. With `accepts`, damaged rows get new checksums, provided that every table
 * can be read. Rejects as `openLmdbDatabase`.
 */
export async function verifyLmdb(directory: string, { accepts }: { readonly accepts: boolean }): Promise<VerifyReport> {
  const options = checkOptions(directory);
  const database = await openLmdbDatabase(directory, { mustExist: true, isThorough: true, format: 2 });
  if (database.format === 2) return verifyBlocks(await openFormat2(database, directory), options.path, { accepts });
  try {
    const verified = await verifyTables(database, options);
    const findings = verified.findings.map((finding) => {
      const { row } = finding;
      return { ...finding, record: row?.table === keyTable ? database.get(keyTable, row.key)?.slice() : undefined };
    });
    const isAccepted = accepts && findings.length > 0 && findings.every(({ isReadable }) => isReadable);
    if (isAccepted) await new CheckedDatabase(database, verified, options).commit([]);
    const rows = verified.digests.reduce((sum, digest) => sum + digest.rows, 0);
    return { path: options.path, rows, stored: verified.stored, findings, isAccepted };
  } finally {
    await database.close();
  }
}

/** Closes the database. */
async function verifyBlocks(
  database: BlockDatabase,
  path: string,
  { accepts }: { readonly accepts: boolean },
): Promise<VerifyReport> {
  try {
    const found: ScrubFinding[] = [];
    let from: ScrubPosition | undefined;
    do {
      const step = await database.findDamage(from, verifyStepBytes);
      for (const finding of step.findings) found.push(finding);
      from = step.next;
    } while (from !== undefined && found.length < findingsMax);
    const findings = found.map(({ text, row }) => ({
      text,
      isReadable: row !== undefined,
      record: row?.table === keyTable ? row.value : undefined,
    }));
    const isAccepted = accepts && from === undefined && found.length > 0 && found.every(({ row }) => row !== undefined);
    if (isAccepted) {
      const batch = new BatchWriter();
      for (const { row } of found) if (row !== undefined) batch.add(row.table, row.key, row.value);
      await database.commit(batch.upTo(batch.place));
    }
    const rows = database.tableDigests().reduce((sum, digest) => sum + digest.rows, 0);
    return { path, rows, stored: "current", findings, isAccepted };
  } finally {
    await database.close();
  }
}

function checkOptions(directory: string): CheckedDatabaseOptions {
  return { path: join(directory, dataFile), crc32c: nodeDigest.crc32c, pause: () => setImmediate() };
}
