/**
 * How work is cut into slices. A task is a generator that yields whenever its budget is spent; its caller refills the
 * budget and resumes it, at once or later. One unit is about one key touched: 0.2 to 2 µs.
 */

import type { Fetches } from "./fetches.js";

/** How many bytes of records cost as much as one key. */
const bytesPerUnit = 2048;

export class Budget {
  /** Units left in this slice. A task may overdraw it by one step. */
  left: number;
  /** What the task holds for its result, if it counts that. */
  keptBytes = 0;
  /** Present if the task's driver waits for them: the task fetches rows, and yields before it reads them. */
  fetches: Fetches | undefined = undefined;

  constructor(units: number) {
    this.left = units;
  }

  get spent(): boolean {
    return this.left <= 0;
  }

  /** Takes what it costs to read, copy or compare so many bytes. */
  spendOnBytes(bytes: number): void {
    this.left -= bytes / bytesPerUnit;
  }

  /** The same for bytes that stay in memory until the task ends. */
  keep(bytes: number): void {
    this.spendOnBytes(bytes);
    this.keptBytes += bytes;
  }
}

/** A task in slices; the value it returns is its result. */
export type Task<Result> = Generator<undefined, Result, undefined>;

/** Runs a task to its end at once; it must have been made with an unlimited budget, so that it never yields. */
export function runToEnd<Result>(task: Task<Result>): Result {
  for (;;) {
    const step = task.next();
    if (step.done === true) return step.value;
  }
}

/** How many elements are sorted in one uninterruptible piece: about 2 ms of strings. */
const sortRunLength = 4096;
const sortRunBytes = 1 << 20;

/** The order of keys: latin1 strings compare as their bytes. For `sortTask`. */
export function compareKeys(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}

/**
 * Sorts `items` stably into a new array, in slices. `compare` as for `Array.prototype.sort`; one that reads many bytes spends
 * the budget on them, and `comparedBytesMax` says how many they are at most.
 */
export function* sortTask<Item>(
  items: readonly Item[],
  compare: (left: Item, right: Item) => number,
  budget: Budget,
  comparedBytesMax = 0,
): Task<Item[]> {
  const runLength = Math.min(sortRunLength, Math.ceil(sortRunBytes / comparedBytesMax));
  let runs: Item[][] = [];
  for (let lo = 0; lo < items.length; lo += runLength) {
    const run = items.slice(lo, lo + runLength);
    run.sort(compare);
    runs.push(run);
    budget.left -= run.length;
    if (budget.spent) yield;
  }
  while (runs.length > 1) {
    const merged: Item[][] = [];
    for (let index = 0; index < runs.length; index += 2) {
      const left = runs[index] as Item[];
      const right = runs[index + 1];
      merged.push(right === undefined ? left : yield* mergeTask(left, right, compare, budget));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* mergeTask<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: (left: Item, right: Item) => number,
  budget: Budget,
): Task<Item[]> {
  const merged: Item[] = [];
  let leftAt = 0;
  let rightAt = 0;
  while (leftAt < left.length || rightAt < right.length) {
    const pieceStart = merged.length;
    const pieceEnd = pieceStart + sortRunLength;
    while (merged.length < pieceEnd && leftAt < left.length && rightAt < right.length) {
      const leftItem = left[leftAt] as Item;
      const rightItem = right[rightAt] as Item;
      if (compare(leftItem, rightItem) <= 0) {
        merged.push(leftItem);
        leftAt++;
      } else {
        merged.push(rightItem);
        rightAt++;
      }
      if (budget.spent) break;
    }
    if (rightAt === right.length)
      while (merged.length < pieceEnd && leftAt < left.length) merged.push(left[leftAt++] as Item);
    if (leftAt === left.length)
      while (merged.length < pieceEnd && rightAt < right.length) merged.push(right[rightAt++] as Item);
    budget.left -= (merged.length - pieceStart) / 4;
    if (budget.spent) yield;
  }
  return merged;
}
