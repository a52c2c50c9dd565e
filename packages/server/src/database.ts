/**
 * The committed part of the live database, as the backend needs it: ordered tables of byte rows, one durable
 * transaction at a time, and reads of one snapshot. The write buffer sees a `Database` as a
 * `RowStore` (storage/backend/row-store.ts), and the map of blocks below it is `BlockMap` (storage/blocks/block-map.ts).
 */

import type { BucketName, RowReader } from "@etcd-ts/store";

/**
 * The tables, by number: etcd's buckets, in byte order of their names, and one for rows whose key is too long for the
 * database, and one that says whose database this is (owner.ts), which is not replicated. Data format 1 stores
 * the names and data format 2 the numbers, so a new table goes to the end.
 */
export const tableNames: readonly [...BucketName[], "overflow", "owner"] = [
  "alarm",
  "auth",
  "authRoles",
  "authUsers",
  "cluster",
  "key",
  "lease",
  "members",
  "members_removed",
  "meta",
  "overflow",
  "owner",
];

/** The tables of data format 1: with the one that only storage/checksums/ reads and writes, and that is not copied with the others. */
export const storedTableNames: readonly string[] = [...tableNames, "checksums"];
export const checksumsTable: number = tableNames.length;

/** A committed row; both views are valid during the call only. False ends the scan. `checksum` is as for `RecordVisitor`. */
export type DatabaseRowVisitor = (key: Uint8Array, value: Uint8Array, checksum?: number) => boolean;

export interface DatabaseSize {
  /** The number of bytes allocated, free pages included. */
  readonly sizeBytes: number;
  readonly sizeInUseBytes: number;
  /**
   * Rows take this many of the bytes in use, beyond the pages of an almost empty database. If it is absent, they take
   * all.
   */
  readonly dataBytes?: number;
  /** The size of the file, where the other sizes are those before compression. */
  readonly fileBytes?: number;
  /** The pages of the file that hold no current data; absent where there is no file. */
  readonly unusedBytes?: number | undefined;
}

/** The digest of a set of rows, whatever their order and however they are stored: see checksums/table-digest.ts. */
export interface RowDigest {
  readonly rows: number;
  readonly sum: number;
  readonly weighted: number;
}

/** Data format 1 stores each row as a row of LMDB. Data format 2 stores compressed blocks with checksums (storage/blocks/). */
export type DataFormat = 1 | 2;

export interface ScrubPosition {
  readonly table: number;
  readonly key: Uint8Array;
}

export interface ScrubStep {
  /** It is undefined when the pass has ended. */
  readonly next: ScrubPosition | undefined;
  /** Uncompressed bytes that were checked. */
  readonly bytes: number;
}

/** Describes the result of a commit. */
export interface Committed extends DatabaseSize {
  /** The time that the database took, without any wait before it. It is absent where there is no disk. */
  readonly took?: {
    /** The time spent changing the tables in memory. */
    readonly changeMs: number;
    /** The time spent writing and syncing what has changed. */
    readonly writeMs: number;
  };
  /** The size of the blocks that were written, where the rows are kept in blocks. */
  readonly writtenBytes?: number;
}

/**
 * Operations in the order they are to be carried out; encoded by `BatchWriter`. The blocks are lent: they do not change
 * until the commit has settled, and the database does not use them afterwards.
 */
export type Batch = readonly Uint8Array[];

/**
 * The committed state of one moment, which later commits do not change. It keeps the space of what it reads from being
 * used again, so it must be released soon, and before the database is closed.
 */
export interface PinnedDatabase {
  /** Works like `Database.get`. */
  get(table: number, key: Uint8Array): Uint8Array | undefined;
  /** Works like `Database.scan`. */
  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void;
  /** Works like `Database.digest`. */
  digest?(table: number, lo: Uint8Array, hi: Uint8Array | undefined): RowDigest | undefined;
  /** Works like `Leaves.scan`. */
  readonly scanLeaves?: Leaves["scan"] | undefined;
  /** Visits the keys from `lo` on with the sizes of their values, which it neither decodes nor checks. */
  readonly scanSizes?: ((table: number, lo: Uint8Array, visit: SizeVisitor) => void) | undefined;
  /** As `Database.isCold`. */
  isCold?(): boolean;
  /** As `Database.fetch`. */
  fetch?(table: number, key: Uint8Array, wanted: WantedRows): Promise<void> | undefined;
  /** Whoever reads a whole table passes its rows to this. See storage/snapshot/compared-rows.ts. */
  startCheck?(table: number): TableCheck | undefined;
  /** Call this once. Nothing may be read afterwards. */
  release(): void;
}

/** Takes all rows of a table. Both methods throw `DatabaseDamagedError`. */
export interface TableCheck {
  add(key: Uint8Array, value: Uint8Array): void;
  finish(): void;
}

/** The error with which a database reports damage. `DatabaseDamagedError` implements it. */
export interface DatabaseDamage extends Error {
  readonly name: "DatabaseDamagedError";
  readonly path: string;
  readonly finding: string;
}

export interface DatabaseIntegrity {
  /** Called whenever damage is found, before the error is thrown. */
  onDamage: (error: DatabaseDamage) => void;
  /** Throws `DatabaseDamagedError` unless `copy` was given exactly the rows that this database was given. */
  verifyCopy(copy: Database): void;
  /** Returns the digests by table number, as of the last commit. */
  tableDigests(): readonly RowDigest[];
  /**
   * Checks about `bytesMax` of what is stored, from a position that an earlier step returned or from the beginning. A
   * large database does that off the event loop. Rejects with `DatabaseDamagedError`. Absent in data format 1.
   */
  scrub?(from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubStep>;
}

export interface WantedRows {
  readonly rows: number;
  /** Fewer rows are wanted once they have this size. */
  readonly bytes?: number;
  /** Whether they are wanted only for `scanSizes`. */
  readonly isForSizes?: boolean;
  readonly reader: RowReader;
}

/** The key is valid during the call, which must not read any database. False ends the scan. */
export type SizeVisitor = (key: Uint8Array, valueBytes: number) => boolean;

/** Consecutive rows that match their checksums, and a leaf of data format 2 that holds nothing else. All are views. */
export interface Leaf {
  readonly stored: Uint8Array;
  readonly rows: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
}

/** The leaf is valid during the call, which must not read any database. False ends the scan. */
export type LeafVisitor = (leaf: Leaf) => boolean;

/** How rows move between two databases of data format 2 without being encoded again. */
export interface Leaves {
  /** Visits the rows from `lo` on. Throws `DatabaseDamagedError`. */
  scan(table: number, lo: Uint8Array, visit: LeafVisitor): void;
  /** The bytes may be anything. Undefined unless they are an intact leaf, whose rows are valid until the next call. */
  check(stored: Uint8Array): Leaf | undefined;
  /** Makes leaves of a batch of puts whose keys ascend, on the caller's thread. The views are valid during the call. */
  pack(batch: Batch, visit: (firstKey: Uint8Array, stored: Uint8Array) => void): void;
}

/** The smallest key that sorts after `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

export interface Database {
  /** It is present if batches may hold whole leaves. Such a database can be read at any time during a commit. */
  readonly leaves?: Leaves;
  /** It is absent where nothing is stored. */
  readonly format?: DataFormat | undefined;
  /** It is present when rows have checksums. In data format 2, `get` and `scan` throw `DatabaseDamagedError` for a bad or missing row. */
  readonly integrity?: DatabaseIntegrity;
  /** Longest key a row may have, in bytes. */
  readonly keySizeMax: number;
  /** The row as of the last `refresh`; a view that is valid until the next call. */
  get(table: number, key: Uint8Array): Uint8Array | undefined;
  /** Rows with lo ≤ key < hi in byte order; `hi` undefined means no bound. */
  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void;
  /**
   * The digest of the committed rows with lo ≤ key < hi, without reading values; undefined unless the format is 2. Members
   * that have the same rows have the same digest.
   */
  digest?(table: number, lo: Uint8Array, hi: Uint8Array | undefined): RowDigest | undefined;
  /**
   * Carries out a batch in one transaction; resolves once it is durable. One at a time. Reads see it after `refresh`.
   * Any failure but `CommitRefusedError` is final.
   */
  commit(batch: Batch): Promise<Committed>;
  /**
   * Works like `commit`, but only `get` and `scan` see the batch. For everything else, and after a crash, it is part of
   * the next commit. It is undefined while the database cannot do that.
   */
  readonly stage?: ((batch: Batch) => Promise<Committed>) | undefined;
  /** Moves reads to the last commit. */
  refresh(): void;
  /** Pins what reads see now. */
  pin(): PinnedDatabase;
  /** Returns the size that the database had when it was opened. */
  size(): DatabaseSize;
  /** See `Backend.blockReads`. */
  blockReads?(): number;
  /** See `Backend.isCold`. */
  isCold?(): boolean;
  /**
   * Brings `rows` rows from `key` on into memory, off the event loop. Undefined when they are there. It neither throws
   * nor rejects, and does not keep `key`.
   */
  fetch?(table: number, key: Uint8Array, wanted: WantedRows): Promise<void> | undefined;
  /** Reports damage that a reader has found in rows that match their checksums, and returns the error to throw. */
  damaged?(finding: string): Error | undefined;
  /** Free bytes on the database's disk; undefined where that is unknown. */
  diskFreeBytes?(): number | undefined;
  /** Returns false when the open file was deleted, moved or replaced. */
  isInPlace?(): boolean;
  close(): Promise<void>;
}

export interface DatabaseOptions {
  /** The database was created earlier: if its file is gone, that is an error, and no empty one is made. */
  readonly mustExist?: boolean;
  /** No file is created or changed: commits stay in memory. The database must exist. */
  readonly isReadOnly?: boolean;
  /** Address space that the file is mapped into at first; the map grows with the file. */
  readonly mapSizeBytes?: number;
  /** A commit is refused if it might leave fewer bytes than this free on the disk. */
  readonly freeBytesMin?: number;
  /** The number of bytes of decoded blocks that are kept in memory at most. */
  readonly cacheBytes?: number;
  /** Whether the file is read into the page cache in the background. */
  readonly warms?: boolean;
  /** The memory that the process and its cached file may take together. Default: the machine's or container's. */
  readonly memoryLimitBytes?: number | undefined;
  /** Whether the event loop may wait for a sync now. Default: always. */
  readonly mayBlockLoop?: () => boolean;
}
