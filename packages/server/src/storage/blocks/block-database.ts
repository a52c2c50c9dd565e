/**
 * Data format 2: the store of rows over a map of blocks. Each table is a tree of blocks in which
 * every reference carries the checksum of its block, up to one root. Blocks never change: a commit stores new ones,
 * removes those that they replace, and replaces the root, all in one transaction of the raw database.
 *
 * So opening reads only the root and the top of each tree, and yet a block that is damaged, missing, stale or
 * misdirected is found by the first read that needs it. That read throws `DatabaseDamagedError`.
 *
 * A reader of the whole database holds a root, and commits put off the removal of its blocks (retired-blocks.ts).
 *
 * A staged batch only adds blocks, and its root stays in memory. After a crash no root names those blocks, and the next
 * commits, which get the same ids, overwrite them.
 */

import { assert, emptyBytes } from "@etcd-ts/api";
import {
  type Batch,
  type Committed,
  type Database,
  type DatabaseIntegrity,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type Leaves,
  type PinnedDatabase,
  type RowDigest,
  type ScrubPosition,
  type ScrubStep,
  tableNames,
  type WantedRows,
} from "../../database.js";
import { batchSize } from "../backend/batch.js";
import { CommitRefusedError } from "../backend/commit-refused-error.js";
import type { RowStore } from "../backend/row-store.js";
import { DatabaseDamagedError, isDamage, isStructureError } from "../checksums/damage.js";
import { describeCopyDifference, TableDigest } from "../checksums/table-digest.js";
import { BlockDamage, type Codec } from "./block.js";
import { TreeCache } from "./block-cache.js";
import { BlockFetcher } from "./block-fetcher.js";
import type { BlockCommitOptions, BlockMap, ReadTransaction } from "./block-map.js";
import { type BlockSource, readBlock } from "./block-source.js";
import { checkLeaf, packLeaves } from "./copied-leaves.js";
import { portableLz4 } from "./lz4.js";
import { RetiredBlocks } from "./retired-blocks.js";
import { blocksTable, dataBytes, decodeRoot, emptyRoot, type Root, rootKey, rootTable } from "./root.js";
import { type ScrubReport, scrubBlocks } from "./scrub.js";
import type { BlockLimits } from "./tree-builder.js";
import { TreeReader } from "./tree-reader.js";
import { writeBlocks } from "./tree-writer.js";

export interface BlockDatabaseOptions {
  /** The file that errors name. */
  readonly path: string;
  readonly crc32c: Codec["crc32c"];
  /** Default: the portable one. */
  readonly lz4?: Codec["lz4"];
  /** Most bytes of decoded blocks that are kept. */
  readonly cacheBytes?: number | undefined;
  /** For tests, which want deep trees of few rows. */
  readonly limits?: BlockLimits;
}

const defaultCacheBytes = 32 << 20;
/** What an empty database of Go etcd takes. */
const emptyBytesInUse = 16 << 10;
const pageBytes = 4096;
/** Fetched blocks count as being in memory up to 16 times the size of the cache, which is a quarter of a memory limit. */
const cacheBytesPerFetchedBlock = 4 << 10;
/** A fetch has a round for each branch that it meets on the disk. */
const fetchRoundsMax = 16;

/** Takes over `store`. Closes it and rejects with `DatabaseDamagedError` when the root or the top of a tree is damaged. */
export async function openBlocks(store: BlockMap, options: BlockDatabaseOptions): Promise<BlockDatabase> {
  const source = { raw: store, codec: { crc32c: options.crc32c, lz4: options.lz4 ?? portableLz4 } };
  try {
    const root = readRoot(store);
    // An older root names blocks that later commits have removed.
    for (const [table, tree] of root.trees.entries()) if (tree !== undefined) readBlock(source, table, tree.top);
    return new BlockDatabase(store, source, root, options);
  } catch (error) {
    await store.close();
    throw asDamage(options.path, error) ?? error;
  }
}

/** The state of one moment, and how many use it. */
interface SharedPin {
  readonly raw: ReadTransaction;
  readonly reader: TreeReader;
  users: number;
}

export class BlockDatabase implements RowStore, DatabaseIntegrity {
  readonly format = 2;
  readonly keySizeMax: number;
  onDamage: (error: DatabaseDamagedError) => void = () => {};
  readonly leaves: Leaves = {
    scan: (table, lo, visit) => this.#read(() => this.#reader.scanLeaves(table, lo, visit)),
    check: (stored) => checkLeaf(stored, this.#source.codec),
    pack: (batch, visit) => packLeaves(batch, this.#source.codec, this.#options.limits, visit),
  };
  readonly #retired = new RetiredBlocks();
  readonly #store: BlockMap;
  readonly #source: BlockSource;
  readonly #options: BlockDatabaseOptions;
  readonly #cache = new TreeCache();
  readonly #fetcher: BlockFetcher | undefined;
  /** The stored one. */
  #root: Root;
  /** The same with the staged batches; `#reader` reads this one. */
  #latestRoot: Root;
  #reader: TreeReader;
  /**
   * While a commit is under way, reads come from a pin of the state before it: the raw database may already show the
   * commit, which has removed blocks that the old root names.
   */
  #beforeCommit: SharedPin | undefined;
  /** After a failed commit nobody knows which root is on disk, so no other commit may follow. */
  #failure: unknown;
  /** Commits and steps of a scrub run one after the other. Settles when the last one has ended; never rejects. */
  #queue: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(store: BlockMap, source: BlockSource, root: Root, options: BlockDatabaseOptions) {
    this.keySizeMax = store.keySizeMax;
    this.#store = store;
    this.#source = source;
    this.#options = options;
    this.#root = root;
    this.#latestRoot = root;
    this.#reader = this.#readerOf(root);
    this.#retired.load(store, root, 0);
    const rememberedMax = (options.cacheBytes ?? defaultCacheBytes) / cacheBytesPerFetchedBlock;
    this.#fetcher = store.prefetcher && new BlockFetcher(store.prefetcher, { nextId: root.nextId, rememberedMax });
  }

  get integrity(): DatabaseIntegrity {
    return this;
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#reader.get(table, key);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#read(() => this.#reader.scan(table, lo, hi, visit));
  }

  digest(table: number, lo: Uint8Array, hi: Uint8Array | undefined): RowDigest {
    const committed = this.#beforeCommit?.reader ?? new TreeReader(this.#source, this.#root, this.#cache);
    return this.#read(() => committed.digest(table, lo, hi));
  }

  /** Reads see the commit when it has resolved, without `refresh`. */
  commit(batch: Batch): Promise<Committed> {
    return this.#enqueue(() => this.#commit(batch, { removal: this.#retired.removalFor(batchSize(batch)) }));
  }

  /** Blocks without any root would look like damage, so the first batch cannot be staged. */
  get stage(): Database["stage"] {
    if (this.#root === emptyRoot) return undefined;
    return (batch) => this.#enqueue(() => this.#commit(batch, { isStaged: true }));
  }

  refresh(): void {}

  /** A commit that is under way already removes blocks of the stored root, so a pin then shares its read transaction. */
  pin(): PinnedDatabase {
    const shared = this.#beforeCommit;
    if (shared === undefined) {
      return this.#pinOf(new TreeReader(this.#source, this.#root, this.#cache), this.#retired.hold(this.#root));
    }
    shared.users++;
    return this.#pinOf(shared.reader, () => release(shared));
  }

  size(): DatabaseSize {
    return this.#sizeOf(this.#read(() => this.#store.size()));
  }

  blockReads(): number {
    return this.#cache.misses;
  }

  isCold(): boolean {
    return this.#store.prefetcher?.isCold() === true;
  }

  fetch(table: number, key: Uint8Array, wanted: WantedRows): Promise<void> | undefined {
    return this.#fetch(() => this.#reader, table, key, wanted);
  }

  /** Each round asks `readerNow` again, because a commit or a release may have ended the last round's reader. */
  #fetch(
    readerNow: () => TreeReader | undefined,
    table: number,
    key: Uint8Array,
    wanted: WantedRows,
    rounds: number = fetchRoundsMax,
  ): Promise<void> | undefined {
    const fetcher = this.#fetcher;
    const reader = readerNow();
    if (fetcher === undefined || reader === undefined || this.#isClosed || rounds === 0) return undefined;
    try {
      const { ids, isComplete } = reader.missingBlocks(table, key, wanted, (id) => fetcher.isInMemory(id));
      const [first, ...others] = ids.map((id) => fetcher.fetch(id, wanted.reader));
      const fetched = others.length === 0 ? first : Promise.all([first, ...others]).then(() => {});
      if (isComplete) return fetched;
      const kept = key.slice();
      return fetched?.then(() =>
        wanted.reader.hasEnded?.() ? undefined : this.#fetch(readerNow, table, kept, wanted, rounds - 1),
      );
    } catch {
      // The read meets the same error, and reports it.
      return undefined;
    }
  }

  damaged(finding: string): Error {
    return this.#reported(new BlockDamage(finding)) as Error;
  }

  isInPlace(): boolean {
    return this.#store.isInPlace?.() ?? true;
  }

  diskFreeBytes(): number | undefined {
    return this.#store.diskFreeBytes?.();
  }

  close(): Promise<void> {
    return this.#enqueue(async () => {
      this.#isClosed = true;
      if (this.#fetcher !== undefined) await this.#fetcher.close();
      // A failed commit leaves its pin.
      this.#endCommit();
      return this.#store.close();
    });
  }

  tableDigests(): readonly RowDigest[] {
    return tableNames.map((_, table) => this.#root.trees[table]?.top ?? new TableDigest());
  }

  verifyCopy(copy: Database): void {
    const difference = describeCopyDifference(this, copy);
    if (difference !== undefined) throw this.#reported(new BlockDamage(difference));
  }

  async scrub(from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubStep> {
    const { next, bytes, findings } = await this.findDamage(from, bytesMax);
    if (findings[0] !== undefined) throw this.#reported(new BlockDamage(findings[0].text));
    return { next, bytes };
  }

  /** As `scrub`, but damaged blocks and rows are listed, and the step goes on after them. */
  findDamage(from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubReport> {
    return this.#enqueue(async () => {
      if (this.#isClosed || this.#failure !== undefined) return { next: from ?? firstPosition, bytes: 0, findings: [] };
      try {
        const offLoop = this.#store.scrubOffLoop?.(this.#root, from, bytesMax);
        return offLoop === undefined ? scrubBlocks(this.#source, this.#root, from, bytesMax) : await offLoop;
      } catch (error) {
        throw this.#reported(error);
      }
    });
  }

  async #commit(batch: Batch, options: BlockCommitOptions): Promise<Committed> {
    if (this.#failure !== undefined) throw this.#failure;
    const { isStaged = false, removal } = options;
    const firstId = this.#latestRoot.nextId;
    try {
      const pin = this.#newPin();
      pin.users++;
      this.#beforeCommit = pin;
      this.#reader = new TreeReader({ raw: pin.raw, codec: this.#source.codec }, this.#latestRoot, this.#cache);
      const { root, ...committed } = await (this.#store.commitOffLoop?.(this.#latestRoot, batch, options) ??
        this.#commitOnLoop(batch, options));
      this.#endCommit();
      this.#store.refresh();
      if (!isStaged) this.#root = root;
      this.#latestRoot = root;
      this.#fetcher?.committed(root.nextId);
      this.#reader = this.#readerOf(root);
      if (removal !== undefined) {
        this.#retired.removed(removal);
        if (removal.keptBelowId > 0) this.#retired.load(this.#store, root, firstId);
      }
      return { ...committed, ...this.#sizeOf(committed) };
    } catch (error) {
      if (error instanceof CommitRefusedError) {
        this.#endCommit();
        this.#reader = this.#readerOf(this.#latestRoot);
        if (removal === undefined || removal.expired.length === 0) throw error;
        // Removing blocks takes room too, and can wait.
        return this.#commit(batch, { removal: { ...removal, expired: [] } });
      }
      this.#failure = this.#reported(error);
      throw this.#failure;
    }
  }

  #endCommit(): void {
    if (this.#beforeCommit !== undefined) release(this.#beforeCommit);
    this.#beforeCommit = undefined;
  }

  async #commitOnLoop(rows: Batch, options: BlockCommitOptions): Promise<Committed & { readonly root: Root }> {
    const { batch, root } = writeBlocks(this.#source, this.#latestRoot, rows, {
      ...options,
      limits: this.#options.limits,
      freeBytes: this.diskFreeBytes(),
    });
    return { ...(await this.#store.commit(batch)), writtenBytes: batchSize(batch), root };
  }

  #readerOf(root: Root): TreeReader {
    this.#cache.resize(this.#options.cacheBytes ?? defaultCacheBytes, dataBytes(root.trees));
    return new TreeReader(this.#source, root, this.#cache);
  }

  #pinOf(reader: TreeReader, end: () => void): PinnedDatabase {
    let isReleased = false;
    const read = <Result>(work: () => Result): Result => {
      // Its blocks may be gone, which must not be taken for damage.
      assert(!isReleased, "a released pin is not read");
      return this.#read(work);
    };
    return {
      get: (table, key) => read(() => reader.get(table, key)),
      scan: (table, lo, hi, visit) => read(() => reader.scan(table, lo, hi, visit)),
      scanLeaves: (table, lo, visit) => read(() => reader.scanLeaves(table, lo, visit)),
      scanSizes: (table, lo, visit) => read(() => reader.scanSizes(table, lo, visit)),
      isCold: () => this.isCold(),
      fetch: (table, key, wanted) => this.#fetch(() => (isReleased ? undefined : reader), table, key, wanted),
      digest: (table, lo, hi) => read(() => reader.digest(table, lo, hi)),
      release: () => {
        if (!isReleased) end();
        isReleased = true;
      },
    };
  }

  #newPin(): SharedPin {
    const raw = this.#store.pin();
    return { raw, reader: new TreeReader({ raw, codec: this.#source.codec }, this.#root, this.#cache), users: 0 };
  }

  /** Sizes before compression, so that the quota, alerts and rules for defragmentation mean what they do in Go etcd. */
  #sizeOf(raw: DatabaseSize): DatabaseSize {
    const inPages = (bytes: number): number => emptyBytesInUse + Math.ceil(bytes / pageBytes) * pageBytes;
    const data = dataBytes(this.#root.trees);
    return {
      sizeBytes: Math.max(inPages(this.#root.peakBytes), raw.sizeBytes),
      sizeInUseBytes: inPages(data),
      dataBytes: data,
      fileBytes: raw.sizeBytes,
      unusedBytes: raw.unusedBytes === undefined ? undefined : raw.unusedBytes + this.#retired.bytes,
    };
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  #read<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      throw this.#reported(error);
    }
  }

  /** What to throw for `error`. Damage is reported first. */
  #reported(error: unknown): unknown {
    const damage = asDamage(this.#options.path, error);
    if (damage !== undefined) this.onDamage(damage);
    return damage ?? error;
  }
}

const firstPosition: ScrubPosition = { table: 0, key: emptyBytes };

function readRoot(store: BlockMap): Root {
  const stored = store.get(rootTable, rootKey);
  if (stored !== undefined) return decodeRoot(stored);
  store.scan(blocksTable, emptyBytes, undefined, () => {
    throw new BlockDamage("its root is missing");
  });
  return emptyRoot;
}

function release(pin: SharedPin): void {
  if (--pin.users === 0) pin.raw.release();
}

/** Undefined for an error that is no damage, or that was reported before. */
function asDamage(path: string, error: unknown): DatabaseDamagedError | undefined {
  if (error instanceof BlockDamage) return new DatabaseDamagedError(path, error.message);
  if (isDamage(error) || !isStructureError(error)) return undefined;
  return new DatabaseDamagedError(path, `it cannot be read (${error.message})`, { cause: error });
}
