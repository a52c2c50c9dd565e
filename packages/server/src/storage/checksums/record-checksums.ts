/**
 * The checksums of the rows of the `key` table, in the order of their keys: pages of typed arrays, 16 bytes a row. Rows
 * are identified by (main, order), where order is twice the sub revision, plus one for a tombstone.
 *
 * No page is empty. A deleted row keeps its slot until the commit has ended; then each changed page is swept once, and
 * neighbours that fit into one page are joined.
 */

import { assert, compareBytes } from "@etcd-ts/api";
import { readUint64, revisionKeySize, tombstoneKeySize, writeRevisionKey } from "@etcd-ts/store/rows";
import type { Expected, RowChecksums, ScanCheck } from "./row-checksums.js";

const settled = 0;
const written = 1;
const deleted = 2;

const orderMax = 0xffff_ffff;
const underscore = 0x5f;
const letterT = 0x74;

class Page {
  readonly mains: Float64Array;
  readonly orders: Uint32Array;
  readonly checksums: Int32Array;
  /** By slot; undefined while all rows are settled. */
  states: Uint8Array | undefined;
  count = 0;

  constructor(capacity: number) {
    const buffer = new ArrayBuffer(16 * capacity);
    this.mains = new Float64Array(buffer, 0, capacity);
    this.orders = new Uint32Array(buffer, 8 * capacity, capacity);
    this.checksums = new Int32Array(buffer, 12 * capacity, capacity);
  }

  isBefore(slot: number, main: number, order: number): boolean {
    const own = this.mains[slot] as number;
    return own < main || (own === main && (this.orders[slot] as number) < order);
  }

  isAt(slot: number, main: number, order: number): boolean {
    return slot < this.count && this.mains[slot] === main && this.orders[slot] === order;
  }

  /** The first slot that is not before (main, order). */
  lowerBound(main: number, order: number): number {
    let lo = 0;
    for (let hi = this.count; lo < hi; ) {
      const middle = (lo + hi) >>> 1;
      if (this.isBefore(middle, main, order)) lo = middle + 1;
      else hi = middle;
    }
    return lo;
  }

  isSettled(slot: number): boolean {
    return this.states === undefined || this.states[slot] === settled;
  }

  expected(slot: number): Expected {
    return this.isSettled(slot) ? this.checksums[slot] : "unsettled";
  }

  insert(slot: number, main: number, order: number, checksum: number): void {
    if (slot < this.count) {
      for (const column of [this.mains, this.orders, this.checksums, this.states]) {
        column?.copyWithin(slot + 1, slot, this.count);
      }
    }
    this.mains[slot] = main;
    this.orders[slot] = order;
    this.checksums[slot] = checksum;
    this.count++;
  }

  /** Moves the rows of `source` from `slot` on behind the rows of this page. */
  take(source: Page, slot: number): void {
    this.mains.set(source.mains.subarray(slot, source.count), this.count);
    this.orders.set(source.orders.subarray(slot, source.count), this.count);
    this.checksums.set(source.checksums.subarray(slot, source.count), this.count);
    if (source.states !== undefined) this.states?.set(source.states.subarray(slot, source.count), this.count);
    this.count += source.count - slot;
    source.count = slot;
  }

  /** Drops the deleted rows and settles the others. Returns whether there were deleted ones. */
  sweep(): boolean {
    const { states, mains, orders, checksums } = this;
    this.states = undefined;
    let kept = states?.subarray(0, this.count).indexOf(deleted) ?? -1;
    if (states === undefined || kept < 0) return false;
    for (let slot = kept; slot < this.count; slot++) {
      if (states[slot] === deleted) continue;
      mains[kept] = mains[slot] as number;
      orders[kept] = orders[slot] as number;
      checksums[kept++] = checksums[slot] as number;
    }
    this.count = kept;
    return true;
  }
}

export class RecordChecksums implements RowChecksums {
  readonly #pageRows: number;
  #pages: Page[] = [];
  /** The pages that have `states`. */
  readonly #changed: Page[] = [];
  readonly #key = new Uint8Array(tombstoneKeySize);

  constructor(pageRows = 1024) {
    this.#pageRows = pageRows;
  }

  load(key: Uint8Array, checksum: number): boolean {
    const order = orderOf(key, 0, key.length);
    if (order < 0) return false;
    let page = this.#pages[this.#pages.length - 1];
    if (page === undefined || page.count === this.#pageRows) page = this.#addPage(this.#pages.length);
    page.insert(page.count, readUint64(key, 0), order, checksum);
    return true;
  }

  expected(key: Uint8Array): Expected {
    const main = readUint64(key, 0);
    const order = orderOf(key, 0, key.length);
    const page = this.#pages[this.#pageFor(main, order)];
    if (page === undefined) return undefined;
    const slot = page.lowerBound(main, order);
    return page.isAt(slot, main, order) ? page.expected(slot) : undefined;
  }

  change(bytes: Uint8Array, start: number, end: number, checksum: number | undefined): number | undefined {
    const main = readUint64(bytes, start);
    const order = orderOf(bytes, start, end);
    assert(order >= 0, "the keys of the table key are revisions");
    const index = this.#pageFor(main, order);
    const page = this.#pages[index];
    const isBehindAll = page === undefined || page.isBefore(page.count - 1, main, order);
    const slot = isBehindAll ? (page?.count ?? 0) : page.lowerBound(main, order);
    if (isBehindAll || !page.isAt(slot, main, order)) {
      if (checksum !== undefined) this.#insert(index, slot, main, order, checksum);
      return undefined;
    }
    const states = this.#statesOf(page);
    const previous = states[slot] === deleted ? undefined : page.checksums[slot];
    states[slot] = checksum === undefined ? deleted : written;
    page.checksums[slot] = checksum ?? 0;
    return previous;
  }

  settle(): void {
    let hasShrunk = false;
    for (const page of this.#changed.splice(0)) hasShrunk = page.sweep() || hasShrunk;
    if (!hasShrunk) return;
    const pages: Page[] = [];
    for (const page of this.#pages) {
      const last = pages[pages.length - 1];
      if (last !== undefined && last.count + page.count <= this.#pageRows) last.take(page, 0);
      else if (page.count > 0) pages.push(page);
    }
    this.#pages = pages;
  }

  follow(lo: Uint8Array, hi: Uint8Array | undefined): ScanCheck {
    const pages = this.#pages;
    let [index, slot] = this.#positionOf(lo);
    /** The page of the row at the position; undefined behind the last row. */
    const current = (): Page | undefined => {
      if (slot === pages[index]?.count) {
        index++;
        slot = 0;
      }
      return pages[index];
    };
    return {
      next: (key) => {
        const main = readUint64(key, 0);
        const order = orderOf(key, 0, key.length);
        for (let page = current(); page !== undefined; page = current()) {
          if (page.isAt(slot, main, order)) return page.expected(slot++);
          if (page.isSettled(slot++)) break;
        }
        return undefined;
      },
      isComplete: () => {
        const [endIndex, endSlot] = hi === undefined ? [pages.length, 0] : this.#positionOf(hi);
        for (let page = current(); page !== undefined; page = current()) {
          if (index > endIndex || (index === endIndex && slot >= endSlot)) break;
          if (page.isSettled(slot++)) return false;
        }
        return true;
      },
    };
  }

  /** The last page whose first row is not behind (main, order); 0 when there is none. */
  #pageFor(main: number, order: number): number {
    const pages = this.#pages;
    let lo = 0;
    let hi = pages.length - 1;
    // Nearly all writes go to the last page.
    if (hi <= 0 || (pages[hi] as Page).isBefore(0, main, order + 1)) return Math.max(hi, 0);
    while (lo < hi) {
      const middle = (lo + hi + 1) >>> 1;
      if ((pages[middle] as Page).isBefore(0, main, order + 1)) lo = middle;
      else hi = middle - 1;
    }
    return lo;
  }

  /** Page and slot of the first row whose key is not below `bound`, which may be any bytes. */
  #positionOf(bound: Uint8Array): [index: number, slot: number] {
    const isBelow = (page: Page, slot: number): boolean => {
      const order = page.orders[slot] as number;
      const size = writeRevisionKey(this.#key, page.mains[slot] as number, order >>> 1, (order & 1) === 1);
      return compareBytes(this.#key.subarray(0, size), bound) < 0;
    };
    const pages = this.#pages;
    const index = countWhile(pages.length, (at) => isBelow(pages[at] as Page, (pages[at] as Page).count - 1));
    const page = pages[index];
    return [index, page === undefined ? 0 : countWhile(page.count, (slot) => isBelow(page, slot))];
  }

  /** A full page is split at the new row, so that rows that come in order fill their pages. */
  #insert(index: number, slot: number, main: number, order: number, checksum: number): void {
    let page = this.#pages[index] ?? this.#addPage(0);
    let at = slot;
    if (slot === this.#pageRows) {
      page = this.#addPage(index + 1);
      at = 0;
    } else if (page.count === this.#pageRows) {
      const tail = this.#addPage(index + 1);
      this.#statesOf(tail);
      tail.take(page, slot);
    }
    const states = this.#statesOf(page);
    page.insert(at, main, order, checksum);
    states[at] = written;
  }

  #addPage(index: number): Page {
    const page = new Page(this.#pageRows);
    this.#pages.splice(index, 0, page);
    return page;
  }

  #statesOf(page: Page): Uint8Array {
    if (page.states === undefined) {
      page.states = new Uint8Array(this.#pageRows);
      this.#changed.push(page);
    }
    return page.states;
  }
}

/** The order of the key in bytes[start, end); −1 when it is no revision, or its sub revision is 2^31 or more. */
function orderOf(bytes: Uint8Array, start: number, end: number): number {
  const isTombstone = end - start === tombstoneKeySize && bytes[end - 1] === letterT;
  if ((!isTombstone && end - start !== revisionKeySize) || bytes[start + 8] !== underscore) return -1;
  const order = readUint64(bytes, start + 9) * 2 + (isTombstone ? 1 : 0);
  return order <= orderMax ? order : -1;
}

/** How many of the positions 0 to count − 1 satisfy `holds`, which is true for a prefix of them. */
function countWhile(count: number, holds: (position: number) => boolean): number {
  let lo = 0;
  for (let hi = count; lo < hi; ) {
    const middle = (lo + hi) >>> 1;
    if (holds(middle)) lo = middle + 1;
    else hi = middle;
  }
  return lo;
}
