/**
 * The versioned key-value store: revisions, the index, records, compaction, hashes. Source: server/storage/mvcc.
 *
 * There is one writer. It opens a transaction, changes keys in as many slices as it needs, and publishes: the revision
 * becomes current and its changes go to the listener in one synchronous step. Readers never see an unpublished
 * revision. After a snapshot has replaced the database, `replaceTask` starts over on the new one.
 */

import { assert } from "@etcd-ts/api";
import type { Backend, RecordVisitor } from "../backend.js";
import { Budget, runToEnd, type Task } from "../budget.js";
import type { Fetches } from "../fetches.js";
import type { Change, SelectedRows, WantedRange, WatchSource } from "../watch/source.js";
import { ByteArena } from "./byte-arena.js";
import { ChangeLog } from "./change-log.js";
import { Compactor, type Completion, finishedCompactKey, scheduledCompactKey } from "./compactor.js";
import { DetachedHash } from "./detached-hash.js";
import { type Crc32c, HashCache, hashTask, type KeyValueHash } from "./hash.js";
import { indexPieces } from "./index-image.js";
import { KeyIndex } from "./key-index.js";
import { OperationCounts } from "./operation-counts.js";
import { PiecePool } from "./piece-pool.js";
import { Pins } from "./pins.js";
import { type PrefixUsage, prefixUsageTask } from "./prefix-usage.js";
import {
  intervalOf,
  type PointResult,
  type RangeRefusal,
  type RangeRequest,
  type RangeResult,
  type ReadBounds,
  type RefusedRange,
  rangeTask,
  readPoint,
  readRange,
} from "./range.js";
import { ReadView } from "./read-view.js";
import { RecordRing } from "./record-ring.js";
import { RecordStore } from "./record-store.js";
import { RestoringIndex, restoreTask, storedRevision } from "./restore.js";
import { encodeRevisionKey } from "./revision-key.js";
import { RowCheck } from "./row-check.js";
import { selectRows } from "./selected-rows.js";
import { type ReadHold, SlicedRead } from "./sliced-read.js";
import { type LeaseAttachments, WriteTxn } from "./write-txn.js";

/**
 * Told of every published transaction, in the step that publishes it. `changes` is not empty and is not kept; it is
 * undefined when there are more than `reportedChangesMax`.
 */
export type PublishedListener = (revision: number, changes: readonly Change[] | undefined) => void;

export interface MvccOptions {
  readonly backend: Backend;
  readonly leases: LeaseAttachments;
  readonly crc32c: Crc32c;
  /** The most bytes of recent records that are kept in memory. Default 64 MiB. */
  readonly ringSizeBytes?: number;
  /** Bytes of one buffer of them. Default 1 MiB. */
  readonly ringBufferBytes?: number;
  /** Keys in a chunk of the index; for tests. */
  readonly indexChunkKeys?: number;
  /**
   * Whether a compaction that is accepted now records etcd's compaction hash, for which it reads all rows. `physical`:
   * a client waits for it. Default: always.
   */
  readonly hashesCompaction?: (compaction: { readonly physical: boolean; readonly backend: Backend }) => boolean;
}

const ringSizeBytesDefault = 64 << 20;
/** Buffers of finished ranges that are kept, and how large one may be. */
const freeArenasMax = 8;
const arenaBytesMax = 2 << 20;

/** What became of a compaction request: `reason` when it was refused. */
export interface CompactionOutcome {
  readonly reason: RangeRefusal | undefined;
  /** Ends with the physical work that a physical request waits for; undefined when there is nothing to wait for. */
  readonly completion: Completion | undefined;
}

export class Mvcc implements WatchSource {
  readonly counts: OperationCounts = new OperationCounts();
  /** Takes back the pieces of a range or deletion that has several, also within a transaction. */
  readonly pieces: PiecePool;
  /** Takes over the hashes of those compactions that it wants, one at a time. `run` is called within an entry. */
  hashRunner: { wantsHash(): boolean; run(hash: DetachedHash): void } | undefined;
  /** Returns the fetches for the rows of a compaction's step, if the caller of `compactionStep` will wait for them. */
  compactionFetches: (() => Fetches | undefined) | undefined;
  #detachedHash: DetachedHash | undefined;
  readonly #options: MvccOptions;
  readonly #ring: RecordRing;
  readonly #hashes = new HashCache();
  /** The buffer for the records of reads that are not sliced. */
  readonly #scratch = new ByteArena();
  readonly #freeArenas: ByteArena[] = [];
  #backend: Backend;
  #index: KeyIndex;
  #records: RecordStore;
  #pins: Pins;
  #compactor: Compactor;
  #currentRevision = 1;
  #compactRevision = -1;
  /** Counts replacements of the database, so that readers in slices notice one. */
  #generation = 0;
  #txn: WriteTxn | undefined;
  #listener: PublishedListener | undefined;
  readonly #observers: ((key: string) => boolean)[] = [];

  /** An empty store over an empty database; call `restore` before use when there may be something in it. */
  constructor(options: MvccOptions) {
    this.#options = options;
    this.pieces = new PiecePool((options.ringSizeBytes ?? ringSizeBytesDefault) / 2);
    this.#ring = new RecordRing({
      sizeBytes: options.ringSizeBytes ?? ringSizeBytesDefault,
      bufferBytes: options.ringBufferBytes ?? 1 << 20,
      keyCount: () => this.#index.size,
    });
    this.#backend = options.backend;
    this.#index = new KeyIndex(options.indexChunkKeys);
    this.#records = new RecordStore(options.backend, this.#ring, this.#index, this.pieces);
    this.#pins = new Pins();
    this.#compactor = this.#newCompactor();
  }

  /** The revision of the last published transaction; 1 on a fresh store. */
  currentRevision(): number {
    return this.#currentRevision;
  }

  /** Revisions below it are gone; −1 on a store that was never compacted. */
  compactRevision(): number {
    return this.#compactRevision;
  }

  /** The history from this revision on still exists. It is below `compactRevision` until that compaction deletes rows. */
  intactRevision(): number {
    return this.#compactor.intactRevision;
  }

  /** How many keys there are. */
  get keyCount(): number {
    return this.#index.liveCount;
  }

  /** About as many as the database has rows of keys. */
  get revisionCount(): number {
    return this.#index.revisionCount;
  }

  /** The memory that the index uses; takes a millisecond for 50 million keys. */
  get indexBytes(): number {
    return this.#index.sizeBytes;
  }

  /** About the share of `indexBytes` that only a compaction at a later revision can free. */
  get compactedShare(): number {
    return this.#index.compactedShare;
  }

  /** Throws unless the index keeps its invariants; for tests. */
  validate(): void {
    this.#index.validate();
  }

  /** Sets the one listener for published transactions. */
  setListener(listener: PublishedListener): void {
    this.#listener = listener;
  }

  // --- restoring ---

  /** Reads the database at once. */
  restore(): void {
    runToEnd(this.replaceTask(this.#backend, new Budget(Number.POSITIVE_INFINITY)));
  }

  /** For the index of a database that is to replace this one, made while its rows are written. */
  startRestore(): RestoringIndex {
    return new RestoringIndex(new KeyIndex(this.#options.indexChunkKeys));
  }

  /**
   * Starts over on `backend`, in slices: at boot, and when a snapshot has replaced the database. Until it ends the
   * store serves the old state, if that database is still open; no entry may be applied meanwhile. `restoreLeases` must
   * bring the leases of the new database, because its keys are attached to them next. `rows`: its index, if that was
   * made already, as `startRestore` began it.
   */
  *replaceTask(
    backend: Backend,
    budget: Budget,
    restoreLeases?: () => Task<void>,
    rows: RestoringIndex = this.startRestore(),
  ): Task<void> {
    assert(this.#txn === undefined, "no transaction is open while the database is replaced");
    this.#compactor.abort();
    const restored = yield* restoreTask(backend, rows, budget);
    if (restoreLeases !== undefined) yield* restoreLeases();
    for (const [key, lease] of restored.index.leasedKeys()) {
      // A lease that is gone leaves the key without one: etcd logs that and goes on.
      this.#options.leases.attach(lease, key);
      budget.left--;
      if (budget.spent) yield;
    }
    this.#generation++;
    this.#detachedHash = undefined;
    this.#backend = backend;
    this.#index = restored.index;
    this.#records = new RecordStore(backend, this.#ring, this.#index, this.pieces);
    this.#pins = new Pins();
    this.#compactor = this.#newCompactor();
    this.#currentRevision = restored.currentRevision;
    this.#compactRevision = restored.compactRevision;
    if (restored.unfinishedCompactRevision !== undefined) this.compact(restored.unfinishedCompactRevision);
    // An unfinished compaction may have deleted some of its rows.
    this.#compactor.intactRevision = this.#compactRevision;
  }

  /** The database is wrong and `replaceTask` follows: drops the open transaction and the hashes of compactions. */
  abandon(): void {
    this.#txn = undefined;
    this.#compactor.abort();
    this.#hashes.clear();
    this.#detachedHash = undefined;
  }

  #newCompactor(): Compactor {
    return new Compactor({
      backend: this.#backend,
      index: this.#index,
      pins: this.#pins,
      hashes: this.#hashes,
      crc32c: this.#options.crc32c,
      counts: this.counts,
    });
  }

  // --- checkpoints of the index ---

  /** Undefined unless the index was loaded from a checkpoint, or a log was started. A new database ends it. */
  get changeLog(): ChangeLog | undefined {
    return this.#index.changes;
  }

  /** Logs the changes from now on. Compactions wait until the log allows them, or is stopped. */
  startChangeLog(bytesMax: number): ChangeLog {
    this.#index.changes = new ChangeLog(this.#txn === undefined ? this.#currentRevision : undefined, bytesMax);
    return this.#index.changes;
  }

  stopChangeLog(): void {
    this.#index.changes = undefined;
  }

  /** The index as it was at `revision`, in pieces. The change log must hold back compactions until the last one. */
  indexPieces(revision: number, pieceBytes: number): Iterable<Uint8Array> {
    return indexPieces(this.#index, revision, pieceBytes);
  }

  // --- reading ---

  get #bounds(): ReadBounds {
    return { currentRevision: this.#currentRevision, compactRevision: this.#compactRevision };
  }

  /** Reads one key, by its latin1 string. `kvs` is valid until the next write. `revision` ≤ 0 = the current one. */
  get(key: string, revision: number): PointResult | RefusedRange {
    this.counts.ranges++;
    return readPoint(this.#index, this.#records, this.#bounds, { key, revision });
  }

  /** Reads a range at once. `kvs` is valid until the next call. For ranges that may be large use `startRange`. */
  range(request: RangeRequest): RangeResult | RefusedRange {
    this.counts.ranges++;
    return readRange(this.#index, this.#records, this.#bounds, request, this.#scratch);
  }

  /** Whether the index knows more than so many keys in the range. Deleted keys count until they are compacted. */
  hasMoreKeys({ key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">, count: number): boolean {
    const { lo, hi } = intervalOf(key, rangeEnd);
    let seen = 0;
    this.#index.visit(lo, hi, () => ++seen <= count);
    return seen > count;
  }

  /**
   * Reads a range in slices, all of it at the revision that is current now. `kvs` is valid until the next call: the
   * buffer it lies in is used again, because fresh memory costs more than what is copied into it.
   */
  startRange(request: RangeRequest): SlicedRead<RangeResult | RefusedRange> {
    this.counts.ranges++;
    return new SlicedRead(() => {
      const arena = this.#freeArenas.pop() ?? new ByteArena(this.pieces);
      const hold = this.#hold((bounds, budget) => {
        return rangeTask(this.#index, this.#records, bounds, request, budget, arena);
      });
      const release = (): void => {
        hold.release();
        arena.clear(arenaBytesMax);
        if (this.#freeArenas.length < freeArenasMax) this.#freeArenas.push(arena);
      };
      return { ...hold, release };
    });
  }

  /** Reads in slices whatever `makeTask` reads of the view it is given: the store as it is now. */
  startRead<Result>(makeTask: (view: ReadView, budget: Budget) => Task<Result>): SlicedRead<Result> {
    return this.#startRead((bounds, budget) => makeTask(new ReadView(this.#index, this.#records, bounds), budget));
  }

  /** Hashes the store at `revision` (0 = current) in slices, or returns a compaction's cached hash. */
  startHash(revision: number): SlicedRead<KeyValueHash | RangeRefusal> {
    return this.#startRead((bounds, budget) => this.#hashTask(bounds, revision, budget));
  }

  /**
   * Measures in slices which prefixes take the space; `depth`: how many parts between "/" make one. It may take its time:
   * compactions do not wait for it.
   */
  startPrefixUsage(depth: number): SlicedRead<readonly PrefixUsage[]> {
    return new SlicedRead(() => {
      const generation = this.#generation;
      const bounds = { revision: this.#currentRevision, depth };
      return {
        makeTask: (budget) => prefixUsageTask(this.#backend, this.#index, bounds, budget),
        isStale: () => generation !== this.#generation,
        release: () => {},
      };
    });
  }

  *#hashTask(bounds: ReadBounds, revision: number, budget: Budget): Task<KeyValueHash | RangeRefusal> {
    const cached = this.#hashes.at(revision);
    if (cached !== undefined) return cached;
    const hashed = { ...bounds, isCompacting: this.#compactor.pending };
    return yield* hashTask(this.#backend, this.#index, hashed, revision, this.#options.crc32c, budget);
  }

  #startRead<Result>(makeTask: (bounds: ReadBounds, budget: Budget) => Task<Result>): SlicedRead<Result> {
    return new SlicedRead(() => this.#hold(makeTask));
  }

  /** Keeps the history as it is now until `release`. */
  #hold<Result>(makeTask: (bounds: ReadBounds, budget: Budget) => Task<Result>): ReadHold<Result> {
    const bounds = this.#bounds;
    const pins = this.#pins;
    const generation = this.#generation;
    pins.add(bounds.compactRevision);
    return {
      makeTask: (budget) => makeTask(bounds, budget),
      isStale: () => generation !== this.#generation,
      release: () => pins.release(bounds.compactRevision),
    };
  }

  /**
   * Whether the hash at `revision` may be compared with another member's now. When no key exists at that revision, etcd's
   * hash includes the rows that an unfinished compaction has not deleted yet, so healthy members would differ.
   */
  hasStableHash(revision: number): boolean {
    if (this.#detachedHash?.revision === revision) return false;
    return !this.#compactor.pending || this.#hashes.at(revision) !== undefined;
  }

  /**
   * Prepares to compare all rows with the index, as they are now or later. The reader holds back no compaction;
   * one that comes meanwhile ends the comparison of the rows that it concerns.
   */
  *rowCheckTask(budget: Budget): Task<Pick<RowCheck, "add"> & { finish(): void }> {
    const index = this.#index;
    const revision = this.#compactRevision;
    const check = new RowCheck(this.#backend, index, () => this.#compactRevision);
    const liveKeys = revision > 0 ? yield* index.countTask("", undefined, revision, budget) : 0;
    return {
      add: (main, sub, tombstone, record) => {
        if (index === this.#index) check.add(main, sub, tombstone, record);
      },
      finish: () => {
        if (index === this.#index && revision === this.#compactRevision) check.finish(liveKeys);
      },
    };
  }

  /** The hashes that compactions left behind, newest revision first. */
  compactionHashes(): readonly KeyValueHash[] {
    return this.#hashes.list();
  }

  // --- what watchers read ---

  /** Rows from (loMain, loSub) on with main < hiMainExclusive that are published; see `Backend.scanRecords`. */
  scanRecords(loMain: number, loSub: number, hiMainExclusive: number, visit: RecordVisitor): void {
    const check = new RowCheck(this.#backend, this.#index, () => this.#compactRevision);
    const hiMain = Math.min(hiMainExclusive, this.#currentRevision + 1);
    this.#backend.scanRecords(loMain, loSub, hiMain, (main, sub, tombstone, value) => {
      check.add(main, sub, tombstone, value);
      return visit(main, sub, tombstone, value);
    });
  }

  /** See `WatchSource.selectRows`. */
  selectRows(ranges: Iterable<WantedRange>, unitsMax: number): SelectedRows | undefined {
    return selectRows(this.#index, this.#records, ranges, { current: this.#currentRevision, unitsMax });
  }

  /** Whether a key in [lo, hi) has changed at `revision` or since; `hi` undefined = no upper bound. */
  changedSince(lo: string, hi: string | undefined, revision: number): boolean {
    return this.#index.changedSince(lo, hi, revision);
  }

  /**
   * The KeyValue bytes of `key` at `revision`; undefined when it is not live there. A view valid until the next call.
   */
  recordAt(key: string, revision: number): Uint8Array | undefined {
    const slot = this.#index.slotOf(key);
    if (slot < 0 || !this.#index.locate(slot, revision)) return undefined;
    return this.#records.record(this.#index.located);
  }

  // --- fetching: see fetches.ts ---

  /** See `Backend.isCold`. */
  isCold(): boolean {
    return this.#backend.isCold?.() === true;
  }

  /** Fetches the record of `key` at `revision`; ≤ 0 = the current one. */
  fetch(key: string, revision: number, fetches: Fetches): void {
    this.view().fetch(key, revision, fetches);
  }

  /** See `Backend.fetchRecords`. */
  fetchRecords(main: number, sub: number, count: number, fetches: Fetches): void {
    this.#backend.fetchRecords?.(main, sub, count, fetches);
  }

  /** Adds one who reads a key's previous record when the key has changed. `reads` says of which keys. */
  observePrevious(reads: (key: string) => boolean): void {
    this.#observers.push(reads);
  }

  /** Fetches the current record of a key that is about to change, if an observer will read it. */
  fetchForObservers(key: string, fetches: Fetches): void {
    if (this.#observers.some((reads) => reads(key))) this.fetch(key, 0, fetches);
  }

  // --- writing ---

  /** Opens the transaction; there is one at a time, until `publish`. */
  begin(): WriteTxn {
    assert(this.#txn === undefined, "one transaction is open at a time");
    this.#txn = new WriteTxn(this.#bounds, this.#index, this.#records, this.#options.leases, this.counts);
    return this.#txn;
  }

  /** The store as it is now, before the changes of an open transaction. */
  view(): ReadView {
    return new ReadView(this.#index, this.#records, this.#bounds);
  }

  /** Ends the transaction: its revision becomes current and its changes are told, if there are any. */
  publish(txn: WriteTxn): void {
    assert(this.#txn === txn, "the open transaction is published");
    this.#txn = undefined;
    txn.countAsEnded();
    this.#index.changes?.publish(txn.currentRevision);
    if (txn.changeCount === 0) return;
    this.#currentRevision = txn.beginRevision + 1;
    this.#listener?.(this.#currentRevision, txn.changes);
  }

  // --- compaction ---

  /** Accepts or refuses a compaction. From now on reads below `revision` fail; the work is done by `compactionStep`. */
  compact(revision: number, { physical = false }: { readonly physical?: boolean } = {}): CompactionOutcome {
    const isHashed = (): boolean => this.#options.hashesCompaction?.({ physical, backend: this.#backend }) ?? true;
    // A client does not wait for the long hash of an earlier compaction.
    if (physical && !isHashed()) this.#compactor.skipHashes();
    if (revision <= this.#compactRevision) return { reason: "compacted", completion: this.#compactor.addBarrier() };
    if (revision > this.#currentRevision) return { reason: "futureRev", completion: undefined };
    const scheduled = storedRevision(this.#backend, scheduledCompactKey);
    const finished = scheduled === storedRevision(this.#backend, finishedCompactKey);
    // After an unfinished compaction, the hash would mean nothing to other members.
    const hashedFrom = finished && isHashed() ? this.#compactRevision : undefined;
    this.#compactRevision = revision;
    this.#backend.put("meta", scheduledCompactKey, encodeRevisionKey(revision, 0));
    const isDetached = hashedFrom !== undefined && this.hashRunner?.wantsHash() === true;
    const completion = this.#compactor.add(revision, isDetached ? undefined : hashedFrom);
    if (isDetached && this.#detachedHash === undefined) this.#detachHash(hashedFrom, completion);
    return { reason: undefined, completion };
  }

  #detachHash(previousRevision: number, completion: Completion): void {
    const detached: DetachedHash = new DetachedHash(
      {
        backend: this.#backend,
        index: this.#index,
        pins: this.#pins,
        crc32c: this.#options.crc32c,
        compactRevision: () => this.#compactRevision,
        onCompacted: (callback) => completion.onDone(callback),
        ended: (hash) => {
          if (this.#detachedHash !== detached) return;
          this.#detachedHash = undefined;
          if (hash !== undefined) this.#hashes.add(hash);
        },
      },
      { compactRevision: previousRevision, hashRevision: this.#compactRevision },
    );
    this.#detachedHash = detached;
    this.hashRunner?.run(detached);
  }

  /** Whether there is compaction work to do. */
  get compactionPending(): boolean {
    return this.#compactor.pending;
  }

  /** What the next `compactionStep` works on. */
  get nextCompactionStep(): "index" | "rows" {
    return this.#compactor.nextStep;
  }

  /** The revision of the compaction whose first rows the next `compactionStep` would delete. */
  get nextDeletion(): number | undefined {
    return this.#compactor.nextDeletion;
  }

  /** Does about `rowsMax` rows of compaction work; true when more remains. */
  compactionStep(rowsMax: number): boolean {
    return this.#compactor.step(rowsMax, this.compactionFetches?.());
  }

  /** To be called once the writes of compactions are sealed. Notifies the waiters of those that have finished. */
  completeCompactions(): void {
    this.#compactor.complete();
  }

  /** Gives up unfinished compactions, which the next boot runs again. */
  close(): void {
    this.#compactor.abort();
  }
}
