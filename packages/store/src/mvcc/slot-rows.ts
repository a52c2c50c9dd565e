/**
 * One row of numbers for each key of the index. The number of the row is the key's *slot*. It stays the same until a
 * compaction removes the key, and is then used again.
 */

import { type NumberPage, NumberPages } from "./number-pages.js";

/** The key's newest revision. */
export const columnMain = 0;
export const columnSub = 1;
export const columnCreated = 2;
/** 0 when the newest revision is a tombstone. */
export const columnVersion = 3;
/** Where the record lies in the ring of recent records; see `RingPositions`. */
export const columnPosition = 4;
/** The key's newest entry in the history; 0 or a dropped entry when it has none. In a free row: the next free slot + 1. */
export const columnHistory = 5;
/** Where the key's bytes are: the id of its chunk, and the offset in it. */
export const columnChunk = 6;
export const columnOffset = 7;
const columnCount = 8;

const pageShift = 12;
const slotsPerPage = 1 << pageShift;
const pageMask = slotsPerPage - 1;

/** Where the slot's row begins in its page. */
export function rowOf(slot: number): number {
  return (slot & pageMask) * columnCount;
}

export class SlotRows {
  readonly #pages = new NumberPages(slotsPerPage * columnCount);
  /** The lease of each newest revision. A page exists only once one of its keys has had a lease. */
  readonly #leasePages: (BigInt64Array | undefined)[] = [];
  #leaseBytes = 0;
  #end = 0;
  #firstFree = -1;
  #freeCount = 0;

  /** All slots are below this. */
  get end(): number {
    return this.#end;
  }

  get sizeBytes(): number {
    return this.#pages.sizeBytes + this.#leaseBytes;
  }

  /** The part of `sizeBytes` that new keys will use before more is allocated. */
  get freeBytes(): number {
    return this.#freeCount * columnCount * Uint32Array.BYTES_PER_ELEMENT;
  }

  page(slot: number): NumberPage {
    return this.#pages.page(slot >>> pageShift);
  }

  /** See `NumberPages.pageFor`. */
  pageFor(slot: number, largest: number): NumberPage {
    return this.#pages.pageFor(slot >>> pageShift, largest);
  }

  get(slot: number, column: number): number {
    return this.page(slot)[rowOf(slot) + column] as number;
  }

  /** A slot without history or lease; the caller sets the other columns. */
  allocate(): number {
    const slot = this.#firstFree;
    if (slot >= 0) {
      this.#firstFree = this.get(slot, columnHistory) - 1;
      this.#freeCount--;
      this.page(slot)[rowOf(slot) + columnHistory] = 0;
      return slot;
    }
    if ((this.#end & pageMask) === 0) {
      this.#pages.addPage();
      this.#leasePages.push(undefined);
    }
    return this.#end++;
  }

  /** The key is deleted, so it has no lease. */
  free(slot: number): void {
    this.page(slot)[rowOf(slot) + columnHistory] = this.#firstFree + 1;
    this.#firstFree = slot;
    this.#freeCount++;
  }

  lease(slot: number): bigint {
    const page = this.#leasePages[slot >>> pageShift];
    return page === undefined ? 0n : (page[slot & pageMask] as bigint);
  }

  setLease(slot: number, lease: bigint): void {
    let page = this.#leasePages[slot >>> pageShift];
    if (page === undefined) {
      if (lease === 0n) return;
      page = new BigInt64Array(slotsPerPage);
      this.#leasePages[slot >>> pageShift] = page;
      this.#leaseBytes += page.byteLength;
    }
    page[slot & pageMask] = lease;
  }

  /** The slots that have a lease, ascending. */
  *leasedSlots(): Generator<number> {
    for (const [index, page] of this.#leasePages.entries()) {
      if (page === undefined) continue;
      for (let at = 0; at < slotsPerPage; at++) if (page[at] !== 0n) yield index * slotsPerPage + at;
    }
  }
}
