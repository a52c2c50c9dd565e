/** The live database, which can be moved to a copy (database-copy.ts) while it serves. */

import { assert } from "@etcd-ts/api";
import type {
  Batch,
  Committed,
  Database,
  DatabaseDamage,
  DatabaseRowVisitor,
  DatabaseSize,
  DataFormat,
  PinnedDatabase,
  RowDigest,
  ScrubPosition,
  ScrubStep,
  WantedRows,
} from "../../database.js";
import { batchSize } from "./batch.js";
import { CommitRefusedError } from "./commit-refused-error.js";
import { DatabaseCopy, type Pace } from "./database-copy.js";
import { type RowStore, rowStoreOf } from "./row-store.js";

export interface MoveOptions {
  readonly pace: Pace;
  /** Default: 1 MiB. */
  readonly chunkBytesMax?: number | undefined;
  /** Called between two chunks; throws to give up. */
  checkpoint(): void;
  /**
   * Both sides hold the same and nothing is committed until this has settled: makes the copy the one that is opened
   * next time. If it fails nobody knows which one that will be, so nothing is committed any more.
   */
  switchOver(): Promise<void>;
}

/** What has been moved away from. */
export interface FormerDatabase {
  readonly database: Database;
  /** Resolves when nobody reads it any more, and it may be closed. */
  readonly unpinned: Promise<void>;
}

/** Each chunk costs syncs, so a large database has larger ones. */
const chunk = { share: 1 / 128, bytesMin: 1 << 20 };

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
      scanLeaves: pinned.scanLeaves,
      scanSizes: pinned.scanSizes,
      isCold: () => pinned.isCold?.() === true,
      fetch: (table, key, wanted) => pinned.fetch?.(table, key, wanted),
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
  onDamage: (error: DatabaseDamage) => void = () => {};
  /** Called right before each commit, with the size of its batch. */
  beforeCommit: (batchBytes: number) => void = () => {};
  /** Called when a commit does not fit on the disk. The commit is tried once more when this has resolved. */
  makeRoom: () => Promise<void> = () => Promise.resolve();
  #place: Place;
  /** Where transactions go as well, while a move is under way. */
  #copy: DatabaseCopy | undefined;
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
    const { pace, checkpoint, chunkBytesMax = chunk.bytesMin } = options;
    const copying = new DatabaseCopy(this.#place.database, copy, {
      pace,
      checkpoint,
      chunkBytes: Math.min(chunkBytesMax, Math.max(chunk.bytesMin, this.size().sizeInUseBytes * chunk.share)),
      chunkBytesMax,
      betweenCommits: (work) => this.#enqueue(work),
    });
    this.#copy = copying;
    try {
      await copying.run();
      for (;;) {
        const former = await this.#enqueue(async () => {
          await copying.catchUp();
          return this.#hasStaged ? undefined : this.#switch(copy, options);
        });
        if (former !== undefined) return former;
        await pace.next();
      }
    } finally {
      this.#copy = undefined;
      await copying.end();
    }
  }

  /** It waits for room and for a copy outside the queue, through which a move must pass. */
  async #commitOrMakeRoom(batch: Batch, options: { readonly isStaged: boolean }): Promise<Committed> {
    const commit = (): Promise<Committed> => this.#enqueue(() => this.#commit(batch, options));
    if (this.#copy !== undefined) await this.#copy.whenRelieved();
    return commit().catch((error: unknown) => {
      if (!(error instanceof CommitRefusedError)) throw error;
      return this.makeRoom().then(commit);
    });
  }

  async #commit(batch: Batch, { isStaged }: { readonly isStaged: boolean }): Promise<Committed> {
    if (this.#failure !== undefined) throw this.#failure;
    this.beforeCommit(batchSize(batch));
    const { database } = this.#place;
    const size = await (isStaged ? database.stage?.(batch) : database.commit(batch));
    assert(size !== undefined, "a database that can stage moves only to one that can");
    this.#hasStaged = isStaged;
    this.#copy?.follow(batch);
    return size;
  }

  async #switch(copy: Database, { checkpoint, switchOver }: MoveOptions): Promise<FormerDatabase> {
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
