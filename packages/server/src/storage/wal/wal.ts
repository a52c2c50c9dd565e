/**
 * The write-ahead log of a member, in etcd's format: Raft's state is made durable here before a message relies on it.
 *
 * - One write and one fdatasync for everything that was saved since the last one began. A hard state whose commit index
 *   alone changed needs no sync and is written with the next thing that does.
 * - Each of these batches begins with a checksum record (tail.ts says why).
 * - A segment that has reached its size is ended before the next save: it is truncated after its last record and
 *   synced; the
 *   next one is written and synced under a temporary name, then renamed, then the directory is synced. So only the
 *   newest
 *   segment can end in a torn write.
 * - After a failed write or sync the state of the file is unknown: every later call fails with the same error, and the
 *   member must stop. Opening the log rewrites its last batch before relying on it, since the page cache
 *   may show bytes that never reached the disk.
 *  Source: etcd server/storage/wal/wal.go.
 */

import { assert } from "@etcd-ts/api";
import {
  type ConfState,
  type Entry,
  emptyHardState,
  equalHardStates,
  type HardState,
  isEmptyHardState,
} from "@etcd-ts/raft";
import type { Disk, DiskLock, Env, FileState } from "../../env.js";
import { WalError } from "./errors.js";
import { writeFirstSegment } from "./first-segment.js";
import { Framer } from "./framer.js";
import { WalHistory } from "./history.js";
import { assertConsecutive, assertMayFollow } from "./invariants.js";
import { type LogContents, listSegments, readLog, type SegmentsRead, segmentsFrom } from "./log-reader.js";
import type { SnapshotMark } from "./messages.js";
import { isPreallocatedName, joinPath, type SegmentName, segmentName } from "./names.js";
import { byCountOnly, Purger, type Retention } from "./purge.js";
import type { ReplayStart } from "./replay.js";
import { SegmentPreallocator } from "./segment-preallocator.js";
import { SegmentWriter } from "./segment-writer.js";
import { copyTornSegment } from "./torn-copy.js";

/** The same as in etcd: 64 MB, not 64 MiB. */
export const defaultSegmentSizeBytes = 64_000_000;

export type WalEnv = Pick<Env, "disk" | "digest" | "logger">;

export interface WalOptions {
  /** A segment is ended by the first save after it has reached this size. */
  readonly segmentSizeBytes?: number;
}

export interface OpenOptions extends WalOptions {
  /**
   * The backend durably holds the effects of the entries up to this index, so a log that ends earlier has lost entries.
   */
  readonly durableIndex?: number;
  /** The segments that `findLatestMark` has read. The directory must have stayed locked since. */
  readonly read?: SegmentsRead;
  /** Sees the log before anything on disk is changed, and throws to refuse it. */
  readonly check?: (contents: LogContents) => void;
}

/** A place in a log: a segment's sequence number, and a byte of that segment. */
export interface LogPosition {
  readonly sequence: number;
  readonly offset: number;
}

export interface OpenedWal {
  readonly wal: Wal;
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  /** The entries after the snapshot record at which the log was opened. */
  readonly entries: readonly Entry[];
}

/** The writer's state, which the header of a new segment needs. */
interface Position {
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  readonly lastIndex: number;
}

/** What is written in one segment by one flush. `begins` names the segment when it is a new one. */
interface Piece {
  readonly begins: SegmentName | undefined;
  readonly parts: readonly Uint8Array[];
}

export class Wal {
  /** Reads the committed entries that have not been purged. */
  readonly history: WalHistory;
  /** Returns what `save` has to wait for before it takes these entries. Whoever sets it makes one `save` at a time. */
  beforeSave: ((entries: readonly Entry[]) => Promise<void> | undefined) | undefined;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segmentSizeBytes: number;
  readonly #framer: Framer;
  readonly #preallocator: SegmentPreallocator;
  readonly #purger: Purger;
  readonly #metadata: Uint8Array;
  /** Older segments whose locks are held, oldest first. */
  readonly #older: { readonly name: SegmentName; readonly lock: DiskLock; readonly sizeBytes?: number }[];
  #segment: SegmentWriter;
  #hardState: HardState;
  /** Whether `#hardState` has not been framed yet. If it needs no sync, it is written with the next batch that does. */
  #stateWaits = false;
  #lastIndex: number;
  /** Index of the last snapshot that another member sent; 0 when none was received since the log was opened. */
  #receivedIndex = 0;
  /** The segment for which records are being framed, which may not exist yet, and the end of its framed bytes. */
  #framedName: SegmentName;
  #framedOffset: number;
  /** Whether the next record follows a sync, so that a checksum record must precede it. */
  #markDue = false;
  readonly #pieces: Piece[] = [];
  #pieceBegins: SegmentName | undefined;
  #flush: Promise<void> | undefined;
  #nextFlush: Promise<void> | undefined;
  #failure: Error | undefined;
  #closed = false;
  #endAtClose: LogPosition | undefined;

  private constructor(options: {
    readonly env: WalEnv;
    readonly directory: string;
    readonly segmentSizeBytes: number;
    readonly crc: number;
    readonly segment: SegmentWriter;
    readonly older: readonly { readonly name: SegmentName; readonly lock: DiskLock }[];
    readonly position: Position;
  }) {
    this.#disk = options.env.disk;
    this.#directory = options.directory;
    this.#segmentSizeBytes = options.segmentSizeBytes;
    this.#framer = new Framer(options.env.digest, options.crc);
    this.#preallocator = new SegmentPreallocator(options.env.disk, options.directory, options.segmentSizeBytes);
    this.#purger = new Purger(options.env.disk, options.directory, options.segmentSizeBytes);
    this.history = new WalHistory({
      disk: options.env.disk,
      digest: options.env.digest,
      directory: options.directory,
      segmentSizeBytes: options.segmentSizeBytes,
      syncedEnd: () => this.syncedEnd,
    });
    this.#metadata = options.position.metadata;
    this.#hardState = options.position.hardState;
    this.#lastIndex = options.position.lastIndex;
    this.#segment = options.segment;
    this.#framedName = options.segment.name;
    this.#framedOffset = options.segment.offset;
    this.#older = [...options.older];
    options.segment.startFilling(options.segmentSizeBytes);
  }

  /** Whether a write is under way. */
  get isFlushing(): boolean {
    return this.#flush !== undefined;
  }

  /** Whether there is a log in the directory. */
  static async exists(disk: Disk, directory: string): Promise<boolean> {
    return (await listSegments(disk, directory)).length > 0;
  }

  /** Removes a log that is not open and on which no message to a peer or a client has relied. The directory stays. */
  static async remove(disk: Disk, directory: string): Promise<void> {
    if (!(await disk.exists(directory))) return;
    // The segments go last, so that the next start repeats an interrupted removal.
    for (const name of await disk.list(directory)) {
      if (isPreallocatedName(name) || name.endsWith(".wal.broken")) await disk.remove(joinPath(directory, name));
    }
    for (const { name } of await listSegments(disk, directory)) await disk.remove(joinPath(directory, name));
    await disk.syncDirectory(directory);
  }

  /** Creates a log with nothing in it but `metadata`. A crash leaves either a whole one or none. */
  static async create(env: WalEnv, directory: string, metadata: Uint8Array, options: WalOptions = {}): Promise<Wal> {
    const { disk, digest } = env;
    const framer = new Framer(digest, 0);
    framer.checksum();
    framer.metadata(metadata);
    framer.snapshot({ index: 0, term: 0, confState: undefined });
    framer.checksum();
    const name: SegmentName = { name: segmentName(0, 0), sequence: 0, index: 0 };
    const offset = framer.size;
    await writeFirstSegment(disk, directory, name.name, framer.take());
    const lock = await lockSegment(disk, directory, name);
    const file = await disk.open(joinPath(directory, name.name), "write");
    return new Wal({
      env,
      directory,
      segmentSizeBytes: options.segmentSizeBytes ?? defaultSegmentSizeBytes,
      crc: framer.crc,
      segment: new SegmentWriter({ name, file, lock, offset }),
      older: [],
      position: { metadata, hardState: emptyHardState, lastIndex: 0 },
    });
  }

  /**
   * Opens the log for writing at a snapshot record (from `findLatestMark`, or index 0 for the beginning). A torn write
   * is truncated, after a copy of the segment has been saved as `.broken` if the disk has room.
   */
  static async open(env: WalEnv, directory: string, start: ReplayStart, options: OpenOptions = {}): Promise<OpenedWal> {
    const { disk, digest } = env;
    const segments = segmentsFrom(directory, await listSegments(disk, directory), start.index);
    const locks: DiskLock[] = [];
    try {
      for (const segment of segments) locks.push(await lockSegment(disk, directory, segment));
      const contents = await readLog(disk, digest, directory, segments, start, options.read);
      assertConsecutive(contents.entries, start.index + 1);
      assert((contents.entries.at(-1)?.index ?? 0) <= contents.lastIndex, "no replaced entry is returned");
      options.check?.(contents);
      const { end, lastIndex } = contents;
      const path = joinPath(directory, end.segment.name);
      if (lastIndex < (options.durableIndex ?? 0)) {
        const reason = `the log ends at index ${lastIndex}, before index ${options.durableIndex} of the backend`;
        throw new WalError("incomplete", reason, path, end.offset);
      }
      for (const name of await disk.list(directory)) {
        if (isPreallocatedName(name)) await disk.remove(joinPath(directory, name));
      }
      // A process that was killed may have renamed a segment, or made the directory, and not synced its name.
      await disk.syncDirectory(directory);
      await disk.makeDirectory(directory);
      if (end.torn) {
        env.logger.log("warn", "repairing the torn end of the log", { path, offset: end.offset });
        await copyTornSegment(env, { directory, path });
      }
      const written = await rewriteTail(env, directory, contents);
      const file = await disk.open(path, "write");
      const lastLock = locks.pop();
      if (lastLock === undefined) throw new WalError("incomplete", "no segments", directory);
      const wal = new Wal({
        env,
        directory,
        segmentSizeBytes: options.segmentSizeBytes ?? defaultSegmentSizeBytes,
        crc: end.crc,
        segment: new SegmentWriter({ name: end.segment, file, lock: lastLock, offset: written }),
        older: locks.map((lock, i) => ({ name: segments[i] ?? end.segment, lock })),
        position: contents,
      });
      return { wal, metadata: contents.metadata, hardState: contents.hardState, entries: contents.entries };
    } catch (error) {
      for (const lock of locks) await lock.release();
      throw error;
    }
  }

  get metadata(): Uint8Array {
    return this.#metadata;
  }

  /** Of the log's disk; undefined where that is unknown. */
  freeBytes(): number | undefined {
    return this.#disk.freeBytes?.(this.#directory);
  }

  /** Where the synced records end. */
  get syncedEnd(): LogPosition {
    return { sequence: this.#segment.name.sequence, offset: this.#segment.offset };
  }

  /** The end of the records that other members may rely on. It is set once the log has closed without a failure. */
  get endAtClose(): LogPosition | undefined {
    return this.#endAtClose;
  }

  /** The index in the newest segment's name. After a snapshot record at or above it, a start reads no other segment. */
  get newestSegmentIndex(): number {
    return this.#segment.name.index;
  }

  /** Index of the last entry or snapshot record saved. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /**
   * Persists entries, then the hard state. Resolves when all that must survive a crash is synced. Unless `beforeSave`
   * is set, entries are copied at once and calls need not wait for each other. False when nothing had to be written: a
   * commit index alone waits for the next write.
   */
  async save(hardState: HardState | undefined, entries: readonly Entry[]): Promise<boolean> {
    // Nothing may be written between a received snapshot and the hard state that covers it.
    const wait = this.#receivedIndex > this.#hardState.commit ? undefined : this.beforeSave?.(entries);
    if (wait !== undefined) await wait;
    this.#check();
    if (!this.#frame(hardState, entries)) return false;
    await this.#flushFramed();
    return true;
  }

  /**
   * Records a hard state in which only the commit index is new. It needs no sync and is written with the next batch.
   * Returns false, and records nothing, if the state must be saved.
   */
  note(hardState: HardState): boolean {
    this.#check();
    const state = this.#newest(hardState);
    if (this.#needsSync(state)) return false;
    assertMayFollow(this.#hardState, this.#lastIndex, [], state);
    this.#keep(state);
    return true;
  }

  /** Whether `saveNow` can be called: nothing is being written and the segment is not full. */
  get canSaveNow(): boolean {
    const isIdle = this.#flush === undefined && this.#nextFlush === undefined;
    return isIdle && this.#framedOffset < this.#segmentSizeBytes && this.#segment.canWriteNow(inLoopBytesMax);
  }

  /** Like `save`, but blocks the event loop until the data is synced. Takes at most `inLoopBytesMax` framed bytes. */
  saveNow(hardState: HardState | undefined, entries: readonly Entry[]): boolean {
    this.#check();
    assert(this.#flush === undefined, "one write is in progress at a time");
    if (!this.#frame(hardState, entries)) return false;
    this.#endPiece();
    this.#markDue = true;
    try {
      for (const piece of this.#pieces.splice(0)) this.#segment.writeAndSyncNow(piece.parts);
      this.#written();
    } catch (error) {
      throw this.#fail(error);
    }
    return true;
  }

  /** Makes it durable that the entries up to `index` are committed. They must have been saved. */
  async saveCommit(index: number): Promise<void> {
    this.#check();
    // A received snapshot has replaced those entries, and nothing may be written before the hard state that covers it.
    if (index <= this.#receivedIndex) return;
    assert(index <= this.#lastIndex, "only a saved entry is recorded as committed");
    if (index > this.#hardState.commit || this.#stateWaits) {
      this.#begin();
      this.#raiseCommit(index);
      this.#frameState();
      await this.#flushFramed();
    } else await (this.#nextFlush ?? this.#flush);
  }

  /** Records that the backend holds the state at `mark`; synced. `confState` must be given for index > 0. */
  async saveSnapshot(mark: SnapshotMark & { readonly confState: ConfState }): Promise<void> {
    this.#check();
    assert(mark.index > 0, "the empty state is marked when the log is created");
    // The log could not be opened at this record, because it lacks the entries from there to the received snapshot.
    if (mark.index <= this.#receivedIndex) return;
    this.#begin();
    // A snapshot record is valid only once a hard state's commit index covers it, and that hard state may not be saved
    // yet.
    if (mark.index <= this.#lastIndex) this.#raiseCommit(mark.index);
    this.#frameState();
    this.#framer.snapshot(mark);
    this.#lastIndex = Math.max(this.#lastIndex, mark.index);
    await this.#flushFramed();
  }

  /**
   * Records a snapshot that another member sent. The log restarts after it, and any existing entries beyond it belong
   * to a diverged history. The record becomes valid once a hard state that covers it is saved, and nothing else may be
   * saved before that.
   */
  async saveReceivedSnapshot(mark: SnapshotMark & { readonly confState: ConfState }): Promise<void> {
    this.#check();
    assert(mark.index > this.#hardState.commit, "a received state is ahead of this log's");
    this.#begin();
    this.#frameState();
    this.#framer.snapshot(mark);
    this.#lastIndex = mark.index;
    this.#receivedIndex = mark.index;
    await this.#flushFramed();
  }

  /**
   * Unlocks the segments that hold no entry after `index`, so that they can be purged. `index` must not be above the
   * backend's durable index.
   */
  async releaseTo(index: number): Promise<void> {
    const names = [...this.#older.map((segment) => segment.name), this.#segment.name];
    const firstAtOrBehind = names.findIndex((name) => name.index >= index);
    const keepFrom = Math.max((firstAtOrBehind < 0 ? names.length : firstAtOrBehind) - 1, 0);
    for (const segment of this.#older.splice(0, Math.min(keepFrom, this.#older.length))) await segment.lock.release();
  }

  /**
   * Deletes the oldest segments beyond `segmentsMax` (0 = any count) or beyond `retention`, up to the first that is
   * still held; returns how many.
   */
  purge(segmentsMax: number, retention: Retention = byCountOnly): Promise<number> {
    return this.#purger.purge(segmentsMax, retention);
  }

  /**
   * Throws `WalError` if a segment that a restart needs is truncated or not under its name: writes to the open file would
   * succeed and be lost. The log has failed then. Also done after each sync, before that is reported.
   */
  checkInPlace(): void {
    if (this.#closed) return;
    this.#checkState(this.#segment.name, this.#segment.state(inPlaceAgeMsMax));
    for (const { name, lock, sizeBytes } of this.#older)
      this.#checkState(name, lock.state?.(inPlaceAgeMsMax, sizeBytes));
  }

  #checkState({ name }: SegmentName, state: FileState | undefined): void {
    if (state === undefined || state === "in place") return;
    const change = state === "removed" ? "deleted, moved or replaced" : state;
    const reason = `a file of the write-ahead log was ${change} while the member was running`;
    throw this.#fail(new WalError(state, reason, joinPath(this.#directory, name)));
  }

  /** Writes what is pending, and closes the log. */
  async close(): Promise<void> {
    if (this.#closed) return;
    const end = this.syncedEnd;
    try {
      if (this.#failure === undefined && this.#stateWaits) {
        this.#begin();
        this.#frameState();
      }
      if (this.#failure !== undefined) return;
      await this.#flushFramed();
      this.#endAtClose = end;
    } finally {
      this.#closed = true;
      // Stop purging first, because only the locks protect the segments that the next start needs.
      await this.#purger.close();
      await this.#preallocator.close();
      await this.#segment.close();
      await this.#segment.handOverLock().release();
      for (const segment of this.#older.splice(0)) await segment.lock.release();
    }
  }

  /** Frames a save; false when nothing of it needs to be written now. */
  #frame(hardState: HardState | undefined, entries: readonly Entry[]): boolean {
    const state = hardState === undefined ? this.#hardState : this.#newest(hardState);
    assertMayFollow(this.#hardState, this.#lastIndex, entries, state);
    const needsSync = entries.length > 0 || this.#needsSync(state);
    if (needsSync) {
      // Begin before the state is updated, because a new segment's header must hold the previous hard state.
      this.#begin();
      for (const entry of entries) this.#framer.entry(entry);
      this.#lastIndex = entries.at(-1)?.index ?? this.#lastIndex;
    }
    this.#keep(state);
    if (needsSync) this.#frameState();
    return needsSync;
  }

  /** The commit index never falls. */
  #newest(given: HardState): HardState {
    const known = this.#hardState;
    if (isEmptyHardState(given)) return known;
    return { term: given.term, vote: given.vote, commit: Math.max(given.commit, known.commit) };
  }

  #needsSync({ term, vote, commit }: HardState): boolean {
    const known = this.#hardState;
    // A received snapshot is acknowledged once it is saved, and its record is valid only under a commit index that
    // covers it.
    const coversReceived = known.commit < this.#receivedIndex && commit >= this.#receivedIndex;
    return term !== known.term || vote !== known.vote || coversReceived;
  }

  #keep(state: HardState): void {
    if (!equalHardStates(state, this.#hardState)) this.#stateWaits = true;
    this.#hardState = state;
  }

  /**
   * Begins a batch with the next segment's header if this one is full, or else with a checksum record if one is due.
   */
  #begin(): void {
    if (this.#framedOffset + this.#framer.size >= this.#segmentSizeBytes) this.#beginSegment();
    else if (this.#markDue) this.#framer.checksum();
    this.#markDue = false;
  }

  #raiseCommit(index: number): void {
    if (index <= this.#hardState.commit) return;
    this.#hardState = { ...this.#hardState, commit: index };
    this.#stateWaits = true;
  }

  #frameState(): void {
    if (!this.#stateWaits) return;
    this.#framer.state(this.#hardState);
    this.#stateWaits = false;
  }

  #beginSegment(): void {
    this.#endPiece();
    const sequence = this.#framedName.sequence + 1;
    const index = this.#lastIndex + 1;
    this.#framedName = { name: segmentName(sequence, index), sequence, index };
    this.#framedOffset = 0;
    this.#pieceBegins = this.#framedName;
    this.#framer.checksum();
    this.#framer.metadata(this.#metadata);
    if (!isEmptyHardState(this.#hardState)) this.#framer.state(this.#hardState);
    this.#stateWaits = false;
    this.#framer.checksum();
  }

  #endPiece(): void {
    if (this.#framer.size === 0) return;
    this.#framedOffset += this.#framer.size;
    this.#pieces.push({ begins: this.#pieceBegins, parts: this.#framer.take() });
    this.#pieceBegins = undefined;
  }

  /** Resolves when everything framed so far is synced. One flush runs at a time, and at most one more waits for it. */
  #flushFramed(): Promise<void> {
    if (this.#nextFlush !== undefined) return this.#nextFlush;
    if (this.#flush === undefined) return this.#startFlush();
    this.#nextFlush = this.#flush.then(() => {
      this.#nextFlush = undefined;
      return this.#startFlush();
    });
    return this.#nextFlush;
  }

  #startFlush(): Promise<void> {
    this.#endPiece();
    this.#markDue = true;
    const flush = this.#writePieces(this.#pieces.splice(0)).finally(() => {
      if (this.#flush === flush) this.#flush = undefined;
    });
    this.#flush = flush;
    return flush;
  }

  async #writePieces(pieces: readonly Piece[]): Promise<void> {
    try {
      for (const piece of pieces) {
        if (piece.begins !== undefined) await this.#startSegment(piece.begins, piece.parts);
        else await this.#segment.writeAndSync(piece.parts);
      }
      this.#written();
    } catch (error) {
      throw this.#fail(error);
    }
  }

  #written(): void {
    this.checkInPlace();
    // Records that were framed during the write still need the block.
    if (this.#framer.size === 0 && this.#pieces.length === 0) {
      assert(this.#segment.offset === this.#framedOffset, "every framed byte is written once");
      this.#framer.rewind();
    }
    if (this.#segment.offset > this.#segmentSizeBytes / 2) this.#preallocator.prepare();
  }

  async #startSegment(name: SegmentName, parts: readonly Uint8Array[]): Promise<void> {
    const previous = this.#segment;
    await previous.finish();
    const { path, file, filled } = await this.#preallocator.take();
    await file.writeAndSync(0, parts);
    await this.#disk.rename(path, joinPath(this.#directory, name.name));
    await this.#disk.syncDirectory(this.#directory);
    const lock = await lockSegment(this.#disk, this.#directory, name);
    this.#older.push({ name: previous.name, lock: previous.handOverLock(), sizeBytes: previous.offset });
    await previous.close();
    const offset = parts.reduce((sum, part) => sum + part.length, 0);
    this.#segment = new SegmentWriter({ name, file, lock, offset, filled, previous });
    this.#segment.startFilling(this.#segmentSizeBytes);
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closed) throw new Error("wal: closed");
  }

  #fail(error: unknown): Error {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
    return this.#failure;
  }
}

/** Under load the files are checked at this interval, and not after every sync. */
const inPlaceAgeMsMax = 10;

/** The limit of one write on the event loop. A larger one would block it for longer than a sync does. */
export const inLoopBytesMax: number = 1 << 20;

async function lockSegment(disk: Disk, directory: string, segment: SegmentName): Promise<DiskLock> {
  const path = joinPath(directory, segment.name);
  const lock = await disk.lock(path);
  if (lock === undefined) throw new WalError("locked", "another process has the log open", path);
  return lock;
}

/**
 * Truncates the last segment after its last record and rewrites its last batch, so that what was read is certain to be
 * on disk. Then it appends a checksum record, also to a log that etcd wrote, and returns the new end.
 */
async function rewriteTail(env: WalEnv, directory: string, contents: LogContents): Promise<number> {
  const { end } = contents;
  const file = await env.disk.open(joinPath(directory, end.segment.name), "write");
  try {
    await file.truncate(end.offset);
    const lastBatch = await file.read(end.batchOffset, end.offset - end.batchOffset);
    await file.writeAndSync(end.batchOffset, [lastBatch]);
    // The checksum record follows the sync: if that fails, the next start must find the same last batch and rewrite it
    // again.
    const framer = new Framer(env.digest, end.crc);
    framer.checksum();
    const size = framer.size;
    await file.writeAndSync(end.offset, framer.take());
    return end.offset + size;
  } finally {
    await file.close();
  }
}
