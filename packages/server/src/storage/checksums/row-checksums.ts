/**
 * The checksum of every row of one table, held in memory, against which rows are checked when they are read.
 *
 * A row that the commit under way changes is *unsettled*: a read may find its old state or its new one, so it is not
 * checked. Nothing is served from such a row, because the write buffer holds it until the commit has ended.
 */

import { latin1FromBytes } from "@etcd-ts/api";

/** A checksum as a signed 32-bit integer; undefined when there is no such row. */
export type Expected = number | undefined | "unsettled";

export interface RowChecksums {
  /** Adds a row that is on disk. Rows come in order. False when the table cannot have this key. */
  load(key: Uint8Array, checksum: number): boolean;
  expected(key: Uint8Array): Expected;
  /**
   * Records that the commit under way writes the row whose key is bytes[start, end), or deletes it when `checksum` is
   * undefined. Returns the checksum that the row had.
   */
  change(bytes: Uint8Array, start: number, end: number, checksum: number | undefined): number | undefined;
  /** The commit has ended, and reads see it. */
  settle(): void;
  /** Follows a scan of the rows with lo ≤ key < hi. Valid until the next change. */
  follow(lo: Uint8Array, hi: Uint8Array | undefined): ScanCheck;
}

export interface ScanCheck {
  /** For the next row of the scan; undefined also when it is out of order, or when a row before it is missing. */
  next(key: Uint8Array): Expected;
  /** The scan has reached the end of its range: whether no row is missing. */
  isComplete(): boolean;
}

/**
 * For the tables other than `key`. Their keys are not kept in order, so a missing row is noticed when it is read by its
 * key or when the whole table is scanned at once, but not by a scan of a part.
 */
export class HashedChecksums implements RowChecksums {
  /** By the last byte of the key: leases can be millions, and V8 rehashes a map that has grown in one go. */
  readonly #shards = new Map<number, Map<string, number>>();
  readonly #unsettled = new Set<string>();

  load(key: Uint8Array, checksum: number): boolean {
    const text = latin1FromBytes(key);
    this.#shardOf(text).set(text, checksum);
    return true;
  }

  expected(key: Uint8Array): Expected {
    return this.#expected(latin1FromBytes(key));
  }

  change(bytes: Uint8Array, start: number, end: number, checksum: number | undefined): number | undefined {
    const key = latin1FromBytes(bytes, start, end);
    const shard = this.#shardOf(key);
    const previous = shard.get(key);
    if (checksum === undefined) shard.delete(key);
    else shard.set(key, checksum);
    this.#unsettled.add(key);
    return previous;
  }

  settle(): void {
    if (this.#unsettled.size > 0) this.#unsettled.clear();
  }

  follow(lo: Uint8Array, hi: Uint8Array | undefined): ScanCheck {
    const first = latin1FromBytes(lo);
    let last: string | undefined;
    let settledCount = 0;
    return {
      next: (key) => {
        const text = latin1FromBytes(key);
        if (last === undefined ? text < first : text <= last) return undefined;
        last = text;
        const expected = this.#expected(text);
        if (typeof expected === "number") settledCount++;
        return expected;
      },
      isComplete: () => lo.length > 0 || hi !== undefined || settledCount === this.#settledCount(),
    };
  }

  #expected(key: string): Expected {
    return this.#unsettled.has(key) ? "unsettled" : this.#shardOf(key).get(key);
  }

  #settledCount(): number {
    let count = 0;
    for (const shard of this.#shards.values()) count += shard.size;
    for (const key of this.#unsettled) if (this.#shardOf(key).has(key)) count--;
    return count;
  }

  #shardOf(key: string): Map<string, number> {
    const last = key.charCodeAt(key.length - 1);
    let shard = this.#shards.get(last);
    if (shard === undefined) {
      shard = new Map();
      this.#shards.set(last, shard);
    }
    return shard;
  }
}
