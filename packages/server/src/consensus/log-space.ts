/**
 * Keeps the WAL from filling its disk. The WAL takes entries faster than the database does, above all on a follower that
 * catches up, and a segment can be purged only when the database holds its entries. So while the disk is short of
 * space, a write to the WAL waits until the database has caught up and the old segments are gone.
 *
 * To Raft that wait is a slow disk. It needs no further entry, so it ends without the write.
 */

import type { Entry } from "@etcd-ts/raft";
import type { Clock, Logger } from "../env.js";
import { writtenBytes } from "./append-work.js";
import type { LogKeeper } from "./log-keeper.js";

export interface LogSpaceOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly keeper: Pick<LogKeeper, "releaseApplied" | "purgeReleased">;
  readonly walBytesMax: number;
  /** Of the WAL's disk; undefined where that is unknown. */
  freeBytes(): number | undefined;
}

/** The free space is looked at once for so many bytes of entries. */
const checkIntervalBytes = 1 << 20;
/** Eight full commits. Where the WAL's limit is lower, so are the commits (bootstrap/wal-size.ts). */
const reserveBytesMax = 64 << 20;
/** The wait needs a limit: a damaged database never commits, and its replacement must first be recorded in the WAL. */
const commitWaitMsMax = 30_000;
const quietMs = 60_000;

/** The free space below which writes to the WAL wait. */
export function logReserveBytes(walBytesMax: number): number {
  return Math.min(walBytesMax, reserveBytesMax);
}

export class LogSpace {
  readonly #options: LogSpaceOptions;
  #uncheckedBytes = 0;
  /** A commit has outlasted `commitWaitMsMax`, and is not waited for again. */
  #isCommitOverdue = false;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: LogSpaceOptions) {
    this.#options = options;
  }

  /** Returns what the write of these entries has to wait for, if anything. */
  beforeWrite(entries: readonly Entry[]): Promise<void> | undefined {
    for (const entry of entries) this.#uncheckedBytes += writtenBytes(entry);
    const bytes = this.#uncheckedBytes;
    if (bytes < checkIntervalBytes) return undefined;
    this.#uncheckedBytes = 0;
    return this.#isShort(bytes) ? this.#makeRoom(bytes) : undefined;
  }

  #isShort(bytes: number): boolean {
    const { walBytesMax, freeBytes } = this.#options;
    const free = Number.isFinite(walBytesMax) ? freeBytes() : undefined;
    return free !== undefined && free - bytes < logReserveBytes(walBytesMax);
  }

  async #makeRoom(bytes: number): Promise<void> {
    const { keeper } = this.#options;
    await keeper.purgeReleased();
    while (this.#isShort(bytes) && !this.#isCommitOverdue && (await this.#releaseInTime())) {
      this.#warn();
      await keeper.purgeReleased();
    }
  }

  /** False when there was nothing to release, or it takes too long. */
  #releaseInTime(): Promise<boolean> {
    const { clock, keeper } = this.#options;
    return new Promise((resolve) => {
      const timer = clock.setTimer(commitWaitMsMax, () => {
        this.#isCommitOverdue = true;
        resolve(false);
      });
      void keeper.releaseApplied().then((hasReleased) => {
        timer.cancel();
        this.#isCommitOverdue = false;
        resolve(hasReleased);
      });
    });
  }

  #warn(): void {
    const { clock, logger, freeBytes } = this.#options;
    if (clock.now() - this.#loggedAtMs < quietMs) return;
    this.#loggedAtMs = clock.now();
    logger.log("warn", "the disk is nearly full: writes to the WAL wait for the database", {
      "free-disk-bytes": freeBytes(),
    });
  }
}
