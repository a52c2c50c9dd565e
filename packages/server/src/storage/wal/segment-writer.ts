/**
 * The segment that is being written. Its blocks are filled with zeros ahead of the log, off the loop and a piece at a
 * time, because a sync that must also record new blocks or a new length takes nearly twice as long; a write waits for
 * the piece being filled only if it would run into it. Only what will be written soon is filled, because a sync of the
 * log also waits for zeros that are still being written. While batches are large nothing is filled, because their cost
 * is dominated by the bytes written, which the zeros would double.
 */

import type { DiskFile, DiskLock, FileState } from "../../env.js";
import { isLackOfSpace } from "../disk-space.js";
import type { SegmentName } from "./names.js";

const zeroPieceBytes = 1 << 20;
/**
 * The zeros stay ahead of the log by as many bytes as were written since `#smallFrom`, within these bounds. A member that
 * has just started, or has just ended a bulk load, thus spends little on them.
 */
const aheadBytesMin = 1 << 20;
const aheadBytesMax = 8 << 20;
/**
 * Batches count as large from this running average size on. Each new batch has the weight `batchWeight` in the average.
 */
const largeBatchBytes = 192 << 10;
const batchWeight = 1 / 16;

export class SegmentWriter {
  readonly name: SegmentName;
  readonly #file: DiskFile;
  readonly #lock: DiskLock;
  /** Where the segment was opened, or where its batches were last large. */
  #smallFrom: number;
  #offset: number;
  /** The file is written up to this offset. Beyond it there is only the piece that is being filled. */
  #filled: number;
  #filling: Promise<void> | undefined;
  /** Where the zeros are to end; 0 until `startFilling`. */
  #fillTo = 0;
  #meanBatchBytes: number;
  #failure: unknown;
  #stopped = false;

  /** The file's bytes from `offset` on are zeros, at least up to `filled`, or do not exist. */
  constructor(options: {
    readonly name: SegmentName;
    readonly file: DiskFile;
    readonly lock: DiskLock;
    readonly offset: number;
    readonly filled?: number;
    readonly previous?: SegmentWriter;
  }) {
    this.name = options.name;
    this.#file = options.file;
    this.#lock = options.lock;
    this.#smallFrom = options.offset;
    this.#offset = options.offset;
    this.#filled = Math.max(options.offset, options.filled ?? 0);
    this.#meanBatchBytes = options.previous === undefined ? 0 : options.previous.#meanBatchBytes;
  }

  get hasLargeBatches(): boolean {
    return this.#meanBatchBytes >= largeBatchBytes;
  }

  /** Where the log ends in this file. */
  get offset(): number {
    return this.#offset;
  }

  /** See `DiskLock.state`. */
  state(maxAgeMs: number): FileState {
    return this.#lock.state?.(maxAgeMs, this.#stopped ? this.#offset : undefined) ?? "in place";
  }

  /** Fills the file up to `size`, in the background. */
  startFilling(size: number): void {
    this.#fillTo = size;
    this.#fillNext();
  }

  /** Whether `bytes` more can be written without waiting. */
  canWriteNow(bytes: number): boolean {
    return this.#filling === undefined || this.#offset + bytes <= this.#filled;
  }

  async writeAndSync(parts: readonly Uint8Array[]): Promise<void> {
    const size = totalSize(parts);
    while (!this.canWriteNow(size)) await this.#filling;
    this.#check();
    await this.#file.writeAndSync(this.#offset, parts);
    this.#advance(size);
  }

  writeAndSyncNow(parts: readonly Uint8Array[]): void {
    this.#check();
    this.#file.writeAndSyncNow(this.#offset, parts);
    this.#advance(totalSize(parts));
  }

  /** Truncates the file after the last record and syncs it. Nothing can be written afterwards. */
  async finish(): Promise<void> {
    await this.#stopFilling();
    await this.#file.truncate(this.#offset);
    await this.#file.syncData();
  }

  async close(): Promise<void> {
    await this.#stopFilling();
    await this.#file.close();
  }

  /** Passes ownership of the file's lock, which outlives the writer, to the caller. */
  handOverLock(): DiskLock {
    return this.#lock;
  }

  #advance(size: number): void {
    this.#offset += size;
    this.#meanBatchBytes += (size - this.#meanBatchBytes) * batchWeight;
    if (this.hasLargeBatches) this.#smallFrom = this.#offset;
    this.#filled = Math.max(this.#filled, this.#offset);
    if (this.#filling === undefined) this.#fillNext();
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #fillNext(): void {
    const aheadBytes = Math.min(Math.max(this.#offset - this.#smallFrom, aheadBytesMin), aheadBytesMax);
    const due = Math.min(this.#fillTo, this.#offset + aheadBytes);
    if (this.#stopped || this.#failure !== undefined || this.#filled >= due || this.hasLargeBatches) return;
    const length = Math.min(zeroPieceBytes, this.#fillTo - this.#filled);
    const end = this.#filled + length;
    this.#filling = this.#file.zero(this.#filled, length).then(
      () => {
        this.#filling = undefined;
        this.#filled = end;
        this.#fillNext();
      },
      (error: unknown) => {
        this.#filling = undefined;
        // The zeros only save time. The next write tries again, by when a copy of the database may have been removed.
        if (!isLackOfSpace(error)) this.#failure = error;
      },
    );
  }

  async #stopFilling(): Promise<void> {
    this.#stopped = true;
    await this.#filling;
  }
}

export function totalSize(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}
