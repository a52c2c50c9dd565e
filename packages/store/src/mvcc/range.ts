/**
 * Reading a range of keys at a revision. Source: server/etcdserver/txn/range.go, server/storage/mvcc/kvstore_txn.go.
 *
 * The response's records are put one after the other as the encoded `kvs` field of RangeResponse, so that sending them
 * is one copy, or none where they are many. Filters and most orders need only the index; records are fetched last, and
 * only those that are sent.
 */

import { emptyBytes, isSingleKey, latin1FromBytes, latin1Range, writeNumber } from "@etcd-ts/api";
import { Budget, runToEnd, type Task } from "../budget.js";
import type { Pieces } from "../records/pieces.js";
import { decodeRecord, recordChunkTag, sizeChunk, sizeRecord, writeRecord } from "../records/record.js";
import { ByteArena } from "./byte-arena.js";
import type { KeyIndex, Located } from "./key-index.js";
import { fetchedAhead, type KeyInterval, type KeyScan, keyAfter, visitLive, visitRecords } from "./live-keys.js";
import { appendChunk, type RecordStore } from "./record-store.js";
import {
  hasFilters,
  type RevisionFilters,
  type Selected,
  Selection,
  type SelectionRequest,
  sortOrder,
  sortTarget,
} from "./selection.js";

/** The fields of etcdserverpb.RangeRequest that decide what is read; a decoded request fits. */
export interface RangeRequest extends SelectionRequest {
  readonly key: Uint8Array;
  /** Empty = only `key`; one zero byte = all keys ≥ `key`; else exclusive. */
  readonly rangeEnd: Uint8Array;
  /** ≤ 0 = the current revision. */
  readonly revision: number;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
}

export interface RangeResult {
  readonly kind: "range";
  /** Header revision: the store's revision when the range was read. */
  readonly revision: number;
  /** Live keys in the range, whatever limit and filters say. */
  readonly count: number;
  readonly more: boolean;
  /**
   * The encoded `kvs` fields of RangeResponse, one after the other. Several pieces are the caller's; who owns one
   * depends on the call.
   */
  readonly kvs: Pieces;
  readonly kvCount: number;
  /** The last key of `kvs`. The next page begins after it. */
  readonly lastKey: string | undefined;
}

/** The result of reading one key, whose record is always in one piece. */
export interface PointResult extends RangeResult {
  readonly kvs: Uint8Array;
}

export type RangeRefusal = "compacted" | "futureRev";
export interface RefusedRange {
  readonly kind: "refused";
  readonly reason: RangeRefusal;
}

/** The revisions between which a reader may read. */
export interface ReadBounds {
  readonly currentRevision: number;
  readonly compactRevision: number;
}

/** The keys that `key` and `rangeEnd` of a request mean. */
export function intervalOf(key: Uint8Array, rangeEnd: Uint8Array): KeyInterval {
  const { lo, hi } = latin1Range(latin1FromBytes(key), latin1FromBytes(rangeEnd));
  return { lo, hi, point: isSingleKey(rangeEnd) };
}

/** The revision a request reads at, or why it cannot. */
export function resolveRevision(bounds: ReadBounds, revision: number): number | RangeRefusal {
  if (revision > bounds.currentRevision) return "futureRev";
  const resolved = revision <= 0 ? bounds.currentRevision : revision;
  return resolved < bounds.compactRevision ? "compacted" : resolved;
}

/** Reads at once. `kvs` is a view of `arena`, which is cleared, or of a recent record: valid until the next write. */
export function readRange(
  index: KeyIndex,
  records: RecordStore,
  bounds: ReadBounds,
  request: RangeRequest,
  arena: ByteArena,
): RangeResult | RefusedRange {
  if (isPlainGet(request)) {
    return readPoint(index, records, bounds, { key: latin1FromBytes(request.key), revision: request.revision });
  }
  arena.clear(scratchBytesMax);
  return runToEnd(rangeTask(index, records, bounds, request, new Budget(Number.POSITIVE_INFINITY), arena));
}

/** The buffer of reads that are not sliced is reused up to this size. */
const scratchBytesMax = 1 << 20;

/** Whether a request reads one key, as it is. */
export function isPlainGet(request: RangeRequest): boolean {
  return request.rangeEnd.length === 0 && wantsWholeRecords(request);
}

/** The common get of one key, without the machinery. `kvs` is a view of a recent record, or a copy. */
export function readPoint(
  index: KeyIndex,
  records: RecordStore,
  bounds: ReadBounds,
  { key, revision: asked }: { readonly key: string; readonly revision: number },
): PointResult | RefusedRange {
  const atRevision = resolveRevision(bounds, asked);
  if (typeof atRevision === "string") return { kind: "refused", reason: atRevision };
  const slot = index.slotOf(key);
  const revision = bounds.currentRevision;
  if (slot < 0 || !index.locate(slot, atRevision)) {
    return { kind: "range", revision, count: 0, more: false, kvs: emptyBytes, kvCount: 0, lastKey: undefined };
  }
  const { main, sub, position } = index.located;
  const kvs = records.chunk(main, sub, position, slot);
  return { kind: "range", revision, count: 1, more: false, kvs, kvCount: 1, lastKey: key };
}

/** Reads in slices. The bounds must hold until the task ends (see `Mvcc.startRange`). `kvs` is a view of `arena`. */
export function* rangeTask(
  index: KeyIndex,
  records: RecordStore,
  bounds: ReadBounds,
  request: RangeRequest,
  budget: Budget,
  arena: ByteArena = new ByteArena(records.pieces),
): Task<RangeResult | RefusedRange> {
  const atRevision = resolveRevision(bounds, request.revision);
  if (typeof atRevision === "string") return { kind: "refused", reason: atRevision };
  const interval = intervalOf(request.key, request.rangeEnd);
  const read: Read = { index, records, revision: bounds.currentRevision, atRevision, interval, request, budget, arena };
  if (request.countOnly) {
    const count = yield* index.countTask(interval.lo, interval.hi, atRevision, budget);
    return {
      kind: "range",
      revision: read.revision,
      count,
      more: false,
      kvs: emptyBytes,
      kvCount: 0,
      lastKey: undefined,
    };
  }
  const ordered = request.sortTarget === sortTarget.key && request.sortOrder !== sortOrder.descend;
  return ordered && !hasFilters(request) ? yield* readInKeyOrder(read) : yield* readSelected(read);
}

interface Read extends KeyScan {
  readonly revision: number;
  readonly request: RangeRequest;
  /** Collects the records of the response. */
  readonly arena: ByteArena;
}

/** Neither a part of the records is left out nor any of them passed over. */
export function wantsWholeRecords(request: Pick<RangeRequest, "keysOnly" | "countOnly"> & RevisionFilters): boolean {
  return !request.keysOnly && !request.countOnly && !hasFilters(request);
}

function* readInKeyOrder(read: Read): Task<RangeResult> {
  const { index, records, request, atRevision, interval, budget, arena } = read;
  const limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  let kvCount = 0;
  let lastSlot = -1;
  const append = (slot: number): boolean => {
    if (request.keysOnly) appendKeyOnly(read, slot, index.located);
    else budget.keep(records.append(index.located, arena, recordChunkTag, budget));
    lastSlot = slot;
    return ++kvCount < limit;
  };
  yield* request.keysOnly ? visitLive(read, append) : visitRecords(read, limit, append);
  // A key that was live at the revision keeps its slot while the bounds hold.
  const lastKey = lastSlot < 0 ? undefined : index.keyOf(lastSlot);
  let count = kvCount;
  if (kvCount === limit && lastKey !== undefined) {
    count += yield* index.countTask(keyAfter(lastKey), interval.hi, atRevision, budget);
  }
  return { kind: "range", revision: read.revision, count, more: count > kvCount, kvs: arena.view(), kvCount, lastKey };
}

/** Ranges that are filtered or not in ascending key order: select, sort, cut, and only then fetch. */
function* readSelected(read: Read): Task<RangeResult> {
  const { index, request, atRevision, interval, budget, arena } = read;
  const selection = new Selection(read, request);
  const sorted = yield* selection.task();
  const more = request.limit > 0 && sorted.length > request.limit;
  if (more) sorted.length = request.limit;
  yield* appendSelected(read, sorted);
  selection.release();
  const count = yield* index.countTask(interval.lo, interval.hi, atRevision, budget);
  const last = sorted.at(-1);
  const lastKey = last === undefined ? undefined : index.keyOf(last.slot);
  return { kind: "range", revision: read.revision, count, more, kvs: arena.view(), kvCount: sorted.length, lastKey };
}

function* appendSelected(read: Read, sorted: readonly Selected[]): Task<void> {
  const { records, request, budget, arena } = read;
  let fetchedEnd = 0;
  for (const [at, entry] of sorted.entries()) {
    const isFetchDue = at >= fetchedEnd && !request.keysOnly && entry.record === undefined;
    const fetches = isFetchDue ? records.fetchesOf(budget) : undefined;
    if (fetches !== undefined) {
      fetchedEnd = at + fetchedAhead;
      for (const ahead of sorted.slice(at, fetchedEnd)) records.fetch(ahead, fetches);
      if (fetches.pending > 0) yield;
    }
    if (request.keysOnly) appendKeyOnly(read, entry.slot, entry);
    else if (entry.record === undefined) budget.keep(records.append(entry, arena, recordChunkTag, budget));
    else budget.keep(appendChunk(entry.record, arena, recordChunkTag));
    budget.left--;
    if (budget.spent) yield;
  }
}

/** A KeyValue without its value. The record is read only for the lease of a revision that is not the key's newest. */
function appendKeyOnly({ arena, index, records, budget }: Read, slot: number, at: Located): void {
  let lease = index.leaseAt(slot, at);
  if (lease === undefined) {
    const record = records.record(at, budget);
    budget.spendOnBytes(record.length);
    lease = decodeRecord(record).lease;
  }
  const meta = { createRevision: at.created, modRevision: at.main, version: at.version, lease };
  const key = index.keyOf(slot);
  budget.spendOnBytes(key.length);
  const length = sizeRecord(key, 0, meta);
  budget.keptBytes += length;
  const offset = arena.reserve(sizeChunk(length));
  const target = arena.target;
  target[offset] = recordChunkTag;
  writeRecord(key, emptyBytes, meta, target, writeNumber(target, offset + 1, length));
}
