/**
 * The keys of the index: in order, as a sorted array of chunks, and by hash.
 *
 * Invariants: every key is in exactly one chunk; chunks are not empty, and ascend. Between `postponeSort` and `sort` there
 * are no chunks yet.
 */

import { assert } from "@etcd-ts/api";
import { KeyChunk } from "./key-chunk.js";
import { columnChunk, columnMain, columnOffset, columnVersion, rowOf, type SlotRows } from "./slot-rows.js";
import { continueHash, finishHash, hashOf, hashStart, type KeySource, SlotTable } from "./slot-table.js";
import { UnsortedKeys } from "./unsorted-keys.js";

/** A chunk with more bytes of keys is split, so that laying it out anew stays cheap. */
const chunkBytesMax = 64 * 1024;
/** Characters of a chunk's first key that are kept as a string. */
const boundLengthMax = 128;
/** What a chunk's objects take on the heap, roughly. */
const chunkOverheadBytes = 600;

export class KeySet implements KeySource {
  readonly #rows: SlotRows;
  readonly #chunkKeysMax: number;
  /**
   * The ids of the chunks in key order. Shifting an array of object references would take milliseconds during the
   * garbage collector's marking phase.
   */
  #order = new Uint32Array(16);
  #chunkCount = 0;
  /** By id: the beginning of each chunk's first key, for the search. */
  readonly #bounds: string[] = [];
  readonly #chunkById: (KeyChunk | undefined)[] = [];
  readonly #freeChunkIds: number[] = [];
  readonly #table: SlotTable = new SlotTable(this);
  #size = 0;
  /** Sums over all chunks. Adding up those of 50 million keys would stall the event loop. */
  #liveCount = 0;
  #chunkBytes = 0;
  /** The last key that was not found. It is usually inserted next. */
  #missingKey = "";
  #missingHash = hashOf("");
  #unsorted: UnsortedKeys | undefined;

  constructor(rows: SlotRows, chunkKeysMax: number) {
    this.#rows = rows;
    this.#chunkKeysMax = chunkKeysMax;
  }

  get size(): number {
    return this.#size;
  }

  get liveCount(): number {
    return this.#liveCount;
  }

  get sizeBytes(): number {
    return this.#chunkBytes + this.#chunkCount * chunkOverheadBytes + this.#table.sizeBytes;
  }

  /** The slot's key has a new revision; `liveChange` is −1 if that deleted it and 1 if it brought it back. */
  changed(slot: number, main: number, liveChange: number): void {
    // A chunk counts its keys when it gets them.
    if (this.#unsorted !== undefined) return;
    const chunk = this.chunkOf(slot);
    chunk.live += liveChange;
    this.#liveCount += liveChange;
    if (chunk.newestMain < main) chunk.newestMain = main;
    if (liveChange !== 0) chunk.createdOrDeleted(main);
  }

  get chunkCount(): number {
    return this.#chunkCount;
  }

  /** The chunk at an index below `chunkCount`. */
  chunk(chunkAt: number): KeyChunk {
    return this.#chunkById[this.#order[chunkAt] as number] as KeyChunk;
  }

  /** The slot of a key, or −1. */
  slotOf(key: string): number {
    const hash = hashOf(key);
    const slot = this.#table.get(key, hash);
    if (slot < 0) {
      this.#missingKey = key;
      this.#missingHash = hash;
    }
    return slot;
  }

  /** The slot of a key that has the same 32-bit hash as key[start, end), or −1. */
  slotByHash(key: Uint8Array, start: number, end: number): number {
    return this.#table.firstWith(finishHash(continueHash(hashStart, key, start, end)));
  }

  keyOf(slot: number): string {
    return this.chunkOf(slot).keyAtOffset(this.#rows.get(slot, columnOffset));
  }

  chunkOf(slot: number): KeyChunk {
    return this.#chunkById[this.#rows.get(slot, columnChunk)] as KeyChunk;
  }

  hasKey(slot: number, key: string): boolean {
    if (this.#unsorted !== undefined) return this.#unsorted.hasKey(slot, key);
    const page = this.#rows.page(slot);
    const row = rowOf(slot);
    const chunk = this.#chunkById[page[row + columnChunk] as number] as KeyChunk;
    return chunk.hasKeyAtOffset(page[row + columnOffset] as number, key);
  }

  hasKeyBytes(slot: number, key: Uint8Array, start: number, end: number): boolean {
    const page = this.#rows.page(slot);
    const row = rowOf(slot);
    const chunk = this.#chunkById[page[row + columnChunk] as number] as KeyChunk;
    return chunk.hasKeyBytesAtOffset(page[row + columnOffset] as number, key, start, end);
  }

  search(key: string): number {
    this.sort();
    if (this.#chunkCount === 0) return -1;
    const chunk = this.chunk(this.chunkIndexOf(key));
    const at = chunk.lowerBound(key);
    return at < chunk.length && this.hasKey(chunk.slot(at), key) ? chunk.slot(at) : -1;
  }

  /** Index of the chunk where `key` is or would be; 0 when there is no chunk. */
  chunkIndexOf(key: string): number {
    const bounds = this.#bounds;
    const order = this.#order;
    let lo = 1;
    let hi = this.#chunkCount;
    // As in `KeyChunk.lowerBound`, a long common prefix is not compared at every step.
    let sharedWithLo = 0;
    let sharedWithHi = 0;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      const bound = bounds[order[middle] as number] as string;
      let isBefore = bound <= key;
      if (bound.length === boundLengthMax && key.startsWith(bound)) {
        const shared = this.chunk(middle).compareFirst(key, Math.min(sharedWithLo, sharedWithHi));
        isBefore = shared < 0;
        if (isBefore) sharedWithLo = ~shared;
        else sharedWithHi = shared;
      }
      if (isBefore) lo = middle + 1;
      else hi = middle;
    }
    return lo - 1;
  }

  /** Adds a key that is not there. The revision of its slot is set. */
  insert(key: string, slot: number): void {
    if (this.#unsorted?.count !== slot || !this.#unsorted.add(key)) this.#insertInOrder(key, slot);
    this.#table.add(key === this.#missingKey ? this.#missingHash : hashOf(key), slot);
    this.#size++;
  }

  #insertInOrder(key: string, slot: number): void {
    this.sort();
    if (this.#chunkCount === 0) this.#addChunk(0);
    let chunkAt = this.chunkIndexOf(key);
    let chunk = this.chunk(chunkAt);
    let keyAt = chunk.lowerBound(key);
    if (this.#isFull(chunk)) {
      const splitAt = this.#split(chunkAt, keyAt);
      if (keyAt >= splitAt) {
        chunk = this.chunk(++chunkAt);
        keyAt -= splitAt;
      }
    }
    chunk.insert(keyAt, key, slot);
    if (keyAt === 0) this.#setBound(chunkAt);
    if (this.#rows.get(slot, columnVersion) !== 0) this.#liveCount++;
  }

  /**
   * Makes an empty set collect its keys without ordering them, until `sort` or until they take `bytesMax`. Meanwhile only
   * `insert`, `slotOf` and `changed` may be called.
   */
  postponeSort(bytesMax: number): void {
    assert(this.#size === 0, "only an empty set postpones its sort");
    this.#unsorted = new UnsortedKeys(bytesMax);
  }

  /** Puts the keys that were collected into chunks, which have room for more. Does nothing if there are none. */
  sort(): void {
    const keys = this.#unsorted;
    if (keys === undefined) return;
    this.#unsorted = undefined;
    const slots = keys.sortedSlots();
    const keysMax = Math.ceil((this.#chunkKeysMax * 3) / 4);
    for (let lo = 0, hi = 0; lo < slots.length; lo = hi) {
      const end = Math.min(slots.length, lo + keysMax);
      for (let bytes = 0; hi < end && bytes < chunkBytesMax;) bytes += keys.length(slots[hi++] as number);
      const chunk = this.#addChunk(this.#chunkCount);
      chunk.loadSorted(keys, slots.subarray(lo, hi));
      this.#setBound(this.#chunkCount - 1);
      this.#liveCount += chunk.live;
    }
  }

  /** Removes a deleted key. */
  remove(slot: number): void {
    const key = this.keyOf(slot);
    const chunkAt = this.chunkIndexOf(key);
    const chunk = this.chunk(chunkAt);
    const keyAt = chunk.lowerBound(key);
    assert(keyAt < chunk.length && chunk.slot(keyAt) === slot, "a key is in its chunk");
    this.#table.remove(hashOf(key), slot);
    this.#size--;
    chunk.remove(keyAt);
    if (chunk.length === 0) return this.#dropChunk(chunkAt);
    if (keyAt === 0) this.#setBound(chunkAt);
    if (!this.#mergeIfSmall(chunkAt) && chunkAt > 0) this.#mergeIfSmall(chunkAt - 1);
  }

  /** Sizes an empty set for so many keys. */
  reserve(count: number): void {
    this.#table.reserve(count);
  }

  /**
   * Appends a saved chunk whose keys follow all others; see `KeyChunk.load`. `nextSlot` makes the slot of each. The set is
   * not used otherwise before `endLoad`.
   */
  load(bytes: Uint8Array, prefixLength: number, count: number, nextSlot: () => number): void {
    const chunkAt = this.#chunkCount;
    const afterPrefix = continueHash(hashStart, bytes, 0, prefixLength);
    const chunk = this.#addChunk(chunkAt);
    chunk.load(bytes, prefixLength, count, (lo, hi) => {
      const slot = nextSlot();
      this.#table.load(finishHash(continueHash(afterPrefix, bytes, lo, hi)), slot);
      return slot;
    });
    this.#setBound(chunkAt);
    this.#size += count;
    this.#liveCount += chunk.live;
  }

  /** To be called once, after the last `load`. */
  endLoad(): void {
    this.#table.endLoad();
  }

  /** Throws unless the invariants above hold; for tests. */
  validate(): void {
    let previous: string | undefined;
    let keyCount = 0;
    const chunks = Array.from({ length: this.#chunkCount }, (_, chunkAt) => this.chunk(chunkAt));
    for (const chunk of chunks) {
      assert(chunk.length > 0, "a chunk is not empty");
      assert(this.#bounds[chunk.id] === chunk.key(0, boundLengthMax), "the bounds are those of the chunks");
      let live = 0;
      for (let keyAt = 0; keyAt < chunk.length; keyAt++) {
        const key = chunk.key(keyAt);
        const slot = chunk.slot(keyAt);
        assert(previous === undefined || previous < key, "keys ascend");
        assert(this.slotOf(key) === slot && this.search(key) === slot, "a key is found by hash and in order");
        assert(this.chunkOf(slot) === chunk && this.keyOf(slot) === key, "a slot knows where its key is");
        assert(this.#rows.get(slot, columnMain) <= chunk.newestMain, "no key of a chunk is newer than the chunk");
        if (this.#rows.get(slot, columnVersion) !== 0) live++;
        previous = key;
      }
      assert(live === chunk.live, "a chunk counts its live keys");
      keyCount += chunk.length;
    }
    assert(keyCount === this.#size, "every key is in one chunk");
    const sum = (of: (chunk: KeyChunk) => number): number => chunks.reduce((total, chunk) => total + of(chunk), 0);
    assert(sum(({ live }) => live) === this.#liveCount, "the set counts its live keys");
    assert(sum(({ sizeBytes }) => sizeBytes) === this.#chunkBytes, "the set counts the bytes of its chunks");
  }

  #isFull({ id, length, keyBytes }: KeyChunk): boolean {
    // Evenly spread keys fill all chunks at the same rate. Limits that differ keep them from being split all at once.
    const spread = ((Math.imul(id, 0x9e3779b1) >>> 16) * (this.#chunkKeysMax >>> 2)) >>> 16;
    return length >= this.#chunkKeysMax - spread || (keyBytes > chunkBytesMax && length > 1);
  }

  /** Splits a full chunk and returns how many keys stayed in it. */
  #split(chunkAt: number, insertAt: number): number {
    const chunk = this.chunk(chunkAt);
    const { length } = chunk;
    // Ascending inserts leave full chunks behind instead of half full ones.
    const splitAt = chunkAt === this.#chunkCount - 1 && insertAt === length ? length : length >>> 1;
    const right = this.#addChunk(chunkAt + 1);
    if (splitAt < length) {
      right.fill([{ chunk, lo: splitAt, hi: length }]);
      this.#setBound(chunkAt + 1);
    }
    chunk.fill([{ chunk, lo: 0, hi: splitAt }]);
    return splitAt;
  }

  /** Merges a chunk with the next one if together they fill at most half a chunk. */
  #mergeIfSmall(chunkAt: number): boolean {
    const left = this.chunk(chunkAt);
    const right = chunkAt + 1 < this.#chunkCount ? this.chunk(chunkAt + 1) : undefined;
    if (right === undefined || left.length + right.length > this.#chunkKeysMax / 2) return false;
    // Keys with different prefixes would take more space together than apart.
    const sharedBytes = left.length * left.prefix.length + right.length * right.prefix.length;
    if (left.keyBytes + right.keyBytes + sharedBytes > chunkBytesMax / 2) return false;
    left.fill([left, right].map((chunk) => ({ chunk, lo: 0, hi: chunk.length })));
    this.#dropChunk(chunkAt + 1);
    return true;
  }

  #setBound(chunkAt: number): void {
    const chunk = this.chunk(chunkAt);
    this.#bounds[chunk.id] = chunk.key(0, boundLengthMax);
  }

  #addChunk(chunkAt: number): KeyChunk {
    const chunk = new KeyChunk(this.#freeChunkIds.pop() ?? this.#chunkById.length, this.#rows, this.#resized);
    this.#chunkById[chunk.id] = chunk;
    this.#bounds[chunk.id] = "";
    if (this.#chunkCount === this.#order.length) {
      const grown = new Uint32Array(this.#chunkCount * 2);
      grown.set(this.#order);
      this.#order = grown;
    }
    this.#order.copyWithin(chunkAt + 1, chunkAt, this.#chunkCount++);
    this.#order[chunkAt] = chunk.id;
    return chunk;
  }

  readonly #resized = (growthBytes: number): void => {
    this.#chunkBytes += growthBytes;
  };

  #dropChunk(chunkAt: number): void {
    const { id, sizeBytes } = this.chunk(chunkAt);
    this.#chunkBytes -= sizeBytes;
    this.#order.copyWithin(chunkAt, chunkAt + 1, this.#chunkCount--);
    this.#bounds[id] = "";
    this.#chunkById[id] = undefined;
    this.#freeChunkIds.push(id);
  }
}
