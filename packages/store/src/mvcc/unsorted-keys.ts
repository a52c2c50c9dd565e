/**
 * The keys of an index that is being built, in the order of their slots. Putting each key in its place at once would miss
 * the CPU caches a dozen times; sorting all of them at the end takes a fraction of that time.
 */

import { writeLatin1 } from "@etcd-ts/api";

/** A number that is sorted holds `digitBytes` of a key, how many of those it has, and its slot: 24, 2 and 27 bits. */
const digitBytes = 3;
const slotsMax = 2 ** 27;
/** What a key takes here and in the sort, besides its bytes. */
const keyOverheadBytes = 16;
/** Offsets have 32 bits. This also keeps the slots below `slotsMax`. */
const bytesLimit = 1 << 30;
/** So few keys are sorted by comparing them. */
const comparedKeysMax = 8;

export class UnsortedKeys {
  readonly #bytesMax: number;
  #bytes = new Uint8Array(256);
  /** The key of a slot ends where that of the next begins. */
  #starts = new Uint32Array(16);
  #count = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = Math.min(bytesMax, bytesLimit);
  }

  get count(): number {
    return this.#count;
  }

  /** All keys, one after the other. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  start(slot: number): number {
    return this.#starts[slot] as number;
  }

  length(slot: number): number {
    return this.start(slot + 1) - this.start(slot);
  }

  /** Adds the key of the slot `count`. Returns false, and adds nothing, if the keys would exceed their limit. */
  add(key: string): boolean {
    const start = this.start(this.#count);
    const end = start + key.length;
    if (end + (this.#count + 1) * keyOverheadBytes > this.#bytesMax) return false;
    if (end > this.#bytes.length) this.#bytes = copied(this.#bytes, new Uint8Array(Math.min(end * 2, this.#bytesMax)));
    if (this.#count + 1 === this.#starts.length) this.#starts = copied(this.#starts, new Uint32Array(this.#count * 2));
    this.#starts[++this.#count] = writeLatin1(this.#bytes, start, key);
    return true;
  }

  hasKey(slot: number, key: string): boolean {
    if (key.length !== this.length(slot)) return false;
    const bytes = this.#bytes;
    const start = this.start(slot);
    for (let at = 0; at < key.length; at++) if (key.charCodeAt(at) !== bytes[start + at]) return false;
    return true;
  }

  /** How many bytes two keys share at their beginning, up to `lengthMax`. They are known to share `known`. */
  sharedLength(left: number, right: number, known: number, lengthMax: number): number {
    const bytes = this.#bytes;
    const leftStart = this.start(left);
    const rightStart = this.start(right);
    const end = Math.min(lengthMax, this.length(left), this.length(right));
    let at = known;
    while (at < end && bytes[leftStart + at] === bytes[rightStart + at]) at++;
    return at;
  }

  /** The slots in the order of their keys, which all differ. It is a radix sort that skips what a group of keys shares. */
  sortedSlots(): Uint32Array {
    const slots = new Uint32Array(this.#count);
    for (let slot = 0; slot < slots.length; slot++) slots[slot] = slot;
    const numbers = new Float64Array(slots.length);
    const groups = slots.length > 1 ? [{ lo: 0, hi: slots.length, known: 0 }] : [];
    for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
      const { lo, hi, known } = group;
      let depth = bytesLimit;
      for (let at = lo + 1; at < hi && depth > known; at++)
        depth = this.sharedLength(slots[lo] as number, slots[at] as number, known, depth);
      for (let at = lo; at < hi; at++) {
        const slot = slots[at] as number;
        numbers[at] = this.#digit(slot, depth) * slotsMax + slot;
      }
      numbers.subarray(lo, hi).sort();
      for (let from = lo, to = lo; from < hi; from = to) {
        const base = Math.floor((numbers[from] as number) / slotsMax) * slotsMax;
        for (; to < hi && (numbers[to] as number) < base + slotsMax; to++) slots[to] = (numbers[to] as number) - base;
        if (to - from > comparedKeysMax) groups.push({ lo: from, hi: to, known: depth + digitBytes });
        else this.#sortByInsertion(slots, from, to, depth + digitBytes);
      }
    }
    return slots;
  }

  /** A key that ends within the digit sorts before one that goes on with zeros. */
  #digit(slot: number, depth: number): number {
    const start = this.start(slot) + depth;
    const size = Math.min(digitBytes, this.length(slot) - depth);
    let digit = 0;
    for (let at = 0; at < digitBytes; at++)
      digit = (digit << 8) | (at < size ? (this.#bytes[start + at] as number) : 0);
    return digit * 4 + size;
  }

  #sortByInsertion(slots: Uint32Array, lo: number, hi: number, known: number): void {
    for (let next = lo + 1; next < hi; next++) {
      const slot = slots[next] as number;
      let at = next;
      for (; at > lo && this.#isBelow(slot, slots[at - 1] as number, known); at--) slots[at] = slots[at - 1] as number;
      slots[at] = slot;
    }
  }

  #isBelow(left: number, right: number, known: number): boolean {
    const shared = this.sharedLength(left, right, known, bytesLimit);
    return this.#digit(left, shared) < this.#digit(right, shared);
  }
}

function copied<Numbers extends Uint8Array | Uint32Array>(source: Numbers, target: Numbers): Numbers {
  target.set(source);
  return target;
}
