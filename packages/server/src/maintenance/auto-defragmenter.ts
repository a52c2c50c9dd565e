/**
 * Defragments this member when most of its database has been free for a while. It is part of `--auto-maintenance`.
 *  Voters defragment one at a time, coordinated by a lease with a fixed id: granting it fails while it exists, it
 *  makes no revision, it works under a Go leader, and it expires when its holder dies. The coordination only spreads
 *  the load on disks, since a member serves while it defragments; so a holder that loses the lease continues. A learner
 *  does not take the lease, because a slow one would keep the voters waiting.
 */

import type { Clock, Logger, Timer } from "../env.js";

/** The id spells "defrag" in ASCII. */
export const defragmentationLeaseId = 0x646566726167n;

export interface DefragmenterPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** `diskFree` is undefined where it is not known. */
  sizes(): {
    readonly total: number;
    readonly inUse: number;
    readonly quota: number;
    readonly diskFree: number | undefined;
  };
  /** This member is intact and connected to all voters. */
  isHealthy(): boolean;
  isLearner(): boolean;
  /** Resolves with false when the lease exists. */
  grant(id: bigint, ttlSeconds: number): Promise<boolean>;
  renew(id: bigint): Promise<void>;
  revoke(id: bigint): Promise<void>;
  defragment(): Promise<void>;
}

const intervalMs = 10_000;
/** Space that a compaction has freed is usually written to again within this time. */
const freeForMs = 600_000;
const pauseMs = 3_600_000;
const freeBytesMin = 100 << 20;
const leaseTtlSeconds = 60;
/** Disk space for WAL segments beside the copy. */
const diskReserveBytes = 256 << 20;

export class AutoDefragmenter {
  readonly #ports: DefragmenterPorts;
  #timer: Timer | undefined;
  /** `busy` is any part of a run in which the lease is not held. */
  #state: "idle" | "busy" | "holding" | "stopped" = "idle";
  /** Since when enough of the database has been free. */
  #freeSince: number | undefined;
  #pausedUntil = 0;

  constructor(ports: DefragmenterPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#timer = this.#ports.clock.setTimer(intervalMs, () => this.start());
    if (this.#state === "holding") void this.#ports.renew(defragmentationLeaseId).catch((error) => this.#failed(error));
    if (this.#state === "idle" && this.#isDue()) void this.#run().catch((error) => this.#failed(error));
  }

  /** The member's own stop ends a defragmentation; the lease then expires. */
  stop(): void {
    this.#state = "stopped";
    this.#timer?.cancel();
  }

  #isDue(): boolean {
    const { clock, logger, sizes, isHealthy } = this.#ports;
    const { total, inUse, quota, diskFree } = sizes();
    const now = clock.now();
    const isMostlyFree = total - inUse > Math.max(inUse, Math.min(freeBytesMin, quota / 8));
    this.#freeSince = isMostlyFree ? (this.#freeSince ?? now) : undefined;
    if (now - (this.#freeSince ?? now) < freeForMs || now < this.#pausedUntil || !isHealthy()) return false;
    if (diskFree === undefined || diskFree > inUse + diskReserveBytes) return true;
    this.#pausedUntil = now + pauseMs;
    const fields = { "free-disk-bytes": diskFree, "needed-bytes": inUse + diskReserveBytes };
    logger.log("warn", "the disk has no room for an automatic defragmentation", fields);
    return false;
  }

  async #run(): Promise<void> {
    const { grant, revoke, isLearner } = this.#ports;
    this.#enter("busy");
    try {
      if (isLearner()) return await this.#defragment();
      if (!(await grant(defragmentationLeaseId, leaseTtlSeconds)) || !this.#enter("holding")) return;
      await this.#defragment();
      if (this.#enter("busy")) await revoke(defragmentationLeaseId);
    } finally {
      this.#enter("idle");
    }
  }

  #defragment(): Promise<void> {
    const { clock, logger, defragment } = this.#ports;
    logger.log("info", "starting an automatic defragmentation");
    this.#pausedUntil = clock.now() + pauseMs;
    return defragment().catch((error) => this.#failed(error));
  }

  /** Returns false once it is stopped. */
  #enter(state: "idle" | "busy" | "holding"): boolean {
    if (this.#state === "stopped") return false;
    this.#state = state;
    return true;
  }

  #failed(error: unknown): void {
    if (this.#state === "stopped") return;
    this.#ports.logger.log("warn", "a step of the automatic defragmentation failed", { error: String(error) });
  }
}
