/**
 * The operations of a batch (backend/batch.ts) on one table, in the order of their keys; of several on one key, the last.
 * One entry can write millions of rows, so an operation is held as a number and not as an object.
 */

import { assert } from "@etcd-ts/api";
import type { Batch } from "../../database.js";
import { deletionFlag, leafFlag, operationHeaderBytes } from "../backend/batch.js";
import { compareKey, int32At, uint16At } from "./fields.js";

/** A place is the number of the batch's block times this, plus the offset in that block. */
const blockFactor = 2 ** 32;

export class Changes {
  readonly #batch: Batch;
  readonly #places: number[];

  private constructor(batch: Batch, places: number[]) {
    this.#batch = batch;
    this.#places = places;
  }

  /** By table number; only of tables that the batch changes. */
  static of(batch: Batch): ReadonlyMap<number, Changes> {
    const tables = new Map<number, Changes>();
    for (const [number, block] of batch.entries()) {
      let at = 0;
      for (; at < block.length; at += operationHeaderBytes + uint16At(block, at + 1) + int32At(block, at + 3)) {
        const table = (block[at] as number) & ~(deletionFlag | leafFlag);
        const changes = tables.get(table);
        if (changes === undefined) tables.set(table, new Changes(batch, [number * blockFactor + at]));
        else changes.#places.push(number * blockFactor + at);
      }
      assert(at === block.length, "a batch consists of whole operations");
    }
    for (const changes of tables.values()) changes.#sort();
    return tables;
  }

  get count(): number {
    return this.#places.length;
  }

  key(position: number): Uint8Array {
    return this.#keyAt(this.#places[position] as number);
  }

  /** Undefined for a deletion. */
  value(position: number): Uint8Array | undefined {
    const place = this.#places[position] as number;
    const block = this.#blockOf(place);
    const at = place >>> 0;
    if (((block[at] as number) & deletionFlag) !== 0) return undefined;
    const start = at + operationHeaderBytes + uint16At(block, at + 1);
    return block.subarray(start, start + int32At(block, at + 3));
  }

  /** Whether the value is a whole leaf, and the key its first. */
  isLeaf(position: number): boolean {
    const place = this.#places[position] as number;
    return ((this.#blockOf(place)[place >>> 0] as number) & leafFlag) !== 0;
  }

  /** The bytes of key and value; undefined for a deletion. */
  putSize(position: number): number | undefined {
    const place = this.#places[position] as number;
    const block = this.#blockOf(place);
    const at = place >>> 0;
    return ((block[at] as number) & deletionFlag) === 0 ? uint16At(block, at + 1) + int32At(block, at + 3) : undefined;
  }

  /** The first position in [from, to) whose key is not below `key`; `to` when there is none. */
  lowerBound(key: Uint8Array, from: number, to: number): number {
    let lo = from;
    let hi = to;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      if (this.#compare(this.#places[middle] as number, key) < 0) lo = middle + 1;
      else hi = middle;
    }
    return lo;
  }

  #sort(): void {
    const places = this.#places;
    const order = (left: number, right: number): number => this.#compare(left, this.#keyAt(right));
    if (places.every((place, i) => i === 0 || order(places[i - 1] as number, place) < 0)) return;
    places.sort((left, right) => order(left, right) || left - right);
    let kept = 0;
    for (const [i, place] of places.entries()) {
      const next = places[i + 1];
      if (next === undefined || order(place, next) !== 0) places[kept++] = place;
    }
    places.length = kept;
  }

  #compare(place: number, key: Uint8Array): number {
    const block = this.#blockOf(place);
    const start = (place >>> 0) + operationHeaderBytes;
    return compareKey(block, start, start + uint16At(block, (place >>> 0) + 1), key);
  }

  #keyAt(place: number): Uint8Array {
    const block = this.#blockOf(place);
    const start = (place >>> 0) + operationHeaderBytes;
    return block.subarray(start, start + uint16At(block, (place >>> 0) + 1));
  }

  #blockOf(place: number): Uint8Array {
    return this.#batch[Math.floor(place / blockFactor)] as Uint8Array;
  }
}
