/**
 * The revisions that are not their key's newest any more, as a queue in the order in which they were superseded. That is
 * the order in which compactions remove them, so a compaction takes entries from the front and looks at nothing else.
 *
 * An entry describes one put and the revision that ended it, which is another put or a tombstone. Entries have ascending
 * ids, from 1. A link to an id below the front of the queue means "none", so dropping an entry changes no other.
 *
 * The entries of one key are linked from newest to oldest. A second link skips 1, 3, 7, 15, … of them (a skew-binary
 * list), so finding an old revision of a busy key takes logarithmic time.
 */

import { type NumberPage, NumberPages } from "./number-pages.js";

export interface HistoryEntry {
  slot: number;
  main: number;
  sub: number;
  created: number;
  /** 0 when the put's row is gone and the entry stands for its tombstone alone. */
  version: number;
  endMain: number;
  endSub: number;
  endsInTombstone: boolean;
}

export function newHistoryEntry(): HistoryEntry {
  return { slot: 0, main: 0, sub: 0, created: 0, version: 0, endMain: 0, endSub: 0, endsInTombstone: false };
}

const columnSlot = 0;
const columnMain = 1;
const columnSub = 2;
const columnCreated = 3;
const columnVersion = 4;
const columnEndMain = 5;
const columnEndSub = 6;
const columnPrevious = 7;
const columnSkip = 8;
/** Twice the level of the skip link, plus 1 if the entry ends in a tombstone. Level n leads 2^(n+1) − 1 entries back. */
const columnFlags = 9;
const columnCount = 10;

const pageShift = 10;
const entriesPerPage = 1 << pageShift;
const pageMask = entriesPerPage - 1;

export class KeyHistory {
  readonly #pages = new NumberPages(entriesPerPage * columnCount);
  /** The id of the first page's first row. */
  #pagesId = 1;
  #firstId = 1;
  #endId = 1;

  /** The entries have the ids [firstId, endId). */
  get firstId(): number {
    return this.#firstId;
  }

  get endId(): number {
    return this.#endId;
  }

  get sizeBytes(): number {
    return this.#pages.sizeBytes;
  }

  /** Appends an entry and returns its id. `previous` is the newest entry of the same key. */
  add(entry: HistoryEntry, previous: number): number {
    let skip = previous;
    let level = 0;
    if (previous >= this.#firstId) {
      const beyond = this.#get(previous, columnSkip);
      const previousLevel = this.#get(previous, columnFlags) >>> 1;
      if (beyond >= this.#firstId && this.#get(beyond, columnFlags) >>> 1 === previousLevel) {
        skip = this.#get(beyond, columnSkip);
        level = previousLevel + 1;
      }
    }
    const id = this.#endId++;
    const at = id - this.#pagesId;
    if ((at & pageMask) === 0) this.#pages.addPage();
    const largest = Math.max(id, entry.endMain, entry.sub, entry.endSub, entry.created, entry.version);
    const page = this.#pages.pageFor(at >>> pageShift, largest);
    const row = (at & pageMask) * columnCount;
    page[row + columnSlot] = entry.slot;
    page[row + columnMain] = entry.main;
    page[row + columnSub] = entry.sub;
    page[row + columnCreated] = entry.created;
    page[row + columnVersion] = entry.version;
    page[row + columnEndMain] = entry.endMain;
    page[row + columnEndSub] = entry.endSub;
    page[row + columnPrevious] = previous;
    page[row + columnSkip] = skip;
    page[row + columnFlags] = level * 2 + (entry.endsInTombstone ? 1 : 0);
    return id;
  }

  /** Fills `entry` and returns it. */
  read(id: number, entry: HistoryEntry): HistoryEntry {
    const page = this.#page(id);
    const row = this.#row(id);
    entry.slot = page[row + columnSlot] as number;
    entry.main = page[row + columnMain] as number;
    entry.sub = page[row + columnSub] as number;
    entry.created = page[row + columnCreated] as number;
    entry.version = page[row + columnVersion] as number;
    entry.endMain = page[row + columnEndMain] as number;
    entry.endSub = page[row + columnEndSub] as number;
    entry.endsInTombstone = ((page[row + columnFlags] as number) & 1) === 1;
    return entry;
  }

  /** The next older entry of the same key, or 0. */
  previous(id: number): number {
    const previous = this.#get(id, columnPrevious);
    return previous >= this.#firstId ? previous : 0;
  }

  /** Of the entry `newest` and the older ones of its key, the newest that begins at or before `revision`; or 0. */
  find(newest: number, revision: number): number {
    const firstId = this.#firstId;
    let id = newest;
    while (id >= firstId) {
      if (this.#get(id, columnMain) <= revision) return id;
      const skip = this.#get(id, columnSkip);
      id = skip >= firstId && this.#get(skip, columnMain) > revision ? skip : this.#get(id, columnPrevious);
    }
    return 0;
  }

  /** The row of the entry's put was deleted. */
  forgetPut(id: number): void {
    this.#page(id)[this.#row(id) + columnVersion] = 0;
  }

  dropFirst(): void {
    if (++this.#firstId - this.#pagesId < entriesPerPage) return;
    this.#pages.dropFirstPage();
    this.#pagesId = this.#firstId;
  }

  #page(id: number): NumberPage {
    return this.#pages.page((id - this.#pagesId) >>> pageShift);
  }

  #row(id: number): number {
    return ((id - this.#pagesId) & pageMask) * columnCount;
  }

  #get(id: number, column: number): number {
    return this.#page(id)[this.#row(id) + column] as number;
  }
}
