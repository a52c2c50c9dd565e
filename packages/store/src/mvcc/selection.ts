/**
 * Chooses and orders the keys of a range that is filtered, or not in ascending key order. With a limit it holds only about
 * twice as many keys as that, and a key that cannot be among the first costs one comparison and no copy.
 * Source: server/etcdserver/txn/range.go.
 */

import { type Budget, sortTask, type Task } from "../budget.js";
import { recordValue } from "../records/record.js";
import { ByteArena } from "./byte-arena.js";
import type { Located } from "./key-index.js";
import { type KeyScan, keyAfter, visitLive, visitRecords } from "./live-keys.js";

export const sortOrder = { none: 0, ascend: 1, descend: 2 } as const;
export const sortTarget = { key: 0, version: 1, create: 2, mod: 3, value: 4 } as const;

/** These fields of etcdserverpb.RangeRequest; 0 = no filter. */
export interface RevisionFilters {
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
}

export interface SelectionRequest extends RevisionFilters {
  /** ≤ 0 = no limit. */
  readonly limit: number;
  readonly sortOrder: number;
  readonly sortTarget: number;
}

/** A key that passed the filters. */
export interface Selected extends Located {
  readonly slot: number;
  /** Its KeyValue, if the value decides the order. */
  record: Uint8Array | undefined;
  /** The value inside `record`; empty without one. */
  value: DataView;
}

type Comparison = (left: Selected, right: Selected) => number;

/** What a `Selected` takes on the heap, with its places in the sorted lists. */
const selectedBytes = 112;
/** So many keys are gathered beyond the limit, at least, before the selection is sorted and cut again. */
const surplusMin = 128;
const noValue = new DataView(new ArrayBuffer(0));

export class Selection {
  readonly #scan: KeyScan;
  readonly #request: SelectionRequest;
  /** Undefined when the order is that of the keys. */
  readonly #compare: Comparison | undefined;
  /** One key beyond the limit shows that there are more. */
  readonly #wanted: number;
  #selected: Selected[] = [];
  /** The last wanted key at the last cut. A later key must sort before it. */
  #cutoff: Selected | undefined;
  /** The records of `#selected`. A buffer for each would burden the garbage collector. */
  #copies: ByteArena;
  #valueBytesMax = 0;
  #keptBytes = 0;

  constructor(scan: KeyScan, request: SelectionRequest) {
    this.#scan = scan;
    this.#request = request;
    this.#compare = comparison(request, scan.budget);
    this.#wanted = request.limit > 0 ? request.limit + 1 : Number.POSITIVE_INFINITY;
    this.#copies = new ByteArena(scan.records.pieces);
  }

  /** Returns the first keys of the order, up to one beyond the limit. Equal ones are in key order. */
  *task(): Task<Selected[]> {
    const request = this.#request;
    // With a target and no order, etcd fetches only limit + 1 keys in key order before it sorts.
    const takesFirst = this.#compare === undefined || (request.sortOrder === sortOrder.none && !hasFilters(request));
    const countMax = takesFirst ? this.#wanted : this.#wanted + Math.max(this.#wanted, surplusMin);
    for (let scan = this.#scan; ;) {
      yield* this.#gather(scan, countMax);
      const last = this.#selected[countMax - 1];
      if (this.#compare !== undefined) {
        this.#selected = yield* sortTask(this.#selected, this.#compare, scan.budget, this.#valueBytesMax);
      }
      if (takesFirst || last === undefined) return this.#selected.slice(0, this.#wanted);
      yield* this.#cut();
      scan = { ...scan, interval: { ...scan.interval, lo: keyAfter(scan.index.keyOf(last.slot)) } };
    }
  }

  /** The records of the selected keys must not be used afterwards. */
  release(): void {
    this.#copies.release();
    this.#scan.budget.keptBytes -= this.#keptBytes;
    this.#keptBytes = 0;
  }

  /** Adds keys until there are `countMax`. */
  #gather(scan: KeyScan, countMax: number): Task<void> {
    const { index, records, budget } = scan;
    const request = this.#request;
    const compare = this.#compare;
    const byValue = request.sortTarget === sortTarget.value;
    const select = (slot: number): boolean => {
      const { main, sub, created, version, position } = index.located;
      if (!passesFilters(request, main, created)) return true;
      const record = byValue ? records.record(index.located, budget) : undefined;
      if (record !== undefined) budget.spendOnBytes(record.length);
      const entry = { slot, main, sub, created, version, position, record, value: valueIn(record) };
      if (compare !== undefined && this.#cutoff !== undefined && compare(entry, this.#cutoff) >= 0) return true;
      this.#keep(entry, this.#copies);
      return this.#selected.push(entry) < countMax;
    };
    if (byValue) return visitRecords(scan, countMax > this.#wanted ? Number.POSITIVE_INFINITY : countMax, select);
    const isReversed = compare === undefined && request.sortOrder === sortOrder.descend;
    return visitLive(scan, select, isReversed ? "descending" : "ascending");
  }

  /** Gives the entry a copy of its record. */
  #keep(entry: Selected, copies: ByteArena): void {
    const { record } = entry;
    const sizeBytes = selectedBytes + (record?.length ?? 0);
    this.#scan.budget.keep(sizeBytes);
    this.#keptBytes += sizeBytes;
    if (record === undefined) return;
    copies.append(record, 0, record.length);
    entry.record = copies.last(record.length);
    entry.value = valueIn(entry.record);
    this.#valueBytesMax = Math.max(this.#valueBytesMax, entry.value.byteLength);
  }

  /** Drops the sorted keys that are not wanted. The others move, so that they keep no dropped record in memory. */
  *#cut(): Task<void> {
    const { budget, records } = this.#scan;
    const copies = new ByteArena(records.pieces);
    budget.keptBytes -= this.#keptBytes;
    this.#keptBytes = 0;
    this.#selected.length = this.#wanted;
    for (const entry of this.#selected) {
      this.#keep(entry, copies);
      if (budget.spent) yield;
    }
    this.#copies.release();
    this.#copies = copies;
    this.#cutoff = this.#selected.at(-1);
  }
}

export function hasFilters(request: RevisionFilters): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

function passesFilters(request: RevisionFilters, modRevision: number, createRevision: number): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  if (maxModRevision !== 0 && modRevision > maxModRevision) return false;
  if (minModRevision !== 0 && modRevision < minModRevision) return false;
  if (maxCreateRevision !== 0 && createRevision > maxCreateRevision) return false;
  return minCreateRevision === 0 || createRevision >= minCreateRevision;
}

function comparison(request: SelectionRequest, budget: Budget): Comparison | undefined {
  const sign = request.sortOrder === sortOrder.descend ? -1 : 1;
  switch (request.sortTarget) {
    case sortTarget.version:
      return (left, right) => sign * (left.version - right.version);
    case sortTarget.create:
      return (left, right) => sign * (left.created - right.created);
    case sortTarget.mod:
      return (left, right) => sign * (left.main - right.main);
    case sortTarget.value:
      return (left, right) => sign * compareValues(left.value, right.value, budget);
    default:
      return undefined;
  }
}

function valueIn(record: Uint8Array | undefined): DataView {
  if (record === undefined) return noValue;
  const { buffer, byteOffset, length } = recordValue(record);
  return new DataView(buffer, byteOffset, length);
}

/** Byte order. Values often begin alike, so four bytes are compared at a time. */
function compareValues(left: DataView, right: DataView, budget: Budget): number {
  const length = Math.min(left.byteLength, right.byteLength);
  let at = 0;
  while (at + 4 <= length && left.getInt32(at, true) === right.getInt32(at, true)) at += 4;
  while (at < length && left.getUint8(at) === right.getUint8(at)) at++;
  budget.spendOnBytes(at);
  return at < length ? left.getUint8(at) - right.getUint8(at) : left.byteLength - right.byteLength;
}
