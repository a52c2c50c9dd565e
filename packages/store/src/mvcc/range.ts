/**
 * Reading a range of keys at a revision. Source: server/etcdserver/txn/range.go, server/storage/mvcc/kvstore_txn.go.
 *
 * The response's records are put one after the other as the encoded `kvs` field of RangeResponse, so that sending them
 * is one copy, or none where they are many. Filters and most orders need only the index; records are fetched last, and
 * only those that are sent.
 */

import { compareBytes, emptyBytes, isSingleKey, latin1FromBytes, latin1Range, writeNumber } from "@etcd-ts/api";
import { Budget, runToEnd, sortTask, type Task } from "../budget.js";
import type { Pieces } from "../records/pieces.js";
import { decodeRecord, recordChunkTag, recordOfChunk, sizeChunk, sizeRecord, writeRecord } from "../records/record.js";
import { ByteArena } from "./byte-arena.js";
import type { KeyIndex, Located } from "./key-index.js";
import type { RecordStore } from "./record-store.js";

export const sortOrder = { none: 0, ascend: 1, descend: 2 } as const;
export const sortTarget = { key: 0, version: 1, create: 2, mod: 3, value: 4 } as const;

/** The fields of etcdserverpb.RangeRequest that decide what is read; a decoded request fits. */
export interface RangeRequest {
  readonly key: Uint8Array;
  /** Empty = only `key`; one zero byte = all keys ≥ `key`; else exclusive. */
  readonly rangeEnd: Uint8Array;
  /** ≤ 0 = no limit. */
  readonly limit: number;
  /** ≤ 0 = the current revision. */
  readonly revision: number;
  readonly sortOrder: number;
  readonly sortTarget: number;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  /** 0 = no filter. */
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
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

/** Keys [lo, hi); `hi` undefined = no upper bound. */
export interface KeyInterval {
  readonly lo: string;
  readonly hi: string | undefined;
  /** Exactly the key `lo`. */
  readonly point: boolean;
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

/** The first key after `key` in byte order. */
function keyAfter(key: string): string {
  return `${key}\0`;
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
  arena: ByteArena = new ByteArena(),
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

interface Read {
  readonly index: KeyIndex;
  readonly records: RecordStore;
  readonly revision: number;
  readonly atRevision: number;
  readonly interval: KeyInterval;
  readonly request: RangeRequest;
  readonly budget: Budget;
  /** Collects the records of the response. */
  readonly arena: ByteArena;
}

/** Neither a part of the records is left out nor any of them passed over. */
export function wantsWholeRecords(
  request: Pick<RangeRequest, "keysOnly" | "countOnly"> & Parameters<typeof hasFilters>[0],
): boolean {
  return !request.keysOnly && !request.countOnly && !hasFilters(request);
}

function hasFilters(
  request: Pick<RangeRequest, "minModRevision" | "maxModRevision" | "minCreateRevision" | "maxCreateRevision">,
): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

/**
 * Calls `onLive` with the slot of each key of the interval that is live at the revision, in key order, with
 * `index.located` set, until it returns false. The visitor may delete the key it is given.
 */
export function* visitLive(
  index: KeyIndex,
  interval: KeyInterval,
  atRevision: number,
  budget: Budget,
  onLive: (slot: number) => boolean,
): Task<void> {
  let from: string | undefined = interval.lo;
  while (from !== undefined) {
    let next: string | undefined;
    index.visit(from, interval.hi, (slot) => {
      budget.left -= 0.2;
      if (index.locate(slot, atRevision)) {
        budget.left -= 0.8;
        if (!onLive(slot)) return false;
      }
      if (!budget.spent) return true;
      next = keyAfter(index.keyOf(slot));
      return false;
    });
    from = next;
    if (from !== undefined) yield;
  }
}

/** How many records a range fetches at once. It waits at least one event-loop iteration for each such part. */
const fetchedAhead = 512;

/** As `visitLive`, for a visitor that reads the records of at most `count` keys. They are fetched before it gets them. */
export function* visitRecords(
  {
    index,
    records,
    interval,
    atRevision,
    budget,
  }: Pick<Read, "index" | "records" | "interval" | "atRevision" | "budget">,
  count: number,
  onLive: (slot: number) => boolean,
): Task<void> {
  let left = count;
  for (let lo: string | undefined = interval.lo; lo !== undefined && left > 0; ) {
    const fetches = records.fetchesOf(budget);
    let next: string | undefined;
    if (fetches === undefined) {
      // The reads themselves may show that the file is no longer in memory.
      yield* visitLive(index, { ...interval, lo }, atRevision, budget, (slot) => {
        if (records.fetchesOf(budget) !== undefined) next = index.keyOf(slot);
        else left--;
        return next === undefined && onLive(slot);
      });
      lo = next;
      continue;
    }
    let ahead = Math.min(left, fetchedAhead);
    left -= ahead;
    yield* visitLive(index, { ...interval, lo }, atRevision, budget, (slot) => {
      if (ahead-- > 0) records.fetch(index.located, fetches);
      else next = index.keyOf(slot);
      return next === undefined;
    });
    if (fetches.pending > 0) yield;
    yield* visitLive(index, { ...interval, lo, hi: next ?? interval.hi }, atRevision, budget, (slot) => {
      if (onLive(slot)) return true;
      next = undefined;
      return false;
    });
    lo = next;
  }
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
  yield* request.keysOnly ? visitLive(index, interval, atRevision, budget, append) : visitRecords(read, limit, append);
  // A key that was live at the revision keeps its slot while the bounds hold.
  const lastKey = lastSlot < 0 ? undefined : index.keyOf(lastSlot);
  let count = kvCount;
  if (kvCount === limit && lastKey !== undefined) {
    count += yield* index.countTask(keyAfter(lastKey), interval.hi, atRevision, budget);
  }
  return { kind: "range", revision: read.revision, count, more: count > kvCount, kvs: arena.view(), kvCount, lastKey };
}

/** A key that passed the filters. `chunk` only when its value decides the order. */
interface Selected extends Located {
  readonly slot: number;
  readonly chunk: Uint8Array | undefined;
  /** The value inside `chunk`; empty without one. */
  readonly value: Uint8Array;
}

/** What a `Selected` takes on the heap, with its places in the sorted lists. */
const selectedBytes = 112;

/** Ranges that are filtered or not in ascending key order: select, sort, cut, and only then fetch. */
function* readSelected(read: Read): Task<RangeResult> {
  const { index, records, request, atRevision, interval, budget, arena } = read;
  const byValue = request.sortTarget === sortTarget.value;
  // With a target and no order, etcd fetches only limit + 1 keys in key order before it sorts.
  const limited = request.limit > 0 && request.sortOrder === sortOrder.none && !hasFilters(request);
  const selectedMax = limited ? request.limit + 1 : Number.POSITIVE_INFINITY;
  const selected: Selected[] = [];
  /** A buffer for each record would burden the garbage collector. */
  const chunks = new ByteArena();
  let count = 0;
  let valueBytesMax = 0;
  let lastSlot = -1;
  const compare = comparison(request, budget);
  // Each waiter of a lock asks for the oldest or newest key of its queue. One key beyond the limit shows that there are more.
  const bestMax = !byValue && request.limit > 0 && request.limit <= fewBest ? request.limit + 1 : 0;
  const select = (slot: number): boolean => {
    count++;
    lastSlot = slot;
    const { main, sub, created, version, position } = index.located;
    if (!passesFilters(request, main, created)) return true;
    const chunk = byValue ? chunks.last(records.append(index.located, chunks, recordChunkTag, budget)) : undefined;
    if (chunk !== undefined) budget.keep(chunk.length);
    const value = chunk === undefined ? emptyBytes : decodeRecord(recordOfChunk(chunk)).value;
    valueBytesMax = Math.max(valueBytesMax, value.length);
    const entry = { slot, main, sub, created, version, position, chunk, value };
    if (bestMax > 0 && compare !== undefined) keepBest(selected, entry, compare, bestMax);
    else {
      selected.push(entry);
      budget.keptBytes += selectedBytes;
    }
    return selected.length < selectedMax;
  };
  yield* byValue ? visitRecords(read, selectedMax, select) : visitLive(index, interval, atRevision, budget, select);
  if (selected.length === selectedMax) {
    count += yield* index.countTask(keyAfter(index.keyOf(lastSlot)), interval.hi, atRevision, budget);
  }
  const sorted = compare === undefined ? selected : yield* sortTask(selected, compare, budget, valueBytesMax);
  if (compare === undefined && request.sortOrder === sortOrder.descend) sorted.reverse();
  const more = request.limit > 0 && sorted.length > request.limit;
  if (more) sorted.length = request.limit;
  yield* appendSelected(read, sorted);
  const last = sorted.at(-1);
  const lastKey = last === undefined ? undefined : index.keyOf(last.slot);
  return { kind: "range", revision: read.revision, count, more, kvs: arena.view(), kvCount: sorted.length, lastKey };
}

function* appendSelected(read: Read, sorted: readonly Selected[]): Task<void> {
  const { records, request, budget, arena } = read;
  let fetchedEnd = 0;
  for (const [at, entry] of sorted.entries()) {
    const isFetchDue = at >= fetchedEnd && !request.keysOnly && entry.chunk === undefined;
    const fetches = isFetchDue ? records.fetchesOf(budget) : undefined;
    if (fetches !== undefined) {
      fetchedEnd = at + fetchedAhead;
      for (const ahead of sorted.slice(at, fetchedEnd)) records.fetch(ahead, fetches);
      if (fetches.pending > 0) yield;
    }
    if (request.keysOnly) appendKeyOnly(read, entry.slot, entry);
    else if (entry.chunk === undefined) budget.keep(records.append(entry, arena, recordChunkTag, budget));
    else {
      arena.append(entry.chunk, 0, entry.chunk.length);
      budget.keep(entry.chunk.length);
    }
    budget.left--;
    if (budget.spent) yield;
  }
}

/** Up to this limit, the first keys of an order are picked without sorting the others. */
const fewBest = 8;

/** Keeps the first `count` entries of the order; equal ones stay in the order in which they came. */
function keepBest(
  best: Selected[],
  entry: Selected,
  compare: (left: Selected, right: Selected) => number,
  count: number,
): void {
  let at = Math.min(best.length, count);
  for (; at > 0 && compare(entry, best[at - 1] as Selected) < 0; at--) {
    if (at < count) best[at] = best[at - 1] as Selected;
  }
  if (at < count) best[at] = entry;
}

function passesFilters(request: RangeRequest, modRevision: number, createRevision: number): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  if (maxModRevision !== 0 && modRevision > maxModRevision) return false;
  if (minModRevision !== 0 && modRevision < minModRevision) return false;
  if (maxCreateRevision !== 0 && createRevision > maxCreateRevision) return false;
  return minCreateRevision === 0 || createRevision >= minCreateRevision;
}

/** How the selected keys are ordered; undefined when it is by key, as they were found. */
function comparison(request: RangeRequest, budget: Budget): ((left: Selected, right: Selected) => number) | undefined {
  const ascending = ascendingComparison(request.sortTarget, budget);
  if (ascending === undefined || request.sortOrder !== sortOrder.descend) return ascending;
  return (left, right) => ascending(right, left);
}

function ascendingComparison(
  target: number,
  budget: Budget,
): ((left: Selected, right: Selected) => number) | undefined {
  switch (target) {
    case sortTarget.version:
      return (left, right) => left.version - right.version;
    case sortTarget.create:
      return (left, right) => left.created - right.created;
    case sortTarget.mod:
      return (left, right) => left.main - right.main;
    case sortTarget.value:
      return (left, right) => {
        budget.spendOnBytes(Math.min(left.value.length, right.value.length));
        return compareBytes(left.value, right.value);
      };
    default:
      return undefined;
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
