/** How a member divides its memory limit among caches, buffers and queues. docs/operations/tuning.md lists it for users. */

const mebibyte = 1 << 20;

/** Upper limits in bytes; each part grows only with use. */
export interface MemoryPlan {
  /** The size of the cache of recently written records. */
  readonly recordCacheBytes: number;
  /** Decoded blocks of the database. */
  readonly blockCacheBytes: number;
  /** Applied entries that are kept for slow followers. Older ones come from the WAL. */
  readonly raftLogBytes: number;
  /** Buffered writes that start a commit. A commit holds about five copies: two generations, the worker's, blocks and pages. */
  readonly commitBytes: number;
  /** The requests that wait in any one queue. */
  readonly queueBytes: number;
  /** The results of writes with an id, which are kept for their repeats. */
  readonly writeRecordBytes: number;
  /** The changes that a continuous backup holds, and the parts that it is uploading. */
  readonly backupBytes: number;
}

export function memoryPlan(totalBytes: number = Number.POSITIVE_INFINITY): MemoryPlan {
  const share = (divisor: number, mebibytesMax: number): number =>
    Math.floor(Math.min(Math.max(totalBytes / divisor, mebibyte), mebibytesMax * mebibyte));
  return {
    recordCacheBytes: share(64, 64),
    blockCacheBytes: share(64, 64),
    raftLogBytes: share(64, 64),
    commitBytes: share(256, 8),
    queueBytes: share(16, 512),
    writeRecordBytes: share(32, 32),
    backupBytes: share(16, 64),
  };
}
