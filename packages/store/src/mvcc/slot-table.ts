/**
 * Finds the slots of keys: hashes and slots side by side in typed arrays, by open addressing. A key's bytes are read
 * only if its hash is equal.
 *  A client can choose keys whose hashes are equal. So a pair lies at most `probesMax` after its home position. A key
 *  that finds no free pair there is left out, and lookups in its shard then fall back on the search in key order.
 *  There are many small arrays, each resized alone, so that no put waits until all pairs have moved.
 */

/** The keys themselves. */
export interface KeySource {
  hasKey(slot: number, key: string): boolean;
  /** The slot of a key without the help of this table, or −1. */
  search(key: string): number;
}

const shardBits = 8;
const shardCount = 1 << shardBits;
const placeBits = 32 - shardBits;
const placeMask = (1 << placeBits) - 1;
const placeScale = 1 / (1 << placeBits);
/** A pair is a hash and one of: `free`, `gone` for a key that was removed, its slot + 1. */
const pairLength = 2;
const free = 0;
const gone = -1;
const probesMaxDefault = 512;
const pairsMin = 8;
/**
 * The share of pairs that may be in use, and the share right after a resize. Small shards are kept emptier, for speed.
 */
const loadMax = 0.8;
const loadResized = 0.62;
const smallShardKeys = 256;
const smallLoadResized = 0.3;

/** The pairs of every shard that was never written. */
const noPairs = new Int32Array(pairLength);

export class SlotTable {
  readonly #keys: KeySource;
  readonly #probesMax: number;
  /** By the upper bits of the hash; the lower ones say where in it a pair belongs. */
  readonly #shards: Int32Array[] = Array.from({ length: shardCount }, () => noPairs);
  /** By shard: pairs that have a slot, pairs that may still be taken, and keys that were left out. */
  readonly #counts = new Int32Array(shardCount);
  readonly #room = new Int32Array(shardCount);
  readonly #leftOut = new Int32Array(shardCount);

  /** `probesMax` is for tests. */
  constructor(keys: KeySource, probesMax: number = probesMaxDefault) {
    this.#keys = keys;
    this.#probesMax = probesMax;
  }

  get sizeBytes(): number {
    return this.#shards.reduce((sum, shard) => sum + shard.byteLength, 0);
  }

  /** The slot of a key, or −1. */
  get(key: string, hash: number): number {
    const number = hash >>> placeBits;
    const shard = this.#shards[number] as Int32Array;
    let at = placeOf(hash, shard);
    for (let probes = this.#probesMax; probes > 0; probes--) {
      const value = shard[at + 1] as number;
      if (value === free) break;
      if (shard[at] === hash && value !== gone && this.#keys.hasKey(value - 1, key)) return value - 1;
      at += pairLength;
      if (at === shard.length) at = 0;
    }
    return this.#leftOut[number] === 0 ? -1 : this.#keys.search(key);
  }

  /** The first slot whose key has this hash, or −1. */
  firstWith(hash: number): number {
    const shard = this.#shards[hash >>> placeBits] as Int32Array;
    let at = placeOf(hash, shard);
    for (let probes = this.#probesMax; probes > 0 && shard[at + 1] !== free; probes--) {
      if (shard[at] === hash && shard[at + 1] !== gone) return (shard[at + 1] as number) - 1;
      at += pairLength;
      if (at === shard.length) at = 0;
    }
    return -1;
  }

  /** Adds a key that is not there. */
  add(hash: number, slot: number): void {
    const number = hash >>> placeBits;
    if (this.#room[number] === 0) this.#resize(number, this.#counts[number] as number);
    this.#place(number, hash, slot + 1);
  }

  /** Removes a key that is there. */
  remove(hash: number, slot: number): void {
    const number = hash >>> placeBits;
    const shard = this.#shards[number] as Int32Array;
    let at = placeOf(hash, shard);
    for (let probes = this.#probesMax; probes > 0 && shard[at + 1] !== free; probes--) {
      if (shard[at + 1] === slot + 1) {
        shard[at + 1] = gone;
        const count = --(this.#counts[number] as number);
        if (shard.length > pairsMin * pairLength * 8 && count * pairLength * 5 < shard.length)
          this.#resize(number, count);
        return;
      }
      at += pairLength;
      if (at === shard.length) at = 0;
    }
    (this.#leftOut[number] as number)--;
  }

  /** Sizes an empty table for so many keys. */
  reserve(count: number): void {
    for (let number = 0; number < shardCount; number++) this.#resize(number, (count / shardCount) * 0.85);
  }

  /**
   * Adds a key to a table that is not used before `endLoad`. Until then the pairs of a shard lie one after the other:
   * putting each in its place at once would miss the CPU caches for every key.
   */
  load(hash: number, slot: number): void {
    const number = hash >>> placeBits;
    const at = (this.#counts[number] as number)++ * pairLength;
    let shard = this.#shards[number] as Int32Array;
    if (at + pairLength >= shard.length) {
      const grown = new Int32Array(shard.length * 2);
      grown.set(shard);
      shard = this.#shards[number] = grown;
    }
    shard[at] = hash;
    shard[at + 1] = slot + 1;
  }

  /** Puts the loaded pairs in their places, one shard at a time. */
  endLoad(): void {
    let pairs = new Int32Array(0);
    for (const [number, shard] of this.#shards.entries()) {
      const count = this.#counts[number] as number;
      if (count >= (this.#room[number] as number)) {
        this.#resize(number, count);
        continue;
      }
      const length = count * pairLength;
      if (pairs.length < length) pairs = new Int32Array(shard.length);
      pairs.set(shard.subarray(0, length));
      shard.fill(free, 0, length);
      this.#counts[number] = 0;
      for (let at = 0; at < length; at += pairLength) this.#place(number, pairs[at] as number, pairs[at + 1] as number);
    }
  }

  #place(number: number, hash: number, value: number): void {
    const shard = this.#shards[number] as Int32Array;
    let at = placeOf(hash, shard);
    for (let probes = this.#probesMax; probes > 0; probes--) {
      if (shard[at + 1] === free) {
        shard[at] = hash;
        shard[at + 1] = value;
        (this.#counts[number] as number)++;
        (this.#room[number] as number)--;
        return;
      }
      at += pairLength;
      if (at === shard.length) at = 0;
    }
    (this.#leftOut[number] as number)++;
  }

  /** Drops the pairs of removed keys, and sizes the shard for `count` keys and some more. */
  #resize(number: number, count: number): void {
    const old = this.#shards[number] as Int32Array;
    // Shards fill at the same rate. Sizes that differ a little keep them from being resized all at once.
    const load = count < smallShardKeys ? smallLoadResized : loadResized + (0.06 * number) / shardCount;
    const pairs = Math.max(pairsMin, Math.ceil(count / load));
    this.#shards[number] = new Int32Array(pairs * pairLength);
    this.#room[number] = Math.floor(pairs * loadMax);
    this.#counts[number] = 0;
    for (let at = 0; at < old.length; at += pairLength) {
      const value = old[at + 1] as number;
      if (value !== free && value !== gone) this.#place(number, old[at] as number, value);
    }
  }
}

function placeOf(hash: number, shard: Int32Array): number {
  return (((hash & placeMask) * placeScale * (shard.length >>> 1)) | 0) * pairLength;
}

/** The state of a hash before its first byte. */
export const hashStart = 0x011c9dc5;
const hashFactor = 0x01000193;

/** A signed 32-bit hash of a latin1 string. */
export function hashOf(key: string): number {
  let state = hashStart;
  for (let at = 0; at < key.length; at++) state = Math.imul(state ^ key.charCodeAt(at), hashFactor);
  return finishHash(state);
}

/** The state of the same hash after bytes[lo, hi). Keys with a common prefix share the work on it. */
export function continueHash(start: number, bytes: Uint8Array, lo: number, hi: number): number {
  let state = start;
  for (let at = lo; at < hi; at++) state = Math.imul(state ^ (bytes[at] as number), hashFactor);
  return state;
}

export function finishHash(state: number): number {
  let hash = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}
