/**
 * How many operations the store has done, as etcd counts them: an operation that covers many keys is one, a comparison
 * is a range, and what does more than one operation at a revision is a transaction besides.
 *
 * Source: server/storage/mvcc/metrics_txn.go.
 */
export class OperationCounts {
  ranges = 0;
  puts = 0;
  deletes = 0;
  txns = 0;
  /** Bytes of the keys and values put. */
  putBytes = 0;
  /** Compactions whose work has ended, the revision of the last one, and the rows they removed. */
  compactions = 0;
  compactedRevision = 0;
  compactedRows = 0;

  /** Counts ranges that were read together. */
  read(ranges: number): void {
    this.ranges += ranges;
    if (ranges > 1) this.txns++;
  }
}
