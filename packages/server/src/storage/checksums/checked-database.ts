/**
 * Data format 1, which a member runs on until it has migrated: a database that hands out only the rows that were written to it. LMDB has no checksums, so this layer keeps its own:
 *
 * - Each commit stores a digest of every table (table-digest.ts), which is verified when the database is opened.
 * - That verification leaves the checksum of each row in memory (row-checksums.ts). Commits keep them up to date from
 *   the bytes that they are given, never from the disk, so damage cannot become part of a new digest.
 * - `get` and `scan` check each row, and notice rows that are missing. A pinned read is checked against the digests of
 *   its moment.
 *
 * A failed check throws `DatabaseDamagedError`. Rows are stored unchanged, so releases without checksums read them.
 */

import { assert, compareBytes } from "@etcd-ts/api";
import {
  type Batch,
  type Committed,
  checksumsTable,
  type Database,
  type DatabaseIntegrity,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type PinnedDatabase,
  type RowDigest,
  type TableCheck,
  tableNames,
} from "../../database.js";
import { BatchWriter, deletionFlag, operationHeaderBytes } from "../backend/batch.js";
import { CommitRefusedError } from "../backend/commit-refused-error.js";
import { DatabaseDamagedError, describeRow, isDamage, isStructureError } from "./damage.js";
import type { Expected, RowChecksums } from "./row-checksums.js";
import { describeCopyDifference, describeDifference, digestsKey, encodeDigests, TableDigest } from "./table-digest.js";
import {
  type StampedDatabase,
  unitsPerSlice,
  type VerifiedTables,
  type VerifyPorts,
  verifyTables,
} from "./verify-tables.js";

export interface CheckedDatabaseOptions extends VerifyPorts {
  /** The file that errors name. */
  readonly path: string;
}

/** Takes over `database` and reads all of it. Closes it and rejects with `DatabaseDamagedError` when it is damaged. */
export async function openChecked(database: StampedDatabase, options: CheckedDatabaseOptions): Promise<Database> {
  try {
    const verified = await verifyTables(database, options);
    if (verified.findings.length === 0) return new CheckedDatabase(database, verified, options);
    throw new DatabaseDamagedError(options.path, verified.findings.map(({ text }) => text).join("; "));
  } catch (error) {
    await database.close();
    throw error;
  }
}

export class CheckedDatabase implements Database, DatabaseIntegrity {
  readonly format = 1;
  readonly keySizeMax: number;
  onDamage: (error: DatabaseDamagedError) => void = () => {};
  readonly #database: StampedDatabase;
  readonly #options: CheckedDatabaseOptions;
  readonly #crc32c: VerifyPorts["crc32c"];
  readonly #checksums: readonly RowChecksums[];
  /** As of the last commit that has ended. */
  #digests: readonly TableDigest[];
  /** The digests of the commit under way, and their row. */
  #pending: { readonly digests: readonly TableDigest[]; readonly row: Uint8Array } | undefined;
  /** After a failed commit the checksums are ahead of the rows, so no other commit may follow. */
  /** Its operations are recorded, but it was not committed. */
  #refusedBatch: Batch | undefined;
  #failure: unknown;

  constructor(database: StampedDatabase, verified: VerifiedTables, options: CheckedDatabaseOptions) {
    this.keySizeMax = database.keySizeMax;
    this.#database = database;
    this.#options = options;
    this.#crc32c = options.crc32c;
    this.#checksums = verified.checksums;
    this.#digests = verified.digests;
  }

  get integrity(): DatabaseIntegrity {
    return this;
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    let value: Uint8Array | undefined;
    try {
      value = this.#database.get(table, key);
    } catch (error) {
      throw this.#readError(table, error);
    }
    const expected = this.#checksumsOf(table).expected(key);
    if (value !== undefined) this.#checkRow(table, key, value, expected);
    else if (typeof expected === "number") throw this.#damaged(`${describeRow(table, key)} is missing`);
    return value;
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    const check = this.#checksumsOf(table).follow(lo, hi);
    let goesOn = true;
    try {
      this.#database.scan(table, lo, hi, (key, value) => {
        this.#checkRow(table, key, value, check.next(key));
        goesOn = visit(key, value);
        return goesOn;
      });
    } catch (error) {
      throw this.#readError(table, error);
    }
    if (goesOn && !check.isComplete()) throw this.#damaged(`rows of table "${tableNames[table]}" are missing`);
  }

  /** Reads see the commit when it has resolved, without `refresh`. */
  async commit(batch: Batch): Promise<Committed> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      const refused = this.#refusedBatch;
      assert(refused === undefined || refused === batch, "a refused batch is the next one");
      this.#refusedBatch = undefined;
      const digests = (refused && this.#pending?.digests) ?? (await this.#recordBatch(batch));
      const row = encodeDigests({ commitId: this.#database.lastCommitId() + 1, tables: digests });
      const last = new BatchWriter();
      last.add(checksumsTable, digestsKey, row);
      this.#pending = { digests, row };
      const committed = await this.#database.commit([...batch, ...last.upTo(last.place)]);
      this.#database.refresh();
      for (const checksums of this.#checksums) checksums.settle();
      this.#digests = digests;
      this.#pending = undefined;
      return committed;
    } catch (error) {
      if (error instanceof CommitRefusedError) {
        this.#refusedBatch = batch;
        throw error;
      }
      this.#failure = isStructureError(error) ? this.#damaged(`a commit failed (${error.message})`, error) : error;
      throw this.#failure;
    }
  }

  refresh(): void {
    this.#database.refresh();
  }

  pin(): PinnedDatabase {
    const pinned = this.#database.pin();
    // Reads may see a commit before its promise has resolved.
    const pending = this.#pending;
    const row = pending === undefined ? undefined : pinned.get(checksumsTable, digestsKey);
    const seesPending = pending !== undefined && row !== undefined && compareBytes(row, pending.row) === 0;
    const digests = seesPending ? pending.digests : this.#digests;
    return {
      get: (table, key) => pinned.get(table, key),
      scan: (table, lo, hi, visit) => {
        try {
          pinned.scan(table, lo, hi, visit);
        } catch (error) {
          throw this.#readError(table, error);
        }
      },
      startCheck: (table) => this.#startCheck(table, digests[table] as TableDigest),
      release: () => pinned.release(),
    };
  }

  size(): DatabaseSize {
    return this.#database.size();
  }

  close(): Promise<void> {
    return this.#database.close();
  }

  damaged(finding: string): Error {
    return this.#damaged(finding);
  }

  isInPlace(): boolean {
    return this.#database.isInPlace?.() ?? true;
  }

  diskFreeBytes(): number | undefined {
    return this.#database.diskFreeBytes?.();
  }

  tableDigests(): readonly RowDigest[] {
    return this.#digests;
  }

  verifyCopy(copy: Database): void {
    const difference = describeCopyDifference(this, copy);
    if (difference !== undefined) throw this.#damaged(difference);
  }

  /** Notes the operation that begins at `at` (see batch.ts) in the checksums and in `digests`; returns its end. */
  /** Returns the digests of the tables after it. */
  async #recordBatch(batch: Batch): Promise<TableDigest[]> {
    const digests = this.#digests.map((digest) => digest.copy());
    let units = 0;
    for (const block of batch) {
      for (let at = 0; at < block.length; ) {
        const end = this.#recordOperation(block, at, digests);
        units += 1 + ((end - at) >>> 10);
        at = end;
        if (units < 4 * unitsPerSlice) continue;
        units = 0;
        await this.#options.pause();
      }
    }
    return digests;
  }

  #recordOperation(block: Uint8Array, at: number, digests: readonly TableDigest[]): number {
    const operation = block[at] as number;
    const keyAt = at + operationHeaderBytes;
    const valueAt = keyAt + uint16At(block, at + 1);
    const end = valueAt + uint16At(block, at + 3) + uint16At(block, at + 5) * 0x1_0000;
    const table = operation & ~deletionFlag;
    const keyChecksum = this.#crc32c(0, block, keyAt, valueAt);
    const checksum = operation === table ? this.#crc32c(keyChecksum, block, valueAt, end) | 0 : undefined;
    const previous = this.#checksumsOf(table).change(block, keyAt, valueAt, checksum);
    const digest = digests[table] as TableDigest;
    if (previous !== undefined) digest.remove(keyChecksum, previous);
    if (checksum !== undefined) digest.add(keyChecksum, checksum);
    return end;
  }

  #checkRow(table: number, key: Uint8Array, value: Uint8Array, expected: Expected): void {
    if (expected === "unsettled") return;
    if (expected === undefined) throw this.#damaged(`rows of table "${tableNames[table]}" are missing or misplaced`);
    if ((this.#crc32c(this.#crc32c(0, key), value) | 0) === expected) return;
    throw this.#damaged(`${describeRow(table, key)} does not match its checksum`);
  }

  #startCheck(table: number, written: TableDigest): TableCheck {
    const found = new TableDigest();
    return {
      add: (key, value) => {
        const keyChecksum = this.#crc32c(0, key);
        found.add(keyChecksum, this.#crc32c(keyChecksum, value) | 0);
        // A damaged tree can lead a scan in a circle.
        if (found.rows > written.rows)
          throw this.#damaged(`table "${tableNames[table]}" has rows that were not written`);
      },
      finish: () => this.#compare(table, found, written),
    };
  }

  #compare(table: number, found: TableDigest, written: TableDigest): void {
    if (!found.equals(written)) throw this.#damaged(describeDifference(tableNames[table] ?? "", found, written));
  }

  #readError(table: number, error: unknown): unknown {
    if (isDamage(error) || !isStructureError(error)) return error;
    return this.#damaged(`table "${tableNames[table]}" cannot be read (${error.message})`, error);
  }

  #damaged(finding: string, cause?: unknown): DatabaseDamagedError {
    const error = new DatabaseDamagedError(this.#options.path, finding, cause === undefined ? {} : { cause });
    this.onDamage(error);
    return error;
  }

  #checksumsOf(table: number): RowChecksums {
    const checksums = this.#checksums[table];
    assert(checksums !== undefined, "every table has checksums");
    return checksums;
  }
}

function uint16At(bytes: Uint8Array, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}
