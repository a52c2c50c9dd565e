/** LMDB with checksums (storage/checksums/): how every database is opened. */

import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import type { Database, DatabaseOptions } from "../storage/backend/database.js";
import { CheckedDatabase, type CheckedDatabaseOptions, openChecked } from "../storage/checksums/checked-database.js";
import { type Finding, keyTable, type VerifiedTables, verifyTables } from "../storage/checksums/verify-tables.js";
import { nodeDigest } from "./digest.js";
import { openLmdbDatabase } from "./lmdb-database.js";
import { dataFile } from "./lmdb-files.js";

/** Rejects with `DatabaseDamagedError`, and as `openLmdbDatabase`. */
export async function openCheckedLmdb(directory: string, options?: DatabaseOptions): Promise<Database> {
  return openChecked(await openLmdbDatabase(directory, options), checkOptions(directory));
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
  const database = await openLmdbDatabase(directory, { mustExist: true });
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

function checkOptions(directory: string): CheckedDatabaseOptions {
  return { path: join(directory, dataFile), crc32c: nodeDigest.crc32c, pause: () => setImmediate() };
}
