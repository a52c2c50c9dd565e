/**
 * The live database, which can be moved while it serves.
 *
 * A move copies all rows in order, a chunk at a time, and carries every transaction committed meanwhile out on both
 * sides. Chunks and transactions take turns, so a chunk is what the database holds between two transactions. Thus,
 * whatever rows have come and gone, after each turn the copy holds the database's rows below the chunk's end as they
 * are; and what it holds above is written by a transaction, removed again by any that removes it, and replaced by its
 * chunk. No read of a single moment is kept open meanwhile, which would keep pages from being used again, and nothing
 * is gathered for later.
 */

import { assert, emptyBytes } from "@etcd-ts/api";
import type { DatabaseDamagedError } from "../checksums/damage.js";
import { BatchWriter } from "./batch.js";
import { CommitRefusedError } from "./commit-refused-error.js";
import {
  type Batch,
  type Committed,
  type Database,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type DataFormat,
  type PinnedDatabase,
  type RowDigest,
  type ScrubPosition,
  type ScrubStep,
  tableNames,
  type WantedRows,
} from "./database.js";
import { type RowStore, rowStoreOf } from "./row-store.js";

/** Tells when long work has to let other work of the loop come in between. */
export interface Pace {
  readonly isOver: boolean;
  next(): Promise<void>;
}

export interface MoveOptions {
  readonly pace: Pace;
  /** @internal Default: the smallest size, 1 MiB. */
  readonly chunkBytesMax?: number | undefined;
  /** Called between two chunks; throws to give up. */
  checkpoint(): void;
  /**
   * Both sides hold the same and nothing is committed until this has settled: makes the copy the one that is opened
   * next time. If it fails nobody knows which one that will be, so nothing is committed any more.
   */
  switchOver(): Promise<void>;
}

interface Chunking extends MoveOptions {
  readonly chunkBytes: number;
}

/** What has been moved away from. */
export interface FormerDatabase {
  readonly database: Database;
  /** Resolves when nobody reads it any more, and it may be closed. */
  readonly unpinned: Promise<void>;
}

/** The copy has all earlier tables, and the rows of this one up to and including the key `behind`. */
interface CopyPosition {
  readonly table: number;
  readonly behind: Uint8Array;
}

/** Each chunk costs syncs and waits for a transaction, so a large database has larger ones. */
const chunk = { share: 1 / 256, bytesMin: 1 << 20 };
/** Rows and bytes read between two looks at the clock. */
const rowsPerLook = 128;
const bytesPerLook = 128 * 1024;

/** A database and how many pinned reads of it there are. */
class Place {
  readonly database: Database;
  readonly rows: RowStore;
  #pins = 0;
  #whenUnpinned: (() => void)[] = [];

  constructor(database: Database) {
    this.database = database;
    this.rows = rowStoreOf(database);
  }

  pin(): PinnedDatabase {
    const pinned = this.database.pin();
    this.#pins++;
    return {
      get: (table, key) => pinned.get(table, key),
      scan: (table, lo, hi, visit) => pinned.scan(table, lo, hi, visit),
      digest: (table, lo, hi) => pinned.digest?.(table, lo, hi),
      startCheck: (table) => pinned.startCheck?.(table),
      release: () => {
        pinned.release();
        this.#pins--;
        if (this.#pins === 0) for (const resolve of this.#whenUnpinned.splice(0)) resolve();
      },
    };
  }

  get pins(): number {
    return this.#pins;
  }

  unpinned(): Promise<void> {
    return this.#pins === 0 ? Promise.resolve() : new Promise((resolve) => this.#whenUnpinned.push(resolve));
  }
}

export class LiveDatabase implements RowStore {
  readonly keySizeMax: number;
  /** Called whenever a read of the database that is live finds damage, before the read throws. */
  onDamage: (error: DatabaseDamagedError) => void = () => {};
  /** Called right before each commit, with the size of its batch. */
  beforeCommit: (batchBytes: number) => void = () => {};
  /** Called when a commit does not fit on the disk. The commit is tried once more when this has resolved. */
  makeRoom: () => Promise<void> = () => Promise.resolve();
  #place: Place;
  /** Where transactions go as well, while a move is under way. */
  #copy: Database | undefined;
  #copyFailure: unknown;
  /** The copy commits what the database only stages, so it must not become the live one until the next commit. */
  #hasStaged = false;
  /** Why nothing may be committed any more. */
  #failure: unknown;
  /** Settles when the last turn asked for so far has ended; never rejects. */
  #queue: Promise<void> = Promise.resolve();

  constructor(database: Database) {
    this.keySizeMax = database.keySizeMax;
    this.#place = this.#placeOf(database);
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.#place.database.get(table, key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#place.database.scan(table, lo, hi, visit);
  }

  get format(): DataFormat | undefined {
    return this.#place.database.format;
  }

  digest(table: number, lo: Uint8Array, hi: Uint8Array | undefined): RowDigest | undefined {
    return this.#place.rows.digest(table, lo, hi);
  }

  /** See `DatabaseIntegrity.scrub`; undefined when the database has none. */
  scrub(from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubStep> | undefined {
    return this.#place.database.integrity?.scrub?.(from, bytesMax);
  }

  isInPlace(): boolean {
    return this.#place.rows.isInPlace();
  }

  blockReads(): number {
    return this.#place.rows.blockReads();
  }

  isCold(): boolean {
    return this.#place.rows.isCold();
  }

  fetch(table: number, key: Uint8Array, wanted: WantedRows): Promise<void> | undefined {
    return this.#place.rows.fetch(table, key, wanted);
  }

  damaged(finding: string): Error {
    return this.#place.rows.damaged(finding);
  }

  diskFreeBytes(): number | undefined {
    return this.#place.rows.diskFreeBytes();
  }

  commit(batch: Batch): Promise<Committed> {
    return this.#commitOrMakeRoom(batch, { isStaged: false });
  }

  get stage(): Database["stage"] {
    if (this.#place.database.stage === undefined) return undefined;
    return (batch) => this.#commitOrMakeRoom(batch, { isStaged: true });
  }

  refresh(): void {
    this.#place.database.refresh();
  }

  pin(): PinnedDatabase {
    return this.#place.pin();
  }

  size(): DatabaseSize {
    return this.#place.database.size();
  }

  /** Reads of a moment that are under way. */
  get openReads(): number {
    return this.#place.pins;
  }

  /** No move may be under way. */
  close(): Promise<void> {
    return this.#enqueue(() => this.#place.database.close());
  }

  /**
   * Moves to `copy`, which is empty and takes keys as long as this one. Resolves when it is the live database; the
   * former one is the caller's. When it rejects, `copy` is the caller's and this database goes on as before, unless it
   * was `switchOver` that failed. One move at a time.
   */
  async moveTo(copy: Database, options: MoveOptions): Promise<FormerDatabase> {
    assert(this.#copy === undefined, "one move at a time");
    assert(copy.keySizeMax === this.keySizeMax, "both databases take the same keys");
    // Not awaited, so that no transaction comes before the first chunk.
    void this.#enqueue(async () => {
      this.#copy = copy;
      this.#copyFailure = undefined;
    });
    try {
      const chunkBytes = Math.max(
        chunk.bytesMin,
        Math.min(options.chunkBytesMax ?? 0, this.size().sizeInUseBytes * chunk.share),
      );
      for (let next: CopyPosition | undefined = { table: 0, behind: emptyBytes }; next !== undefined; ) {
        const from: CopyPosition = next;
        next = await this.#enqueue(() => this.#copyChunk(copy, from, { ...options, chunkBytes }));
        options.checkpoint();
      }
      await readBack(copy, { ...options, chunkBytes });
      for (;;) {
        const former = await this.#enqueue(async () => (this.#hasStaged ? undefined : this.#switch(copy, options)));
        if (former !== undefined) return former;
        await options.pace.next();
        options.checkpoint();
      }
    } finally {
      this.#copy = undefined;
    }
  }

  /** The room is made outside the queue, through which a move must pass to give up its copy. */
  #commitOrMakeRoom(batch: Batch, options: { readonly isStaged: boolean }): Promise<Committed> {
    const commit = (): Promise<Committed> => this.#enqueue(() => this.#commit(batch, options));
    return commit().catch((error: unknown) => {
      if (!(error instanceof CommitRefusedError)) throw error;
      return this.makeRoom().then(commit);
    });
  }

  async #commit(batch: Batch, { isStaged }: { readonly isStaged: boolean }): Promise<Committed> {
    if (this.#failure !== undefined) throw this.#failure;
    this.beforeCommit(batch.reduce((sum, { length }) => sum + length, 0));
    const copy = this.#copy;
    const { database } = this.#place;
    const size = await (isStaged ? database.stage?.(batch) : database.commit(batch));
    assert(size !== undefined, "a database that can stage moves only to one that can");
    this.#hasStaged = isStaged;
    if (copy === undefined) return size;
    try {
      await copy.commit(batch);
    } catch (error) {
      // That is the move's failure, not this commit's.
      this.#copyFailure = error;
      this.#copy = undefined;
    }
    return size;
  }

  /**
   * Returns where the next chunk begins, undefined after the last. A chunk spans tables, because each one costs the syncs
   * of its own commit and waits for those of a transaction.
   */
  async #copyChunk(
    copy: Database,
    from: CopyPosition,
    { pace, chunkBytes }: Chunking,
  ): Promise<CopyPosition | undefined> {
    if (this.#copyFailure !== undefined) throw this.#copyFailure;
    const { database } = this.#place;
    database.refresh();
    const writer = new BatchWriter();
    let position = from;
    while (position.table < tableNames.length && writer.size < chunkBytes) {
      if (pace.isOver) await pace.next();
      position = addRows(database, position, writer);
    }
    if (writer.operations > 0) await copy.commit(writer.upTo(writer.place));
    return position.table < tableNames.length ? position : undefined;
  }

  async #switch(copy: Database, { checkpoint, switchOver }: MoveOptions): Promise<FormerDatabase> {
    if (this.#copyFailure !== undefined) throw this.#copyFailure;
    checkpoint();
    this.#place.database.integrity?.verifyCopy(copy);
    try {
      await switchOver();
    } catch (error) {
      this.#failure = error;
      throw error;
    }
    const former = this.#place;
    copy.refresh();
    this.#place = this.#placeOf(copy);
    return { database: former.database, unpinned: former.unpinned() };
  }

  #placeOf(database: Database): Place {
    if (database.integrity !== undefined) {
      database.integrity.onDamage = (error) => {
        if (this.#place.database === database) this.onDamage(error);
      };
    }
    return new Place(database);
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(work);
    this.#queue = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }
}

/** Adds the rows that are read between two looks at the clock, and returns the position after them. */
function addRows(database: Database, { table, behind }: CopyPosition, writer: BatchWriter): CopyPosition {
  const enough = { rows: writer.operations + rowsPerLook, bytes: writer.size + bytesPerLook };
  let last = behind;
  let isEnd = true;
  database.scan(table, behind, undefined, (key, value) => {
    if (isSame(key, behind)) return true;
    if (writer.operations >= enough.rows || writer.size >= enough.bytes) {
      isEnd = false;
      return false;
    }
    writer.add(table, key, value);
    last = key.slice();
    return true;
  });
  return isEnd ? { table: table + 1, behind: emptyBytes } : { table, behind: last };
}

/** Checks what the copy has stored. Transactions go on meanwhile. */
async function readBack({ integrity }: Database, { pace, checkpoint, chunkBytes }: Chunking): Promise<void> {
  let from: ScrubPosition | undefined;
  do {
    from = (await integrity?.scrub?.(from, chunkBytes))?.next;
    if (from !== undefined && pace.isOver) await pace.next();
    checkpoint();
  } while (from !== undefined);
}

function isSame(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, i) => byte === right[i]);
}
