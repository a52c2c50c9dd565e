/**
 * The keys that a transaction deletes, with interleaved lookups and additions. A request may name a hundred thousand
 * ranges and as many keys to put, and comparing all pairs would take half a minute.
 */

import { type RangeEnd, RangeTree } from "../watch/range-tree.js";

/** Keys [lo, hi); `hi` undefined = no upper bound. */
interface Interval {
  readonly lo: string;
  readonly hi: RangeEnd;
}

export class DeletedKeys {
  readonly #intervals: Interval[] = [];
  readonly #tree = new RangeTree<undefined>();
  /** How many of the intervals are in the tree. It is built lazily, because most transactions need no lookup. */
  #treeCount = 0;

  get isEmpty(): boolean {
    return this.#intervals.length === 0;
  }

  add(interval: Interval): void {
    this.#intervals.push(interval);
  }

  /**
   * The cost grows with the number of intervals that contain the key. That is acceptable, because a hit refuses the
   * transaction.
   */
  has(key: string): boolean {
    for (; this.#treeCount < this.#intervals.length; this.#treeCount++) {
      const { lo, hi } = this.#intervals[this.#treeCount] as Interval;
      this.#tree.add(lo, hi, undefined);
    }
    let found = false;
    this.#tree.visit(key, () => {
      found = true;
    });
    return found;
  }

  /** Returns the union. Neither set may be used afterwards. */
  unitedWith(other: DeletedKeys): DeletedKeys {
    const [more, less] = this.#intervals.length < other.#intervals.length ? [other, this] : [this, other];
    for (const interval of less.#intervals) more.add(interval);
    return more;
  }
}
