/**
 * The raw database port over LMDB, with the tables of either format. Reads are made here, on the loop, from one read transaction. Batches are carried out each
 * in one `transactionSync` with default flags, which alone returns only when the transaction is on disk: by a worker
 * thread. Only where the loop may block (`mayBlockLoop`) does it commit by itself, and only until a commit would hold it up
 * for long: the thread takes 8 MB, and to start as much CPU time as a hundred puts.
 *
 * lmdb-js keeps the read transaction until its next timer fires; `refresh` resets it, so that what was just committed
 * is seen. No iterator outlives `scan`, as an open one would keep its own.
 */

import { constants } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { assert } from "@etcd-ts/api";
import { diskRoomAt } from "@etcd-ts/backup/disk-room";
import { type Database as LmdbTable, open, type RootDatabase, type RootDatabaseOptions, type Transaction } from "lmdb";
import {
  type Batch,
  type Committed,
  type DatabaseOptions,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type DataFormat,
  type PinnedDatabase,
  type ScrubPosition,
  storedTableNames,
} from "../../database.js";
import { deletionFlag, operationHeaderBytes } from "../../storage/backend/batch.js";
import { BufferPool } from "../../storage/backend/buffer-pool.js";
import { freeBytesMin } from "../../storage/backend/commit-room.js";
import type { Prefetcher } from "../../storage/blocks/block-fetcher.js";
import type { BlockCommitOptions, BlockMap } from "../../storage/blocks/block-map.js";
import { int32At, uint16At } from "../../storage/blocks/fields.js";
import { blocksTable, blockTableNames, type Root } from "../../storage/blocks/root.js";
import type { ScrubReport } from "../../storage/blocks/scrub.js";
import { keyTable, type StampedDatabase } from "../../storage/checksums/verify-tables.js";
import { workerFile } from "../bundled-file.js";
import { callOffLoop, offLoopCalls, unlessMissing } from "../disk/file-calls.js";
import { CommitThread } from "./commit-thread.js";
import { FetchSize } from "./fetch-size.js";
import { FetchThreads } from "./fetch-threads.js";
import { checkSpace, commitBatch, type TableStats } from "./lmdb-commit.js";
import { databaseError } from "./lmdb-errors.js";
import { checkLmdbFiles, dataFile } from "./lmdb-files.js";
import { availableAddressSpace, checkAddressSpace, initialMapSize } from "./lmdb-map-size.js";
import { PageCache } from "./page-cache.js";
import { TruncationGuard } from "./truncation-guard.js";

/** lmdb-js's limit for 4 KiB pages. */
const keySizeMax = 1978;
const maxDbs = 16;
/** Buffers that go to the worker and come back, and how many are kept. */
const pooledBytes = 1 << 20;
const pooledCountMax = 8;
const copiedBytesPerIteration = 4 << 20;
/** What the loop commits at most: more than a thousand puts a second, which take it 2 to 7 ms. */
const loopBytesMax = 512 << 10;
/** What a row counts towards that when it is not appended, since a block may be rewritten for it. */
const rewriteBytes = 2 << 10;
/** A smaller file is scrubbed by the loop, unless the worker runs anyway. */
const loopScrubBytesMax = 4 << 20;
/** What commits may take of the loop's time. */
const loopShareMax = 0.02;
/** After so many in a row that took more, the worker does the next ones. A few may follow each other at a start. */
const greedyCommitsMax = 4;
/** lmdb-js keeps 20 read transactions for them. */
const prefetchThreadsMax = 16;
const probeFile = "probe";
/** More than the first pages of a database take. */
const probeBytes = 256 * 1024;

/** Hands values out as they lie in lmdb-js's own buffer: its `binary` encoding copies each value of a scan. */
const rawEncoder = {
  encode: (value: Uint8Array): Uint8Array => value,
  decode: view,
};

/** The same for keys. */
const rawKeyEncoder = {
  writeKey(key: Uint8Array, target: Uint8Array, start: number): number {
    target.set(key, start);
    return start + key.length;
  },
  readKey: (source: Uint8Array, start: number, end: number): Uint8Array =>
    new Uint8Array(source.buffer, source.byteOffset + start, end - start),
};

const tableOptions: RootDatabaseOptions = { keyEncoder: rawKeyEncoder, encoder: rawEncoder };

const databaseOptions = {
  ...tableOptions,
  maxDbs,
  /** A name with a dot would be taken for a file. */
  noSubdir: false,
  /** Like all files of the data directory. Not among lmdb-js's declared options; by default others may read. */
  permissionsMode: 0o600,
};

/**
 * Settles when no thread is closing a database. lmdb-js syncs the file then, under a lock that opening or closing any
 * other database takes too, so the loop waits here and not for the lock.
 */
let closing: Promise<unknown> = Promise.resolve();

export type RawLmdb = StampedDatabase & BlockMap & { readonly format: DataFormat };

export interface LmdbOptions extends DatabaseOptions {
  /** The tables that a new file gets; an existing one keeps its own. */
  readonly format?: DataFormat;
  /** Check the first page of every large value, whatever the size of the file. */
  readonly isThorough?: boolean;
}

/**
 * What is slow about it, writing and syncing, is done off the loop. A new file gets the tables of data format 1 unless another
 * is given. Rejects with `DatabaseFileError` or `DiskError`.
 */
export async function openLmdbDatabase(directory: string, options: LmdbOptions = {}): Promise<RawLmdb> {
  const { mustExist = false, isThorough = false, mayBlockLoop = () => true } = options;
  const fileBytes = await checkLmdbFiles(directory, { mustExist, isThorough });
  const freeMin = options.freeBytesMin ?? freeBytesMin;
  const commitWorker = workerFile("commit");
  let thread: CommitThread | undefined;
  try {
    const limits = { mapSize: options.mapSizeBytes ?? initialMapSize(fileBytes), freeMin };
    const startThread =
      commitWorker === undefined
        ? undefined
        : (format: DataFormat) =>
            new CommitThread(commitWorker, { directory, tableNames: tableNamesOf(format), maxDbs, ...limits });
    if (fileBytes === 0) {
      await probeSpace(join(directory, probeFile));
      // Creating the tables is a commit.
      if (!mayBlockLoop()) thread = startThread?.(options.format ?? 1);
      await thread?.request({ kind: "open" });
    }
    await closing;
    const root = open<Uint8Array, Uint8Array>(directory, { ...databaseOptions, mapSize: limits.mapSize });
    const format = storedFormat(root) ?? options.format ?? 1;
    // Or each new table would be a transaction of its own, with two syncs.
    const tables = root.transactionSync(() =>
      tableNamesOf(format).map((name) => root.openDB<Uint8Array, Uint8Array>(name, tableOptions)),
    );
    await syncFile(join(directory, dataFile));
    const database = new LmdbDatabase(
      directory,
      format,
      limits,
      { root, tables },
      { thread, startThread, mayBlockLoop },
    );
    if (options.warms === true && format === 2) database.keepWarm(options.memoryLimitBytes);
    return database;
  } catch (error) {
    await thread?.close();
    throw databaseError("open", directory, await reasonOf(directory, error));
  }
}

function tableNamesOf(format: DataFormat): readonly string[] {
  return format === 1 ? storedTableNames : blockTableNames;
}

/** Undefined for a file without tables. */
function storedFormat(root: RootDatabase<Uint8Array, Uint8Array>): DataFormat | undefined {
  const existing = { ...tableOptions, create: false };
  const has = (name: string): boolean => root.openDB(name, existing) !== undefined;
  if (blockTableNames.some(has)) return 2;
  return storedTableNames.some(has) ? 1 : undefined;
}

/** LMDB's own reason says what could not be done next; that the disk takes nothing more explains it better. */
async function reasonOf(directory: string, error: unknown): Promise<unknown> {
  try {
    await probeSpace(join(directory, probeFile));
    return error;
  } catch (diskError) {
    return diskError;
  }
}

/** lmdb-js crashes the process when a full disk does not take the first pages of a new file. */
async function probeSpace(path: string): Promise<void> {
  try {
    await callOffLoop("writeFile", path, new Uint8Array(probeBytes), { mode: 0o600, flush: true });
  } finally {
    await unlessMissing(callOffLoop("unlink", path), undefined);
  }
}

/** lmdb-js makes a file without a sync. */
async function syncFile(path: string): Promise<void> {
  const fd = await offLoopCalls.open(path, constants.O_RDWR);
  try {
    await offLoopCalls.fsync(fd);
  } finally {
    await offLoopCalls.close(fd);
  }
}

/** What lmdb-js takes, but does not declare. */
interface PinnableTable {
  getBinaryFast(key: Uint8Array, options: { readonly transaction: Transaction }): Buffer | undefined;
}

/** Bytes. */
interface Limits {
  readonly mapSize: number;
  readonly freeMin: number;
}

/** Where commits are made. */
interface Threading {
  /** Present if it was started to create the database. */
  readonly thread: CommitThread | undefined;
  /** Undefined when the thread's program is missing. */
  readonly startThread: ((format: DataFormat) => CommitThread) | undefined;
  readonly mayBlockLoop: () => boolean;
}

class LmdbDatabase implements RawLmdb {
  readonly format: DataFormat;
  readonly keySizeMax: number = keySizeMax;
  prefetcher: Prefetcher | undefined;
  readonly #directory: string;
  readonly #limits: Limits;
  readonly #hasAddressLimit = Number.isFinite(availableAddressSpace());
  readonly #root: RootDatabase<Uint8Array, Uint8Array>;
  readonly #tables: readonly LmdbTable<Uint8Array, Uint8Array>[];
  readonly #guard: TruncationGuard;
  #pageCache: PageCache | undefined;
  #fetchThreads: FetchThreads | undefined;
  readonly #threading: Threading;
  /** Started by the first commit that is not for the loop. */
  #thread: CommitThread | undefined;
  /** In the loop, in a row; see `loopShareMax`. */
  #greedyCommits = 0;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  readonly #pool = new BufferPool<ArrayBuffer>(pooledCountMax);

  constructor(
    directory: string,
    format: DataFormat,
    limits: Limits,
    {
      root,
      tables,
    }: {
      readonly root: RootDatabase<Uint8Array, Uint8Array>;
      readonly tables: readonly LmdbTable<Uint8Array, Uint8Array>[];
    },
    threading: Threading,
  ) {
    this.#threading = threading;
    this.#thread = threading.thread;
    this.#directory = directory;
    this.format = format;
    this.#guard = new TruncationGuard(join(directory, dataFile));
    this.#limits = limits;
    this.#root = root;
    this.#tables = tables;
  }

  /** Begins to read the file into the page cache, and offers to fetch what is not there. */
  keepWarm(memoryLimitBytes: number | undefined): void {
    const path = join(this.#directory, dataFile);
    const pageCache = new PageCache(path, () => this.#guard.fileBytes, memoryLimitBytes);
    const fetchThreads = new FetchThreads({ path, table: blockTableNames[blocksTable] as string });
    const size = new FetchSize();
    this.#pageCache = pageCache;
    this.#fetchThreads = fetchThreads;
    this.prefetcher = {
      // Other work needs Node's thread pool too.
      threads: Math.max(1, Math.min(prefetchThreadsMax, (Number(process.env["UV_THREADPOOL_SIZE"]) || 4) - 1)),
      isCold: () => pageCache.isCold,
      batchBlocksMax: () => size.blocksMax,
      prefetch: async (table, keys) => {
        this.#guard.check();
        pageCache.countFetch(keys.length);
        // Touching the map costs a tenth of a plain read while the pages are cached, and far more when they are not.
        const touch = (): Promise<void> => this.#table(table).prefetch([...keys]);
        // Each thread reserves address space, and V8 aborts when it gets none.
        if (this.#hasAddressLimit) return pageCache.yieldTo(touch());
        const read = pageCache.isMissing ? fetchThreads.fetch(keys) : undefined;
        await size.follow(keys.length, pageCache.yieldTo(read ?? fetchThreads.fetchOnPool(keys, touch)));
      },
    };
    pageCache.check();
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    const store = this.#table(table);
    try {
      this.#guard.check();
      this.#pageCache?.check();
      // The buffer is lmdb-js's own and longer than the value; `length` on it is what was set last.
      const shared = store.getBinaryFast(key);
      return shared === undefined ? undefined : view(shared, shared.length);
    } catch (error) {
      throw databaseError("read", this.#directory, error);
    }
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#guard.check();
    const range = this.#table(table).getRange({ start: lo, ...(hi === undefined ? {} : { end: hi }) });
    try {
      for (const { key, value } of range) {
        if (!visit(key, value)) break;
      }
    } catch (error) {
      // The visitor's own errors are not the database's.
      throw /^MDB_/.test(String((error as Error).message)) ? databaseError("read", this.#directory, error) : error;
    }
  }

  async commit(batch: Batch): Promise<Committed> {
    this.#guard.checkNow();
    if (this.#hasAddressLimit) this.#checkMapGrowth(batch);
    const isForLoop = this.#isForLoop(() => batch.reduce((sum, { length }) => sum + length, 0));
    return isForLoop ? this.#commitInLoop(batch) : this.#commitInWorker(batch, undefined);
  }

  commitOffLoop(
    before: Root,
    batch: Batch,
    options?: BlockCommitOptions,
  ): Promise<Committed & { readonly root: Root }> | undefined {
    this.#guard.checkNow();
    // Under a limit the loop has to see the blocks, whose size says whether the map must grow.
    if (this.#hasAddressLimit || this.#isForLoop(() => blockCost(batch))) return undefined;
    return this.#commitInWorker(batch, before, options) as Promise<Committed & { readonly root: Root }>;
  }

  scrubOffLoop(root: Root, from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubReport> | undefined {
    this.#guard.checkNow();
    if (!this.#canUseWorker) return undefined;
    if (this.#thread === undefined && this.#guard.fileBytes <= loopScrubBytesMax) return undefined;
    return this.#startedThread().request({ kind: "scrub", root, from, bytesMax });
  }

  async #commitInWorker(
    batch: Batch,
    before: Root | undefined,
    { isStaged = false, removal }: BlockCommitOptions = {},
  ): Promise<Committed & { readonly root?: Root }> {
    const copies: Uint8Array[] = [];
    let copiedBytes = 0;
    for (const block of batch) {
      // Those of a large entry together would take too long for one event-loop iteration.
      if (copiedBytes > copiedBytesPerIteration) {
        await setImmediate();
        copiedBytes = 0;
      }
      copies.push(this.#copy(block));
      copiedBytes += block.length;
    }
    const committing = this.#startedThread().request(
      { kind: "commit", batch: copies, root: before, isStaged, removal },
      buffersOf(copies),
    );
    const {
      stats,
      took,
      writtenBytes,
      root,
      batch: returned,
    } = await (this.#pageCache?.yieldTo(committing) ?? committing);
    for (const buffer of buffersOf(returned)) if (buffer.byteLength === pooledBytes) this.#pool.give(buffer);
    this.#guard.checkNow();
    return { ...databaseSize(stats), took, writtenBytes, ...(root === undefined ? {} : { root }) };
  }

  #startedThread(): CommitThread {
    this.#thread ??= this.#threading.startThread?.(this.format);
    assert(this.#thread !== undefined, "the thread is used only if it can be started");
    return this.#thread;
  }

  /** A commit that may outgrow the map is not begun unless there is address space for a larger one. */
  #checkMapGrowth(batch: Batch): void {
    try {
      const { lastPageNumber, pageSize, mapSize } = this.#root.getStats() as TableStats & { readonly mapSize: number };
      const batchBytes = batch.reduce((sum, { length }) => sum + length, 0);
      const fileBytesMax = (lastPageNumber + 1) * pageSize + 2 * batchBytes + this.#limits.freeMin;
      if (fileBytesMax >= mapSize) checkAddressSpace(2 * fileBytesMax);
    } catch (error) {
      throw databaseError("commit", this.#directory, error);
    }
  }

  /** A new worker opens the file by its path, and would make an empty database where that leads to none. */
  get #canUseWorker(): boolean {
    return this.#threading.startThread !== undefined && (this.#thread !== undefined || this.#guard.isInPlace);
  }

  #isForLoop(costBytes: () => number): boolean {
    if (!this.#canUseWorker) return true;
    if (this.#thread !== undefined || !this.#threading.mayBlockLoop()) return false;
    if (this.#greedyCommits >= greedyCommitsMax) return false;
    return costBytes() <= loopBytesMax;
  }

  #commitInLoop(batch: Batch): Committed {
    try {
      const lmdb = { root: this.#root, tables: this.#tables };
      checkSpace(batch, lmdb, { directory: this.#directory, freeMin: this.#limits.freeMin });
      const took = commitBatch(batch, lmdb);
      this.#guard.checkNow();
      const now = performance.now();
      const isGreedy = took.changeMs + took.writeMs > loopShareMax * (now - this.#committedAtMs);
      this.#greedyCommits = isGreedy ? this.#greedyCommits + 1 : 0;
      this.#committedAtMs = now;
      return { ...this.size(), took };
    } catch (error) {
      throw databaseError("commit", this.#directory, error);
    }
  }

  /** A copy for the worker. Reads go on from the original, and LMDB does not take values that lie in shared memory. */
  #copy(block: Uint8Array): Uint8Array {
    if (block.length > pooledBytes || block.length < pooledBytes / 16) return block.slice();
    const copy = new Uint8Array(this.#pool.take() ?? new ArrayBuffer(pooledBytes), 0, block.length);
    copy.set(block);
    return copy;
  }

  lastCommitId(): number {
    this.#guard.check();
    return (this.#root.getStats() as { readonly lastTxnId: number }).lastTxnId;
  }

  isInPlace(): boolean {
    return this.#guard.isInPlace;
  }

  diskFreeBytes(): number | undefined {
    return diskRoomAt(this.#directory)?.freeBytes;
  }

  refresh(): void {
    this.#root.resetReadTxn();
  }

  pin(): PinnedDatabase {
    this.#guard.check();
    const transaction = this.#root.useReadTransaction();
    return {
      get: (table, key) => {
        this.#guard.check();
        this.#pageCache?.check();
        const shared = (this.#table(table) as PinnableTable).getBinaryFast(key, { transaction });
        return shared === undefined ? undefined : view(shared, shared.length);
      },
      scan: (table, lo, hi, visit) => {
        this.#guard.check();
        const end = hi === undefined ? {} : { end: hi };
        for (const { key, value } of this.#table(table).getRange({ start: lo, ...end, transaction })) {
          if (!visit(key, value)) break;
        }
      },
      release: () => transaction.done(),
    };
  }

  size(): DatabaseSize {
    try {
      this.#guard.check();
      return databaseSize(this.#tables.map((table) => table.getStats() as TableStats));
    } catch (error) {
      throw databaseError("read", this.#directory, error);
    }
  }

  /** The last thread that closes a database syncs it, so the loop goes first. */
  async close(): Promise<void> {
    await this.#pageCache?.close();
    await this.#fetchThreads?.close();
    const closed = closing.then(() => this.#root.close()).finally(() => this.#thread?.close());
    closing = Promise.allSettled([closed]).then(() => undefined);
    await closed;
    this.#guard.close();
  }

  #table(table: number): LmdbTable<Uint8Array, Uint8Array> {
    const store = this.#tables[table];
    if (store === undefined) throw new Error(`no table ${table}`);
    return store;
  }
}

/** What turning the rows into blocks costs, in bytes of appended rows; not exact above `loopBytesMax`. */
function blockCost(batch: Batch): number {
  let cost = 0;
  for (const block of batch) {
    cost += block.length;
    for (let at = 0; at < block.length && cost <= loopBytesMax;) {
      const operation = block[at] as number;
      if (operation === (keyTable | deletionFlag)) cost += 4 * rewriteBytes;
      else if (operation !== keyTable) cost += rewriteBytes;
      at += operationHeaderBytes + uint16At(block, at + 1) + int32At(block, at + 3);
    }
  }
  return cost;
}

function buffersOf(batch: Batch): ArrayBuffer[] {
  return batch.map((block) => block.buffer as ArrayBuffer);
}

/** Pages 0 and 1 hold the meta pages. */
const metaPages = 2;

type TreeStats = TableStats["root"];

function pagesOf(tree: TreeStats): number {
  return tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
}

function databaseSize(tables: readonly TableStats[]): DatabaseSize {
  const [first] = tables;
  if (first === undefined) return { sizeBytes: 0, sizeInUseBytes: 0 };
  const { pageSize } = first;
  const used = [...tables, first.root, first.free].reduce((sum, tree) => sum + pagesOf(tree), metaPages);
  // The first page of a table is there from its first row on, which is mostly written by the first start.
  const data = tables.reduce((sum, table) => sum + Math.max(0, pagesOf(table) - 1), 0);
  return {
    sizeBytes: (first.lastPageNumber + 1) * pageSize,
    sizeInUseBytes: used * pageSize,
    unusedBytes: Math.max(0, first.lastPageNumber + 1 - used) * pageSize,
    dataBytes: data * pageSize,
  };
}

/**
 * The first `length` bytes, whatever the length the array claims to have; not a Buffer, whose `slice` does not copy.
 */
function view(bytes: Uint8Array, length: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, length);
}
