/**
 * How many deleted records one commit may take. Each can make it read a block from the disk and rewrite that, and writers
 * wait when a commit takes so long that the buffer behind it fills. The cost varies a thousandfold with the size of the
 * rows and with the page cache, so each compaction begins with few, and the limit follows what its commits took and wrote.
 * On a disk that is nearly full, what is rewritten must also fit.
 */

import { compactionFreeBytesMin, roomForDeletions } from "./commit-room.js";
import type { Generation } from "./generation.js";

/** The largest block that a deleted record can cause to be rewritten. */
const rewrittenBytesMax = 64 << 10;
/** What a deleted record counts towards the bytes of a commit. */
const deletionBytes = rewrittenBytesMax / 32;
const firstLimit = 200;
/**
 * A commit may take longer as long as the buffer behind it fills only to this share. Each commit of a large file has a
 * fixed cost, which grows with LMDB's list of free pages.
 */
const commitMsTarget = { min: 250, max: 1000, filledShare: 1 / 4 };
/** The writers may get ahead of a compaction by this share of the data, so that a slow moment does not stop them. */
const lagShareMax = 1 / 64;
/**
 * A commit holds the rewritten blocks in memory twice, and malloc keeps much of that afterwards. A large database may
 * rewrite a share of its size instead, because small commits would write its branches again and again.
 */
const rewrittenBytesTargetMin = 2 << 20;
const rewrittenShareTarget = 1 / 32;
const growthMax = 4;

interface CommitCost {
  readonly tookMs: number;
  /** What the commit wrote beyond the size of its new rows. It is negative when those compress. */
  readonly rewrittenBytes: number;
  readonly databaseBytes: number;
  /** The size of all rows, and of those that the commit has added. */
  readonly dataBytes: number;
  readonly rowBytes: number;
  /** How full the next generation has become meanwhile. Writers wait at 1. */
  readonly filledShare: number;
  /** Whether writers wait for a commit, as they do near the quota or on a small disk. */
  readonly isAwaited: boolean;
}

export class DeletionLimit {
  readonly #limitMax: number;
  #limit = firstLimit;
  /** What was written since the compactions under way began; undefined while there is none. */
  #lagBytes: number | undefined;
  #mustKeepUp = true;

  constructor(commitBytes: number) {
    this.#limitMax = commitBytes / deletionBytes;
  }

  get mustKeepUp(): boolean {
    return this.#mustKeepUp;
  }

  /**
   * How many more records the generation may delete. Once a compaction lags, a commit may delete twice as many records as
   * it writes, however slow that makes it.
   */
  left({ deletedRecords, operations }: Pick<Generation, "deletedRecords" | "operations">): number {
    this.#lagBytes ??= 0;
    const keepingUp = this.#mustKeepUp ? 2 * (operations - deletedRecords) : 0;
    const limit = Math.min(this.#limitMax, Math.max(this.#limit, keepingUp));
    return Math.max(0, Math.ceil(limit) - deletedRecords);
  }

  committed(deletedRecords: number, cost: CommitCost): void {
    const { tookMs, rewrittenBytes, databaseBytes, dataBytes, rowBytes, isAwaited } = cost;
    const filledShare = isAwaited ? 1 : cost.filledShare;
    const { min, max } = commitMsTarget;
    const timeGrowth = Math.max(min / tookMs, Math.min(max / tookMs, commitMsTarget.filledShare / filledShare));
    const bytesTarget = Math.max(rewrittenBytesTargetMin, databaseBytes * rewrittenShareTarget);
    const growth = Math.min(growthMax, timeGrowth, bytesTarget / Math.max(rewrittenBytes, 0));
    this.#limit = Math.max(firstLimit, deletedRecords * growth);
    if (this.#lagBytes !== undefined) this.#lagBytes += rowBytes;
    this.#mustKeepUp = isAwaited || (this.#lagBytes ?? 0) >= dataBytes * lagShareMax;
  }

  resetLag(): void {
    this.#lagBytes = undefined;
  }
}

interface DatabaseSpace {
  readonly fileBytes: number;
  readonly freeBytes: number | undefined;
}

/**
 * How many more records the generation may delete, as far as the disk goes. A compaction may still keep up with
 * the writers, whose old rows would otherwise fill the disk: the commit then rewrites only the blocks that fit.
 */
export function deletionsThatFit(
  { deletedRecords, operations, size }: Pick<Generation, "deletedRecords" | "operations" | "size">,
  { fileBytes, freeBytes }: DatabaseSpace,
): number {
  if (freeBytes !== undefined && freeBytes < compactionFreeBytesMin) return 0;
  const roomBytes = roomForDeletions(freeBytes, size);
  if (roomBytes >= fileBytes) return Number.POSITIVE_INFINITY;
  const limit = Math.max(roomBytes / rewrittenBytesMax, 2 * (operations - deletedRecords));
  return Math.max(0, Math.max(1, Math.floor(limit)) - deletedRecords);
}
