/** Ranges of keys. */

import { emptyKey, endOfPrefix, toBuffer, zeroKey } from "./keys.js";

/** What `Range.from` makes a range of. A key by itself is a range of one key. */
export type Rangable =
  Range | string | Buffer | { start: string | Buffer; end: string | Buffer } | { prefix: string | Buffer };

/** The keys from `start` to `end`, without `end`. An empty `end` means `start` alone, a zero byte all keys from there on. */
export class Range {
  readonly start: Buffer;
  readonly end: Buffer;

  constructor(start: Buffer | string, end: Buffer | string = emptyKey) {
    this.start = toBuffer(start);
    this.end = toBuffer(end);
  }

  /** All keys that start with the prefix. */
  static prefix(prefix: string | Buffer): Range {
    return prefix.length === 0 ? new Range(zeroKey, zeroKey) : new Range(prefix, endOfPrefix(toBuffer(prefix)));
  }

  /** The range that is meant; a range is returned as it is. */
  static from(range: Rangable): Range {
    if (range instanceof Range) return range;
    if (typeof range === "string" || Buffer.isBuffer(range)) return new Range(range);
    return "prefix" in range ? Range.prefix(range.prefix) : new Range(range.start, range.end);
  }

  /** Whether the key lies in the range. */
  includes(value: string | Buffer): boolean {
    const key = toBuffer(value);
    return compare(this.start, key) <= 0 && compare(this.end, key) > 0;
  }

  /** −1: this range lies before the other; 1: after it; 0: they overlap. */
  compare(other: Range): number {
    if (compare(this.start, other.start) < 0 && compare(this.end, other.start) <= 0) return -1;
    return compare(this.start, other.end) >= 0 ? 1 : 0;
  }
}

/** The empty key counts as the last of all. */
function compare(a: Buffer, b: Buffer): number {
  if (a.length === 0 || b.length === 0) return Number(a.length === 0) - Number(b.length === 0);
  return a.compare(b);
}
