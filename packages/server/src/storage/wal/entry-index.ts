/**
 * Where the entries of a log lie in its segments. It receives the records in the order in which they were written, and
 * holds the longest gapless run of entries that ends with the last one: a newer entry replaces those from its index on,
 * and a snapshot from a leader ends what came before it.
 */

import type { SegmentName } from "./names.js";

/** A place between two records, with the running checksum there. */
export interface RecordPlace {
  readonly segment: SegmentName;
  readonly offset: number;
  readonly crc: number;
}

export interface EntryId {
  readonly index: number;
  readonly term: number;
}

/** Consecutive entries of one term in one segment. Other records, of replaced entries too, may lie among them. */
export interface Extent extends RecordPlace {
  readonly term: number;
  readonly firstIndex: number;
  lastIndex: number;
  endOffset: number;
  /** Bytes of the extents before this one. */
  readonly bytesBefore: number;
}

/** An extent is read, kept in memory and sent as a whole. A single entry may be larger. */
const extentBytesMax = 512 * 1024;

export class EntryIndex {
  readonly #extents: Extent[] = [];
  /** The entry before the first extent, if a snapshot record names it. */
  #base: EntryId | undefined;

  addEntry({ index, term }: EntryId, place: RecordPlace, endOffset: number): void {
    if (index !== this.#lastIndex + 1) this.#makeRoomFor(index);
    const last = this.#extents.at(-1);
    const continues = last?.term === term && last.segment === place.segment;
    if (continues && endOffset - last.offset <= extentBytesMax) {
      last.lastIndex = index;
      last.endOffset = endOffset;
      return;
    }
    const bytesBefore = last === undefined ? 0 : bytesThrough(last);
    this.#extents.push({ ...place, term, firstIndex: index, lastIndex: index, endOffset, bytesBefore });
  }

  /** A snapshot record that names an entry which this log does not have stands for a state that a leader sent. */
  addSnapshot({ index, term }: EntryId): void {
    if (index <= this.#lastIndex && (this.term(index) ?? term) === term) return;
    this.#extents.length = 0;
    this.#base = { index, term };
  }

  term(index: number): number | undefined {
    return index === this.#base?.index ? this.#base.term : this.extentOf(index)?.term;
  }

  extentOf(index: number): Extent | undefined {
    return this.#extents[this.#positionOf(index)];
  }

  /** About how many bytes the entries in (after, through] take. */
  bytesBetween(after: number, through: number): number {
    return this.#bytesThrough(through) - this.#bytesThrough(after);
  }

  /** The highest index at or below `index` whose term is not known to be above `term`. */
  lastIndexWithTermAtMost(index: number, term: number): number {
    let found = index;
    for (let at = this.#positionOf(index); (this.#extents[at]?.term ?? 0) > term; at--) {
      found = (this.#extents[at]?.firstIndex ?? 1) - 1;
    }
    return found;
  }

  /** Forgets the extents in segments that were purged. */
  dropBefore(sequence: number): void {
    const kept = this.#extents.findIndex((extent) => extent.segment.sequence >= sequence);
    if (kept <= 0) return;
    this.#extents.splice(0, kept);
    this.#base = undefined;
  }

  get #lastIndex(): number {
    return this.#extents.at(-1)?.lastIndex ?? this.#base?.index ?? 0;
  }

  /** Removes the entries from `index` on, or all if the rest would not reach to the one before. */
  #makeRoomFor(index: number): void {
    const at = this.#positionOf(index - 1);
    this.#extents.length = at + 1;
    const last = this.#extents[at];
    if (last !== undefined) last.lastIndex = index - 1;
    else if (this.#base?.index !== index - 1) this.#base = undefined;
  }

  #bytesThrough(index: number): number {
    const extent = this.extentOf(index);
    if (extent === undefined) return 0;
    const share = (index - extent.firstIndex + 1) / (extent.lastIndex - extent.firstIndex + 1);
    return extent.bytesBefore + share * (extent.endOffset - extent.offset);
  }

  /** -1 when no extent has the entry. */
  #positionOf(index: number): number {
    let lo = 0;
    let hi = this.#extents.length;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      const extent = this.#extents[middle] as Extent;
      if (index < extent.firstIndex) hi = middle;
      else if (index > extent.lastIndex) lo = middle + 1;
      else return middle;
    }
    return -1;
  }
}

function bytesThrough({ bytesBefore, offset, endOffset }: Extent): number {
  return bytesBefore + endOffset - offset;
}
