/**
 * The quota on what the keys and leases take in memory. It counts what they need and not what the process has, so the
 * measure is the same after a restart, and falls as soon as a compaction has removed them.
 *
 * Above it, the storage quota refuses growth and the member raises NOSPACE, an alarm that every etcd can apply.
 */

import type { Lessor, Mvcc, Quota } from "@etcd-ts/store";
import type { Logger, ProcessPort } from "../env.js";
import { memoryPlan } from "./memory-plan.js";

export interface MemoryLimits {
  /** The container's memory limit, or the machine's memory if there is no container. */
  readonly totalBytes: number;
  /** The size limit of V8's heap. */
  readonly heapBytes: number;
  /** Whether the member may run a continuous backup. */
  readonly hasBackup?: boolean;
}

/** A process that does not know its limits, such as a simulated one, has no quota. */
export interface LimitedProcess extends ProcessPort {
  memoryLimits?(): MemoryLimits;
}

export interface MemoryQuotaParts {
  readonly logger: Logger;
  readonly mvcc: Pick<Mvcc, "compactedShare" | "indexBytes">;
  readonly lessor: Pick<Lessor, "sizeBytes">;
  readonly quota: Pick<Quota, "isEnforced" | "isOutOfMemory">;
  readonly metrics: { memoryQuotaBytes: number; memoryQuotaUsedBytes: number };
}

/** The program itself, the Raft log, caches and requests in flight. */
const reservedBytes = 256 << 20;
/** What must be left beside a single large response: the program, and earlier responses that V8 has not collected yet. */
const programBytes = 184 << 20;
/**
 * The state may take this share of the unreserved memory. The remainder is for garbage, the history of deletions, and
 * large responses.
 */
const stateShare = 0.6;
/** Reads may take this share of the unreserved memory that the index and the leases leave. */
const readShare = 0.75;
/** Leases and their keys live on the heap. */
const heapShare = 0.4;
/** Above this share of a quota, a few writes may exceed it. */
const nearShare = 15 / 16;

/** `configuredBytes` is the value of `--memory-limit-bytes`. */
export function memoryLimitsOf(process: LimitedProcess, configuredBytes = 0): MemoryLimits | undefined {
  const found = process.memoryLimits?.();
  return found !== undefined && configuredBytes > 0 ? { ...found, totalBytes: configuredBytes } : found;
}

/** What the index and the leases may take together. */
export function memoryQuotaBytes(totalBytes: number): number {
  return Math.floor(Math.max(totalBytes / 8, (totalBytes - reservedBytes) * stateShare));
}

export class MemoryQuota {
  readonly #parts: MemoryQuotaParts;
  readonly #limits: MemoryLimits;
  #indexBytes = 0;
  /** The size up to which writes go on above the quota; see `#fits`. */
  #graceBytes: number | undefined;

  constructor(parts: MemoryQuotaParts, limits: MemoryLimits) {
    this.#parts = parts;
    this.#limits = limits;
  }

  /** What the reads under way may gather for their responses together. */
  get sharedBytesMax(): number {
    return this.#readBytesBeside(reservedBytes);
  }

  /** Returns what one read may gather while the others wait. */
  get aloneBytesMax(): number {
    const { totalBytes, hasBackup } = this.#limits;
    return this.#readBytesBeside(programBytes + (hasBackup ? memoryPlan(totalBytes).backupBytes : 0));
  }

  /** Whether little room is left below the quota. As in `#fits`, the keys that a compaction had to keep do not count. */
  get isNearlyExceeded(): boolean {
    const { mvcc, lessor } = this.#parts;
    const { totalBytes, heapBytes } = this.#limits;
    const usedBytes = this.#indexBytes * (1 - mvcc.compactedShare) + lessor.sizeBytes;
    return (
      usedBytes >= memoryQuotaBytes(totalBytes) * nearShare || lessor.sizeBytes >= heapBytes * heapShare * nearShare
    );
  }

  #readBytesBeside(keptBytes: number): number {
    const { totalBytes } = this.#limits;
    const freeBytes = totalBytes - keptBytes - this.#indexBytes - this.#parts.lessor.sizeBytes;
    return Math.floor(Math.max(totalBytes / 8, freeBytes * readShare));
  }

  /** Call this at the start and at every tick. */
  update(): void {
    const { logger, mvcc, lessor, quota, metrics } = this.#parts;
    const { totalBytes, heapBytes } = this.#limits;
    const quotaBytes = memoryQuotaBytes(totalBytes);
    const leaseBytes = lessor.sizeBytes;
    this.#indexBytes = mvcc.indexBytes;
    const leaseQuotaBytes = Math.floor(heapBytes * heapShare);
    metrics.memoryQuotaUsedBytes = this.#indexBytes + leaseBytes;
    metrics.memoryQuotaBytes = Math.min(quotaBytes, this.#indexBytes + leaseQuotaBytes);
    const isExceeded = !this.#fits(leaseBytes, quotaBytes) || leaseBytes >= leaseQuotaBytes;
    if (isExceeded === quota.isOutOfMemory) return;
    quota.isOutOfMemory = isExceeded;
    const warning = quota.isEnforced() ? exceededMessage : exceededOnLearnerMessage;
    logger.log(isExceeded ? "warn" : "info", isExceeded ? warning : "memory is below its quota again", {
      "index-bytes": this.#indexBytes,
      "lease-bytes": leaseBytes,
      "quota-bytes": quotaBytes,
      "lease-quota-bytes": leaseQuotaBytes,
      "memory-limit-bytes": totalBytes,
    });
  }

  /**
   * A compaction keeps the keys that were deleted at its very revision. Removing them takes a later revision, and so a
   * write. If the rest fits the quota, a little growth is allowed for that.
   */
  #fits(leaseBytes: number, quotaBytes: number): boolean {
    const usedBytes = this.#indexBytes + leaseBytes;
    const needsGrace =
      usedBytes >= quotaBytes && usedBytes - this.#indexBytes * this.#parts.mvcc.compactedShare < quotaBytes;
    this.#graceBytes = needsGrace ? (this.#graceBytes ?? usedBytes + quotaBytes / 16) : undefined;
    return usedBytes < (this.#graceBytes ?? quotaBytes);
  }
}

const exceededOnLearnerMessage = "memory quota exceeded; a learner raises no alarm: give it more memory";
const exceededMessage =
  "memory quota exceeded; writes are refused with the NOSPACE alarm: delete keys and compact, or give the member " +
  "more memory, then run `etcdctl alarm disarm`";
