/**
 * One lease in memory. A cluster may hold a million of them, nearly all with no key or one, so the record is flat and a
 * set of keys is made only for the second key.
 */

import type { Budget, Task } from "../budget.js";
import type { HeapEntry } from "../deadline-heap.js";
import type { ExpirySpread } from "./expiry-spread.js";
import { SortedKeys } from "./sorted-keys.js";

export interface Lease extends HeapEntry {
  readonly id: bigint;
  /** The granted TTL in seconds, after being raised to the minimum. */
  readonly ttl: number;
  /** Seconds left at the last checkpoint; 0 means never checkpointed. */
  remainingTtl: number;
  /**
   * The promotion under which the expiry and the heap positions were set. They are invalid under any other, or none.
   */
  promotion: Promotion | undefined;
  /** Monotonic ms. */
  expiryMs: number;
  /** The attached keys (latin1 strings): none, one, or several. */
  keys: undefined | string | SortedKeys;
  /** Set while the lease waits for its next checkpoint. */
  checkpoint: CheckpointTimer | undefined;
}

/** One time at which this member became the primary lessor. */
export interface Promotion {
  readonly nowMs: number;
  /** The time added to every lease's TTL. */
  readonly extendMs: number;
  /** Undefined while there are too few leases to pile up. */
  readonly spread: ExpirySpread | undefined;
  /** The leases that `promotionStep` has not visited yet. */
  readonly rest: Iterator<Lease, unknown>;
}

/** Place of a lease in the checkpoint heap. */
export interface CheckpointTimer extends HeapEntry {
  readonly lease: Lease;
}

export function newLease(id: bigint, ttl: number, remainingTtl: number): Lease {
  return {
    id,
    ttl,
    remainingTtl,
    promotion: undefined,
    expiryMs: 0,
    keys: undefined,
    checkpoint: undefined,
    dueMs: 0,
    position: -1,
  };
}

/** Milliseconds a renewal gives: what the last checkpoint left, or else the granted TTL. */
export function fullTermMs(lease: Lease): number {
  return (lease.remainingTtl > 0 ? lease.remainingTtl : lease.ttl) * 1000;
}

export function addKey(lease: Lease, key: string): void {
  if (lease.keys === undefined) lease.keys = key;
  else {
    if (typeof lease.keys === "string") lease.keys = new SortedKeys(lease.keys);
    lease.keys.add(key);
  }
}

export function deleteKey(lease: Lease, key: string): void {
  if (lease.keys === key) lease.keys = undefined;
  else if (typeof lease.keys === "object") {
    lease.keys.delete(key);
    if (lease.keys.isEmpty) lease.keys = undefined;
  }
}

/** See `SortedKeys.next`. An unknown lease has no keys. */
export function nextKeys(lease: Lease | undefined, from: string, countMax: number): string[] {
  const keys = lease?.keys;
  if (typeof keys === "object") return keys.next(from, countMax);
  return keys !== undefined && keys >= from ? [keys] : [];
}

/** Keys copied for a unit of work. */
const copiesPerUnit = 4;

/**
 * Copies the attached keys in byte order, in slices. A key that is attached or detached between two slices may or may not be
 * included.
 */
export function* keysTask(lease: Lease | undefined, budget: Budget): Task<string[]> {
  const keys: string[] = [];
  for (let from = ""; ; from = `${keys.at(-1)}\0`) {
    const run = nextKeys(lease, from, Number.POSITIVE_INFINITY);
    if (run.length === 0) return keys;
    for (const key of run) keys.push(key);
    budget.left -= run.length / copiesPerUnit;
    if (budget.spent) yield;
  }
}
