/**
 * Building the index from the database, at boot and after a snapshot replaced it. Source: mvcc/kvstore.go `restore`.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import type { Budget, Task } from "../budget.js";
import { decodeRecord, type StoredRecord } from "../records/record.js";
import { finishedCompactKey, scheduledCompactKey } from "./compactor.js";
import { indexPieces } from "./index-image.js";
import { KeyIndex } from "./key-index.js";
import { decodeRevisionKey } from "./revision-key.js";
import { damage } from "./row-check.js";

export interface Restored {
  readonly index: KeyIndex;
  readonly currentRevision: number;
  /** −1 when the store was never compacted. */
  readonly compactRevision: number;
  /** The compaction that was accepted but not finished, if any. */
  readonly unfinishedCompactRevision: number | undefined;
  /** Key → lease of every live key that has one. */
  readonly leases: Iterable<[string, bigint]>;
}

/** What a row costs: it is read from the database, and its key goes into the index. */
const rowUnits = 4;

/**
 * Builds the index of a database from its rows, in order. They come from the database itself, or from a replacement
 * while that is being written.
 */
export class RestoringIndex {
  readonly index: KeyIndex;
  /** Is shown the record of each put, which it must not keep. */
  observer: { add(main: number, sub: number, record: Uint8Array): void } | undefined;
  #newestMain: number;
  #isComplete = false;

  /** `index` has all revisions up to `newestMain`, and no others. */
  constructor(index: KeyIndex = new KeyIndex(), newestMain = 0) {
    this.index = index;
    this.#newestMain = newestMain;
  }

  /**
   * An empty one that sorts its keys in one step, when it is finished or when they take `bytesMax`. That is quicker, but the step
   * is long, and the index cannot be read before it.
   */
  static sortingLast(bytesMax: number, index: KeyIndex = new KeyIndex()): RestoringIndex {
    KeyIndex.partsOf(index).keys.postponeSort(bytesMax);
    return new RestoringIndex(index);
  }

  /** The main revision of the last row; 0 when there was none. */
  get newestMain(): number {
    return this.#newestMain;
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Takes the next row. `value` is not kept. Throws when it is not a record, or contradicts the rows before it. */
  add(main: number, sub: number, tombstone: boolean, value: Uint8Array): void {
    const record = decodeRow(main, sub, value);
    const key = latin1FromBytes(record.key);
    const slot = this.index.slotOf(key);
    // A restore that bumps the revision writes an empty record.
    if (!tombstone && value.length > 0) this.#checkPut(slot, main, sub, record);
    this.index.restoreAt(slot, key, main, sub, tombstone, record.createRevision, record.version, record.lease);
    this.index.changes?.add(key, main, sub, tombstone, record.lease);
    this.#newestMain = main;
    if (!tombstone) this.observer?.add(main, sub, value);
  }

  /** A compaction removes the oldest rows of a key, so the put before this one need not be there. */
  #checkPut(slot: number, main: number, sub: number, { createRevision, modRevision, version }: StoredRecord): void {
    if (modRevision !== main) throw new RowError(main, sub, "names another revision");
    if (slot < 0 || !this.index.locate(slot, main)) return;
    const before = this.index.located;
    if (createRevision === before.created && version > before.version) return;
    throw new RowError(main, sub, `does not continue revision ${before.main}.${before.sub}, which has the same key`);
  }

  /** To be called once, after the last row. */
  *finishTask(budget: Budget): Task<true> {
    if (budget.spent) yield;
    KeyIndex.partsOf(this.index).keys.sort();
    this.#isComplete = true;
    return true;
  }

  /** The complete index as the base of a checkpoint at `revision`. */
  pieces(revision: number, pieceBytes: number): Iterable<Uint8Array> {
    return indexPieces(this.index, revision, pieceBytes);
  }
}

class RowError extends Error {
  constructor(main: number, sub: number, fault: string, options?: ErrorOptions) {
    super(`the row of revision ${main}.${sub} ${fault}`, options);
  }
}

function decodeRow(main: number, sub: number, value: Uint8Array): StoredRecord {
  try {
    return decodeRecord(value);
  } catch (error) {
    throw new RowError(main, sub, "cannot be decoded", { cause: error });
  }
}

/** Reads what `rows` does not have yet. If it is complete, its rows are those of `backend`. */
export function* restoreTask(backend: Backend, rows: RestoringIndex, budget: Budget): Task<Restored> {
  if (!rows.isComplete) {
    try {
      yield* readRows(backend, rows, budget);
    } catch (error) {
      throw error instanceof RowError ? damage(backend, error.message) : error;
    }
    yield* rows.finishTask(budget);
  }
  const compactRevision = storedRevision(backend, finishedCompactKey) ?? -1;
  const scheduledRevision = storedRevision(backend, scheduledCompactKey) ?? 0;
  const currentRevision = Math.max(1, compactRevision, scheduledRevision, rows.newestMain);
  const unfinishedCompactRevision = scheduledRevision > Math.max(compactRevision, 0) ? scheduledRevision : undefined;
  rows.index.changes?.publish(currentRevision);
  return {
    index: rows.index,
    currentRevision,
    compactRevision,
    unfinishedCompactRevision,
    leases: rows.index.leasedKeys(),
  };
}

function* readRows(backend: Backend, rows: RestoringIndex, budget: Budget): Task<void> {
  let next: { main: number; sub: number } | undefined = { main: rows.newestMain + 1, sub: 0 };
  while (next !== undefined) {
    const from: { main: number; sub: number } = next;
    next = undefined;
    backend.scanRecords(from.main, from.sub, Number.MAX_SAFE_INTEGER, (main, sub, tombstone, value) => {
      rows.add(main, sub, tombstone, value);
      budget.left -= rowUnits;
      if (!budget.spent) return true;
      next = { main, sub: sub + 1 };
      return false;
    });
    if (next !== undefined) yield;
  }
}

/** The main revision a row of `meta` holds. */
export function storedRevision(backend: Backend, key: Uint8Array): number | undefined {
  const bytes = backend.get("meta", key);
  return bytes === undefined ? undefined : decodeRevisionKey(bytes).main;
}
