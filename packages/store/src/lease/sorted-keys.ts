/**
 * A set of keys (latin1 strings) in byte order. It is a list of short sorted runs, so adding or deleting a key moves only the
 * keys of one run, however many there are.
 */

import { lowerBound } from "../lower-bound.js";

/** A longer run is split. */
const runKeysMax = 256;

export class SortedKeys {
  /** None is empty. */
  readonly #runs: string[][];
  /** `#bounds[i]` is at or above all keys of run `i`, and below those of the next. The last run has none. */
  readonly #bounds: string[] = [];

  constructor(first: string) {
    this.#runs = [[first]];
  }

  /** An empty set must not be used any more. */
  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  add(key: string): void {
    const runAt = lowerBound(this.#bounds, key);
    const run = this.#runs[runAt] as string[];
    const at = lowerBound(run, key);
    if (run[at] === key) return;
    run.splice(at, 0, key);
    if (run.length <= runKeysMax) return;
    this.#runs.splice(runAt + 1, 0, run.splice(runKeysMax / 2));
    this.#bounds.splice(runAt, 0, run.at(-1) as string);
  }

  delete(key: string): void {
    // A revocation deletes all keys from the first on.
    const isFirst = this.#runs[0]?.[0] === key;
    const runAt = isFirst ? 0 : lowerBound(this.#bounds, key);
    const run = this.#runs[runAt] as string[];
    const at = isFirst ? 0 : lowerBound(run, key);
    if (run[at] !== key) return;
    run.splice(at, 1);
    if (run.length > 0) return;
    this.#runs.splice(runAt, 1);
    this.#bounds.splice(Math.min(runAt, this.#bounds.length - 1), 1);
  }

  /** The next keys at or above `from`, ascending: at most `countMax` and one run, and none only at the end. */
  next(from: string, countMax: number): string[] {
    const runAt = lowerBound(this.#bounds, from);
    const run = this.#runs[runAt] as string[];
    const at = lowerBound(run, from);
    return at < run.length ? run.slice(at, at + countMax) : (this.#runs[runAt + 1]?.slice(0, countMax) ?? []);
  }
}
