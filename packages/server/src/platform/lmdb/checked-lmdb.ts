/** LMDB with checksums (storage/blocks/; for data format 1 storage/checksums/): how every database is opened. */

import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type Database, type DatabaseOptions, type ScrubPosition, storedTableNames } from "../../database.js";
import { BatchWriter } from "../../storage/backend/batch.js";
import { OverlayDatabase } from "../../storage/backend/overlay-database.js";
import type { RawFile } from "../../storage/backend/raw-file.js";
import { type BlockDatabase, openBlocks } from "../../storage/blocks/block-database.js";
import { blockTableNames } from "../../storage/blocks/root.js";
import type { ScrubFinding } from "../../storage/blocks/scrub.js";
import { type Format1Options, format1Database, openFormat1, storeDigests } from "../../storage/checksums/format-1.js";
import { type Finding, keyTable, type VerifiedTables, verifyTables } from "../../storage/checksums/verify-tables.js";
import { nodeDigest } from "../encoding/digest.js";
import { nodeCodec } from "../encoding/lz4.js";
import { type LmdbOptions, openLmdbDatabase, type RawLmdb } from "./lmdb-database.js";
import { checkReadableLmdb, dataFile } from "./lmdb-files.js";
import { isKnownLayout, keySizeMax } from "./lmdb-layout.js";
import { LmdbReader } from "./lmdb-reader.js";

const verifyStepBytes = 8 << 20;
/** After so many findings a verification ends, and the damage cannot be accepted. */
const findingsMax = 1000;

/** Rejects with `DatabaseDamagedError`, and as `openLmdbDatabase`. */
export async function openCheckedLmdb(directory: string, options?: DatabaseOptions): Promise<Database> {
  const raw = await openRaw(directory, { ...options, format: 2 });
  if (raw.format === 2) return openFormat2(raw, directory, options);
  return openFormat1(raw, checkOptions(directory, { isReadOnly: options?.isReadOnly === true }));
}

/** The plain reader knows one layout of the file. On other machines even reading needs permission to write. */
async function openRaw(directory: string, options: LmdbOptions): Promise<RawLmdb> {
  if (options.isReadOnly !== true || !isKnownLayout) return openLmdbDatabase(directory, options);
  await checkReadableLmdb(directory, { isThorough: options.isThorough ?? false });
  const file = new LmdbReader(join(directory, dataFile), { skipsBadSectors: false });
  const format = !blockTableNames.some((name) => file.hasTable(name)) && file.hasTable("key") ? 1 : 2;
  const tableNames = format === 1 ? storedTableNames : blockTableNames;
  return new OverlayDatabase(file, { format, tableNames, keySizeMax });
}

export function openRawFile(directory: string): RawFile {
  return new LmdbReader(join(directory, dataFile), { skipsBadSectors: true });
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
 * can be read; without, nothing is written. Rejects as `openLmdbDatabase`.
 */
export async function verifyLmdb(directory: string, { accepts }: { readonly accepts: boolean }): Promise<VerifyReport> {
  const { database, report } = await openVerified(directory, { accepts, isReadOnly: !accepts });
  await database.close();
  return report;
}

/** The database as it would be with its damage accepted. No file is changed. */
export async function openAsAccepted(directory: string): Promise<Database> {
  if (!isKnownLayout) throw new Error("damage can be accepted only on a 64-bit little-endian machine");
  return (await openVerified(directory, { accepts: true, isReadOnly: true })).database;
}

async function openVerified(
  directory: string,
  { accepts, isReadOnly }: { readonly accepts: boolean; readonly isReadOnly: boolean },
): Promise<{ readonly database: Database; readonly report: VerifyReport }> {
  const options = checkOptions(directory, { isReadOnly });
  const raw = await openRaw(directory, { mustExist: true, isThorough: true, format: 2, isReadOnly });
  const blocks = raw.format === 2 ? await openFormat2(raw, directory) : undefined;
  try {
    if (blocks !== undefined)
      return { database: blocks, report: await verifyBlocks(blocks, options.path, { accepts }) };
    const verified = await verifyTables(raw, options);
    const findings = verified.findings.map((finding) => {
      const { row } = finding;
      return { ...finding, record: row?.table === keyTable ? raw.get(keyTable, row.key)?.slice() : undefined };
    });
    const database = format1Database(raw, verified.digests, options);
    const isAccepted = accepts && findings.length > 0 && findings.every(({ isReadable }) => isReadable);
    if (isAccepted) await storeDigests(raw, verified.digests);
    const rows = verified.digests.reduce((sum, digest) => sum + digest.rows, 0);
    return { database, report: { path: options.path, rows, stored: verified.stored, findings, isAccepted } };
  } catch (error) {
    await (blocks ?? raw).close();
    throw error;
  }
}

async function verifyBlocks(
  database: BlockDatabase,
  path: string,
  { accepts }: { readonly accepts: boolean },
): Promise<VerifyReport> {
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
}

function checkOptions(directory: string, { isReadOnly }: { readonly isReadOnly: boolean }): Format1Options {
  return { path: join(directory, dataFile), crc32c: nodeDigest.crc32c, pause: () => setImmediate(), isReadOnly };
}
