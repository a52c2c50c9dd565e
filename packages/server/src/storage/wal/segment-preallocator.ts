/**
 * Preallocates the next segment as `0.tmp` and `1.tmp` alternately, zeroed and synced. It is filled no faster than
 * needed, so that its zeros do not delay the log's syncs. Only a zero length field marks the end of the log, so a file
 * left by an earlier run is removed and never reused.
 */

import type { Disk, DiskFile } from "../../env.js";
import { isLackOfSpace } from "../disk-space.js";
import { joinPath } from "./names.js";

const zeroPieceBytes = 1 << 20;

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
  /** Whether the segment being prepared is needed now, however far it is filled. */
  #isCutShort = false;
  /** How many bytes of the segment being prepared may be written by now. */
  #dueBytes = 0;
  #whenDue: (() => void) | undefined;

  constructor(disk: Disk, directory: string, sizeBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#sizeBytes = sizeBytes;
  }

  /** Starts preparing the next segment if necessary, and fills it up to `dueBytes`. `take` reports a failure. */
  prepare(dueBytes: number): void {
    if (this.#closed) return;
    this.#dueBytes = dueBytes;
    this.#whenDue?.();
    if (this.#next !== undefined) return;
    this.#next = this.#make();
    this.#next.catch(() => undefined);
  }

  /** Returns the next segment, which the caller then owns. Filling stops early unless `mustBeFilled` is set. */
  async take({ mustBeFilled }: { readonly mustBeFilled: boolean }): Promise<PreallocatedSegment> {
    this.#isCutShort = !mustBeFilled;
    this.prepare(this.#sizeBytes);
    const segment = await (this.#next ?? this.#make());
    this.#next = undefined;
    this.#isCutShort = false;
    return segment;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#whenDue?.();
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
    let filled = 0;
    while (filled < this.#sizeBytes && !this.#closed && !this.#isCutShort) {
      if (this.#dueBytes <= filled) await this.#untilDue();
      else {
        const length = Math.min(zeroPieceBytes, this.#sizeBytes - filled);
        if (!(await zeroIfRoom(file, filled, length))) break;
        filled += length;
      }
    }
    await file.syncData();
    return { path, file, filled };
  }

  #untilDue(): Promise<void> {
    return new Promise((resolve) => {
      this.#whenDue = resolve;
    });
  }
}

/** A full disk is no failure yet: by the time the log needs the space, a copy of the database may have been removed. */
async function zeroIfRoom(file: DiskFile, offset: number, length: number): Promise<boolean> {
  try {
    await file.zero(offset, length);
    return true;
  } catch (error) {
    if (isLackOfSpace(error)) return false;
    throw error;
  }
}
