/**
 * Fills an empty database with the rows of one that goes on changing. The rows are copied in order, a chunk at a time.
 * What a transaction changes behind the position that has been reached goes to the copy with the next chunk, and what it
 * changes ahead is read later. So no state of one moment is held, and each chunk is appended to the copy.
 */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { type Batch, type Database, keyAfter, type ScrubPosition, tableNames } from "../../database.js";
import { BatchWriter, batchSize, viewOperations } from "./batch.js";
import { BufferPool } from "./buffer-pool.js";
import { ReadAhead } from "./read-ahead.js";

/** Says when long work has to let other work of the event loop come in between. */
export interface Pace {
  readonly isOver: boolean;
  next(): Promise<void>;
}

export interface CopyOptions {
  readonly pace: Pace;
  /** So much is read for each chunk, and up to `chunkBytesMax` while the source grows. */
  readonly chunkBytes: number;
  readonly chunkBytesMax: number;
  /** It is called before each write and each step of the check, and throws to give up. */
  checkpoint(): void;
  /** Runs `work` while the source commits nothing. */
  betweenCommits<Result>(work: () => Promise<Result>): Promise<Result>;
}

const keyTable = tableNames.indexOf("key");
/** So much is read between two looks at the clock. */
const perLook = { rows: 512, bytes: 192 << 10 };
/** What a deletion counts towards the backlog, since a leaf may be rewritten for it. */
const deletionBytes = 2 << 10;
/** Transactions may write this part of what has been read and checked, so that the copy ends under any load. */
const writtenShareMax = 1 / 2;

export class DatabaseCopy {
  readonly #source: Database;
  readonly #target: Database;
  readonly #options: CopyOptions;
  readonly #readAhead: ReadAhead;
  /** Transactions wait while the changes that the target lacks have this size. */
  readonly #backlogBytesMax: number;
  /** What transactions may still write. It accumulates, so a slow chunk does not stop a writer that is slower on average. */
  #creditBytes: number;
  readonly #pool = new BufferPool<Uint8Array>(16);
  /** All earlier tables have been read, and this one up to and including `#lastKey`. */
  #table = 0;
  #lastKey: Uint8Array = emptyBytes;
  /** What transactions have done since the last chunk was begun. `changes` has the part behind the position. */
  #backlog = { changes: new BatchWriter(), bytes: 0, deletions: 0 };
  readonly #waiters: (() => void)[] = [];
  #writing: Promise<unknown> = Promise.resolve();

  constructor(source: Database, target: Database, options: CopyOptions) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
    this.#readAhead = new ReadAhead(source);
    this.#backlogBytesMax = options.chunkBytesMax / 4;
    this.#creditBytes = options.chunkBytesMax;
  }

  /** Copies all rows, and checks what the target has stored. One chunk is read while the one before is written. */
  async run(): Promise<void> {
    const { betweenCommits, checkpoint, pace } = this.#options;
    const read = (): Promise<BatchWriter> => this.#readChunk();
    while (this.#table < tableNames.length) {
      await this.#write(await (this.#source.leaves === undefined ? betweenCommits(read) : read()));
    }
    await this.#writing;
    let from: ScrubPosition | undefined;
    do {
      // The backlog is written before it is full, so that transactions need not wait for that.
      if (2 * this.#backlogBytes >= this.#backlogBytesMax) await this.catchUp();
      const step = await this.#target.integrity?.scrub?.(from, this.#backlogBytesMax);
      this.#advanced(step?.bytes ?? 0);
      from = step?.next;
      if (from !== undefined && pace.isOver) await pace.next();
      checkpoint();
    } while (from !== undefined);
    this.#advanced(Number.POSITIVE_INFINITY);
  }

  /** Takes each batch that the source has committed or staged. One that a chunk has seen already changes nothing. */
  follow(batch: Batch): void {
    const backlog = this.#backlog;
    const bytes = batchSize(batch);
    backlog.bytes += bytes;
    this.#creditBytes -= bytes;
    viewOperations(batch, (table, key, value) => {
      if (table > this.#table || (table === this.#table && compareBytes(key, this.#lastKey) > 0)) return;
      backlog.changes.add(table, key, value);
      if (value === undefined) backlog.deletions++;
    });
  }

  /** Resolves when the source may commit another transaction. */
  whenRelieved(): Promise<void> {
    return this.#isBehind ? new Promise((resolve) => this.#waiters.push(resolve)) : Promise.resolve();
  }

  /** Resolves when the target durably has all that `follow` was given before the call. */
  async catchUp(): Promise<void> {
    await this.#write(this.#takeBacklog());
    await this.#writing;
  }

  /** Resolves when the target may be closed. */
  async end(): Promise<void> {
    this.#takeBacklog();
    this.#advanced(Number.POSITIVE_INFINITY);
    await Promise.allSettled([this.#writing]);
  }

  get #backlogBytes(): number {
    return this.#backlog.changes.size + this.#backlog.deletions * deletionBytes;
  }

  get #isBehind(): boolean {
    return this.#creditBytes <= 0 || this.#backlogBytes >= this.#backlogBytesMax;
  }

  #advanced(bytes: number): void {
    this.#creditBytes += bytes * writtenShareMax;
    this.#relieve();
  }

  #relieve(): void {
    if (!this.#isBehind) for (const resolve of this.#waiters.splice(0)) resolve();
  }

  #takeBacklog(): BatchWriter {
    const { changes } = this.#backlog;
    this.#backlog = { changes: new BatchWriter(this.#pool), bytes: 0, deletions: 0 };
    this.#relieve();
    return changes;
  }

  /** A chunk grows with what was written since the last one, so that the syncs of small chunks do not limit the writers. */
  async #readChunk(): Promise<BatchWriter> {
    const { pace, chunkBytes, chunkBytesMax } = this.#options;
    const bytes = Math.min(chunkBytesMax, chunkBytes + this.#backlog.bytes / writtenShareMax);
    const chunk = this.#takeBacklog();
    const fullSize = chunk.size + bytes;
    this.#source.refresh();
    while (this.#table < tableNames.length && chunk.size < fullSize) {
      const fetching = this.#readAhead.fetch(this.#table, this.#lastKey, perLook);
      if (fetching !== undefined) await fetching;
      if (pace.isOver) await pace.next();
      if (this.#readSome(chunk)) continue;
      this.#table++;
      this.#lastKey = emptyBytes;
    }
    return chunk;
  }

  /** Returns false at the end of the table. */
  #readSome(chunk: BatchWriter): boolean {
    const table = this.#table;
    const from = this.#lastKey;
    const left = { rows: perLook.rows, bytes: Math.min(perLook.bytes, this.#options.chunkBytes) };
    let readBytes = 0;
    const count = (key: Uint8Array, value: Uint8Array): void => {
      left.rows--;
      left.bytes -= key.length + value.length;
      readBytes += key.length + value.length;
    };
    const hasTime = (): boolean => left.rows > 0 && left.bytes > 0;
    const goesOnAfter = (key: Uint8Array): boolean => {
      if (!hasTime()) this.#lastKey = key.slice();
      return hasTime();
    };
    if (table === keyTable && this.#source.leaves !== undefined && this.#target.leaves !== undefined) {
      this.#source.leaves.scan(table, keyAfter(from), (leaf) => {
        chunk.addLeaf(table, leaf);
        for (const { key, value } of leaf.rows) count(key, value);
        return goesOnAfter(leaf.rows.at(-1)?.key ?? from);
      });
    } else {
      this.#source.scan(table, from, undefined, (key, value) => {
        if (compareBytes(key, from) === 0) return true;
        chunk.add(table, key, value);
        count(key, value);
        return goesOnAfter(key);
      });
    }
    this.#advanced(readBytes);
    return !hasTime();
  }

  /** Resolves when the write has begun. Its failure rejects the next one. */
  async #write(chunk: BatchWriter): Promise<void> {
    await this.#writing;
    this.#options.checkpoint();
    if (chunk.operations === 0) return;
    this.#writing = this.#target.commit(chunk.upTo(chunk.place)).then(() => chunk.release());
    void Promise.allSettled([this.#writing]);
  }
}
