/**
 * Reading a mapped file beyond its end kills the process with SIGBUS, which Node cannot report. LMDB never shortens its
 * file, so the length is looked at before the map is used. A truncation between the look and the read is still fatal.
 */

import { closeSync, fstatSync, ftruncateSync, openSync } from "node:fs";
import { resolve } from "node:path";
import { placeCheck } from "../disk/place-check.js";

/** A look costs as much as a few reads. */
const intervalMs = 1;
/** Two pages of the largest size. */
const metaPagesBytes = 128 << 10;

export class TruncationGuard {
  /** Undefined once closed. LMDB's locks are on another file, so closing it does not drop them. */
  #fd: number | undefined;
  readonly #state: ReturnType<typeof placeCheck>;
  #fileBytes = 0;
  #checkedAtMs = 0;
  #failure: Error | undefined;

  constructor(path: string) {
    this.#fd = openSync(path, "r+");
    this.#state = placeCheck(this.#fd, resolve(path));
    this.checkNow();
  }

  /** The greatest length that was seen. */
  get fileBytes(): number {
    return this.#fileBytes;
  }

  /** False when the path leads to no file or to another one. */
  get isInPlace(): boolean {
    return this.#fd === undefined || this.#state(0) !== "removed";
  }

  /** As `checkNow`, at most once in the interval. */
  check(): void {
    if (this.#failure !== undefined || Math.abs(Date.now() - this.#checkedAtMs) >= intervalMs) this.checkNow();
  }

  /** Throws, now and at every later call, if the file has become shorter. */
  checkNow(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#fd === undefined) return;
    const { size } = fstatSync(this.#fd);
    if (size < this.#fileBytes) {
      this.#failure = new Error(`the file was truncated from ${this.#fileBytes} to ${size} bytes while it was open`);
      // LMDB reads its meta pages when it is closed. Zeros will do for that, and no start accepts them.
      if (size < metaPagesBytes) ftruncateSync(this.#fd, Math.min(this.#fileBytes, metaPagesBytes));
      throw this.#failure;
    }
    this.#fileBytes = size;
    this.#checkedAtMs = Date.now();
  }

  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }
}
