/** Deletes old segments of a log: by their count and by their bytes, and never one that is still locked. */

import type { Disk } from "../../env.js";
import { listSegments } from "./log-reader.js";
import { joinPath, type SegmentName } from "./names.js";

export interface Retention {
  /** Bytes of the whole log, including the segments that are being written and preallocated. Nothing overrides it. */
  readonly bytesMax: number;
  /** The last entries of lagging followers. What follows them is kept beyond the count, unless it exceeds `neededBytesMax`. */
  readonly neededIndexes: readonly number[];
  readonly neededBytesMax: number;
}

export const byCountOnly: Retention = { bytesMax: Number.POSITIVE_INFINITY, neededIndexes: [], neededBytesMax: 0 };

/** The segment being written, the preallocated one, and one that may be completed before the next purge. */
const reservedSegments = 3;

export class Purger {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segmentSizeBytes: number;
  /** Sizes of complete segments by name. The last write to a segment may take it beyond the segment size. */
  readonly #sizes = new Map<string, number>();
  #running: Promise<unknown> = Promise.resolve();
  #closed = false;

  constructor(disk: Disk, directory: string, segmentSizeBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#segmentSizeBytes = segmentSizeBytes;
  }

  /** Returns how many segments were deleted. `segmentsMax` 0 = any count. */
  purge(segmentsMax: number, retention: Retention): Promise<number> {
    const purged = this.#running.then(() => (this.#closed ? 0 : this.#purge(segmentsMax, retention)));
    this.#running = Promise.allSettled([purged]);
    return purged;
  }

  /** Nothing is deleted once this has resolved. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#running;
  }

  async #purge(segmentsMax: number, retention: Retention): Promise<number> {
    if (segmentsMax === 0 && retention.bytesMax === Number.POSITIVE_INFINITY) return 0;
    const segments = await listSegments(this.#disk, this.#directory);
    const bytesFrom = await this.#bytesFrom(segments);
    const firstFitting = bytesFrom.findIndex(
      (bytes) => bytes + reservedSegments * this.#segmentSizeBytes <= retention.bytesMax,
    );
    const byBytes = firstFitting < 0 ? segments.length - 1 : firstFitting;
    let firstKept = segmentsMax === 0 ? 0 : segments.length - segmentsMax;
    for (const index of retention.neededIndexes) {
      const needed = segments.findLastIndex((segment) => segment.index <= index);
      const isWorthKeeping = needed >= byBytes && (bytesFrom[needed + 1] ?? 0) <= retention.neededBytesMax;
      if (isWorthKeeping) firstKept = Math.min(firstKept, needed);
    }
    return this.#remove(segments.slice(0, Math.max(firstKept, byBytes, 0)));
  }

  /** For each segment, the bytes of the complete segments from it on. */
  async #bytesFrom(segments: readonly SegmentName[]): Promise<readonly number[]> {
    const sums = [0];
    for (const { name } of segments.slice(0, -1).reverse()) sums.push((sums.at(-1) ?? 0) + (await this.#sizeOf(name)));
    return sums.reverse();
  }

  async #sizeOf(name: string): Promise<number> {
    const known = this.#sizes.get(name);
    if (known !== undefined) return known;
    const file = await this.#disk.open(joinPath(this.#directory, name), "read");
    const size = await file.size().finally(() => file.close());
    this.#sizes.set(name, size);
    return size;
  }

  async #remove(segments: readonly SegmentName[]): Promise<number> {
    let removed = 0;
    for (const { name } of segments) {
      const path = joinPath(this.#directory, name);
      const lock = await this.#disk.lock(path);
      if (lock === undefined) break;
      await this.#disk.remove(path).finally(() => lock.release());
      this.#sizes.delete(name);
      removed++;
    }
    return removed;
  }
}
