/**
 * Prepares the next segment as `0.tmp` and `1.tmp` alternately, with its beginning zeroed and synced. Its writer adds the
 * other zeros as the log grows, because many at once would delay the log's syncs. Only a zero length field marks the end
 * of the log, so a file left by an earlier run is removed and never reused.
 */

import type { Disk, DiskFile } from "../../env.js";
import { isLackOfSpace } from "../disk-space.js";
import { joinPath } from "./names.js";

const zeroedBytesMax = 1 << 20;

export interface PreallocatedSegment {
  readonly path: string;
  readonly file: DiskFile;
  /** The file holds at least this many zeros, and nothing else. */
  readonly filled: number;
}

export class SegmentPreallocator {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #sizeBytes: number;
  #made = 0;
  #next: Promise<PreallocatedSegment> | undefined;
  #closed = false;

  constructor(disk: Disk, directory: string, sizeBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#sizeBytes = sizeBytes;
  }

  /** Starts preparing the next segment if necessary. `take` reports a failure. */
  prepare(): void {
    if (this.#closed || this.#next !== undefined) return;
    this.#next = this.#make();
    this.#next.catch(() => undefined);
  }

  /** Returns the next segment, which the caller then owns. */
  async take(): Promise<PreallocatedSegment> {
    this.prepare();
    const segment = await (this.#next ?? this.#make());
    this.#next = undefined;
    return segment;
  }

  async close(): Promise<void> {
    this.#closed = true;
    const unused = await this.#next?.catch(() => undefined);
    this.#next = undefined;
    if (unused === undefined) return;
    await unused.file.close();
    await this.#disk.remove(unused.path);
  }

  async #make(): Promise<PreallocatedSegment> {
    const path = joinPath(this.#directory, `${this.#made++ % 2}.tmp`);
    await this.#disk.remove(path);
    const file = await this.#disk.open(path, "write");
    const length = Math.min(zeroedBytesMax, this.#sizeBytes);
    const filled = (await zeroIfRoom(file, length)) ? length : 0;
    await file.syncData();
    return { path, file, filled };
  }
}

/** A full disk is no failure yet: by the time the log needs the space, a copy of the database may have been removed. */
async function zeroIfRoom(file: DiskFile, length: number): Promise<boolean> {
  try {
    await file.zero(0, length);
    return true;
  } catch (error) {
    if (isLackOfSpace(error)) return false;
    throw error;
  }
}
