/**
 * A map for very many entries, as many small maps. V8 rehashes a `Map` in one go whenever it has doubled, which takes a
 * tenth of a second at a million entries, and refuses to hold more than 2^24.
 *
 * Entries are in no order that means anything.
 */

import { StringMap } from "@etcd-ts/api";

const shardCount = 256;
const shardMask = shardCount - 1;
/** Characters of a key that its shard depends on, at most. */
const sampledCharacters = 32;

/** What a `Map` and a `StringMap` have in common. */
interface Shard<Key, Value> {
  readonly size: number;
  has(key: Key): boolean;
  get(key: Key): Value | undefined;
  set(key: Key, value: Value): unknown;
  delete(key: Key): boolean;
  values(): Iterable<Value>;
}

export class ShardedMap<Key, Value> {
  readonly #shardOf: (key: Key) => number;
  readonly #shards: readonly Shard<Key, Value>[];
  #size = 0;

  /** `shardOf` spreads the keys over all integers; see below. */
  constructor(shardOf: (key: Key) => number, newShard: () => Shard<Key, Value> = () => new Map()) {
    this.#shardOf = shardOf;
    this.#shards = Array.from({ length: shardCount }, newShard);
  }

  get size(): number {
    return this.#size;
  }

  has(key: Key): boolean {
    return this.#shard(key).has(key);
  }

  get(key: Key): Value | undefined {
    // Avoid hashing the key when the map is empty.
    if (this.#size === 0) return undefined;
    return this.#shard(key).get(key);
  }

  set(key: Key, value: Value): void {
    const shard = this.#shard(key);
    const size = shard.size;
    shard.set(key, value);
    this.#size += shard.size - size;
  }

  /** False when there was no such entry. */
  delete(key: Key): boolean {
    if (!this.#shard(key).delete(key)) return false;
    this.#size--;
    return true;
  }

  /** A copy of all values; quicker than `values`. */
  valueList(): Value[] {
    const list: Value[] = [];
    for (const shard of this.#shards) for (const value of shard.values()) list.push(value);
    return list;
  }

  *values(): Generator<Value> {
    for (const shard of this.#shards) yield* shard.values();
  }

  #shard(key: Key): Shard<Key, Value> {
    return this.#shards[this.#shardOf(key) & shardMask] as Shard<Key, Value>;
  }
}

/** A map by the keys of the store. */
export function shardedByKey<Value>(): ShardedMap<string, Value> {
  return new ShardedMap(shardOfKey, () => new StringMap<Value>());
}

/** For keys of the store, latin1 strings: characters from all of the key, the last one included. */
export function shardOfKey(key: string): number {
  const step = Math.floor(key.length / sampledCharacters) + 1;
  let hash = key.length;
  for (let at = key.length - 1; at >= 0; at -= step) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 8) ^ (hash >>> 16);
}

/** For ids of 64 bits. */
export function shardOfId(id: bigint): number {
  const low = Number(id & 0xffff_ffffn);
  return low ^ (low >>> 8) ^ (low >>> 16);
}
