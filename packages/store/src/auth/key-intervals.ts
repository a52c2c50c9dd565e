/**
 * A set of keys as intervals. Those given may overlap in any way; they are merged once, so that a lookup costs one
 * search, however many there were.
 */

import type { Latin1Range } from "@etcd-ts/api";
import { GrantTree } from "./grant-tree.js";

export class KeyIntervals {
  /** Ascending, and neither overlapping nor adjacent. */
  readonly #los: string[] = [];
  readonly #his: (string | undefined)[] = [];
  readonly #given: readonly Latin1Range[];
  /** Built on first use. */
  #tree: GrantTree | undefined;
  #digest: string | undefined;

  /** In the order in which they were granted. */
  constructor(intervals: readonly Latin1Range[]) {
    this.#given = intervals;
    const ascending = [...intervals].sort((left, right) => (left.lo < right.lo ? -1 : left.lo > right.lo ? 1 : 0));
    for (const { lo, hi } of ascending) {
      const last = this.#his.length - 1;
      const end = this.#his[last];
      if (last < 0 || (end !== undefined && end < lo)) {
        this.#los.push(lo);
        this.#his.push(hi);
      } else if (end !== undefined && (hi === undefined || hi > end)) this.#his[last] = hi;
    }
  }

  /**
   * Whether all of [lo, hi) is in the set. For an empty interval, `lo` must be in the set, and if `hi` < `lo` the
   * `GrantTree` decides.
   */
  covers(lo: string, hi: string | undefined): boolean {
    if (hi !== undefined && hi < lo) {
      this.#tree ??= new GrantTree(this.#given);
      return this.#tree.permits(lo, hi);
    }
    const at = this.#lastUpTo(lo);
    if (at < 0) return false;
    const end = this.#his[at];
    if (end === undefined) return true;
    return lo < end && hi !== undefined && hi <= end;
  }

  /** Whether one key is in the set. */
  holds(key: string): boolean {
    const at = this.#lastUpTo(key);
    if (at < 0) return false;
    const end = this.#his[at];
    return end === undefined || key < end;
  }

  /**
   * Whether all keys of another set are in this one. `firstKey` returns the first of them that is at or above a key. It is called
   * once for each interval that has some, and not for each key.
   */
  holdsAll(firstKey: (from: string) => string | undefined): boolean {
    for (let key = firstKey(""); key !== undefined;) {
      if (!this.holds(key)) return false;
      const end = this.#his[this.#lastUpTo(key)];
      key = end === undefined ? undefined : firstKey(end);
    }
    return true;
  }

  /** A short text that is the same for equal sets: the FNV-1a hash of the merged intervals. */
  get digest(): string {
    if (this.#digest === undefined) {
      const text = JSON.stringify([this.#los, this.#his]);
      let hash = 0x811c9dc5;
      for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
      this.#digest = (hash >>> 0).toString(36);
    }
    return this.#digest;
  }

  /** Index of the last interval that begins at `key` or before it; -1 when there is none. */
  #lastUpTo(key: string): number {
    let lo = 0;
    let hi = this.#los.length;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      if ((this.#los[middle] as string) <= key) lo = middle + 1;
      else hi = middle;
    }
    return lo - 1;
  }
}
