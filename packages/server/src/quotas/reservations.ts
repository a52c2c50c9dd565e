/**
 * The most that the writes in flight can add to the count of one prefix, in whatever order and branches they are applied.
 * It is the smaller of two bounds:
 *
 * - By key: each key reaches the largest size that any write gives it. So writers that race for one key need room for one.
 * - By write: each adds the growth of its largest branch. So a transaction that takes one of many slots needs room for one.
 *   To that comes what has since been freed under the keys of the writes, which they may fill again.
 */

import { StringMap } from "@etcd-ts/api";
import { type Growth, growthOf, type Put } from "./growth.js";
import { isSettled, type OpenCall } from "./open-call.js";
import type { Amount } from "./prefix-usage.js";

interface PendingKey {
  readonly puts: Set<Put>;
  /** The size that the prefix's count includes; undefined when the key is not live. */
  counted: number | undefined;
  /** The largest size that a put gives it, and the largest that a put has found. */
  size: number;
  found: number | undefined;
}

interface Write {
  readonly call: OpenCall;
  readonly growth: Growth;
}

/** Following more keys of one write would block the event loop. Such a write reserves only its growth. */
const keysMax = 4096;
const noPuts: Growth["puts"] = new Map();

export class Reservations {
  #writes: Write[] = [];
  readonly #keys = new StringMap<PendingKey>();
  readonly #byKey: Amount = { keys: 0, bytes: 0 };
  readonly #byWrite: Amount = { keys: 0, bytes: 0 };
  /** The amount of settled writes that the count may not include yet. */
  #uncounted: Amount = { keys: 0, bytes: 0 };

  /** Returns the reserved amount. With `growth`, it returns what would be reserved once that is added. */
  total(growth?: Growth): Amount {
    const [byKey, byWrite] = [{ ...this.#byKey }, { ...this.#byWrite }];
    if (growth !== undefined) {
      addTo(byWrite, growth);
      if (growth.puts.size > keysMax) addTo(byKey, growth);
      for (const [key, put] of followedPuts(growth)) {
        const pending = this.#keys.get(key);
        if (pending === undefined) addTo(byKey, growthOf(put));
        else byKey.bytes += Math.max(0, put.size - Math.max(pending.size, pending.counted ?? 0));
      }
    }
    const least = (unit: keyof Amount): number => this.#uncounted[unit] + Math.min(byKey[unit], byWrite[unit]);
    return { keys: least("keys"), bytes: least("bytes") };
  }

  add(call: OpenCall, growth: Growth): void {
    this.#writes.push({ call, growth });
    this.#sumWrite(growth, 1);
    for (const [key, put] of followedPuts(growth)) {
      const pending = this.#keys.get(key) ?? { puts: new Set(), counted: put.present, size: 0, found: undefined };
      this.#keys.set(key, pending);
      this.#sumKey(pending, -1);
      pending.puts.add(put);
      include(pending, put);
      this.#sumKey(pending, 1);
    }
  }

  /** The prefix's count now includes this size of a key; undefined: the key was deleted. */
  counted(key: string, size: number | undefined): void {
    const pending = this.#keys.get(key);
    if (pending === undefined) return;
    this.#sumKey(pending, -1);
    pending.counted = size;
    this.#sumKey(pending, 1);
  }

  /** Forgets the writes that are settled. `isCounted`: the count includes all that was applied, so their share is free. */
  release(isCounted: boolean): void {
    const before = this.total();
    const touched = new StringMap<PendingKey>();
    this.#writes = this.#writes.filter(({ call, growth }) => {
      if (!isSettled(call)) return true;
      this.#sumWrite(growth, -1);
      for (const [key, put] of followedPuts(growth)) {
        const pending = this.#keys.get(key) as PendingKey;
        pending.puts.delete(put);
        touched.set(key, pending);
      }
      return false;
    });
    for (const [key, pending] of touched) {
      this.#sumKey(pending, -1);
      Object.assign(pending, { size: 0, found: undefined });
      for (const put of pending.puts) include(pending, put);
      this.#sumKey(pending, 1);
      if (pending.puts.size === 0) this.#keys.delete(key);
    }
    this.#uncounted = { keys: 0, bytes: 0 };
    if (!isCounted) this.#uncounted = addTo(before, this.total(), -1);
  }

  #sumWrite(growth: Growth, sign: 1 | -1): void {
    addTo(this.#byWrite, growth, sign);
    if (growth.puts.size > keysMax) addTo(this.#byKey, growth, sign);
  }

  #sumKey({ counted, size, found }: PendingKey, sign: 1 | -1): void {
    if (size > 0) addTo(this.#byKey, growthOf({ size, present: counted }), sign);
    if (found !== undefined) addTo(this.#byWrite, growthOf({ size: found, present: counted }), sign);
  }
}

function followedPuts({ puts }: Growth): Growth["puts"] {
  return puts.size > keysMax ? noPuts : puts;
}

function include(pending: PendingKey, { size, present }: Put): void {
  pending.size = Math.max(pending.size, size);
  if (present !== undefined) pending.found = Math.max(pending.found ?? 0, present);
}

function addTo(sum: Amount, { keys, bytes }: Amount, sign: 1 | -1 = 1): Amount {
  sum.keys += sign * keys;
  sum.bytes += sign * bytes;
  return sum;
}
