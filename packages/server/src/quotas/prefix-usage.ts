/**
 * Keeps count of the live keys and bytes under some prefixes, outside apply. Each prefix is counted once at a revision;
 * after that one cursor reads the rows that are written and adds their difference.
 */

import { latin1FromBytes, StringMap } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import type { Budget, Mvcc, ReadView, SlicedRead, Task } from "@etcd-ts/store";

export type UsageStore = Pick<
  Mvcc,
  "compactRevision" | "currentRevision" | "observePrevious" | "recordAt" | "scanRecords" | "startRead"
>;

export interface Amount {
  keys: number;
  bytes: number;
}

interface Counter extends Amount {
  readonly prefix: string;
  /** The revision at which it is counted. Later rows are added. */
  since: number;
  isCounted: boolean;
  /** The amount that was known before the prefix had to be counted again. */
  before: Amount;
}

interface Change {
  readonly key: string;
  readonly main: number;
  readonly isNew: boolean;
  /** It is undefined for a deletion. */
  readonly size: number | undefined;
}

/** What reading a row costs, in the units of a `Budget`. */
const rowUnits = 4;
const bytesPerUnit = 512;

/** Told when a complete count takes in a change of a key. The size of a deleted key is undefined. */
export type UsageListener = (prefix: string, key: string, size: number | undefined) => void;

export class PrefixUsage {
  readonly #store: UsageStore;
  readonly #onCounted: UsageListener | undefined;
  #counters = new Map<string, Counter>();
  #lengths: readonly number[] = [];
  #uncounted: Counter[] = [];
  #count: SlicedRead<Counter> | undefined;
  /** The next row to read. */
  #cursor = { main: 0, sub: 0 };
  /** The puts of the revision at the cursor: a transaction may delete a key that it has just put. */
  #puts = { main: 0, sizes: new StringMap<number>() };

  constructor(store: UsageStore, onCounted?: UsageListener) {
    this.#store = store;
    this.#onCounted = onCounted;
    store.observePrevious((key) => this.prefixesOf(key).length > 0);
  }

  /** Prefixes are latin1 strings. Those that were tracked before keep their counts. */
  track(prefixes: readonly string[]): void {
    if (this.#counters.size === 0) this.#cursor = { main: this.#store.currentRevision() + 1, sub: 0 };
    this.#counters = new Map(prefixes.map((prefix) => [prefix, this.#counters.get(prefix) ?? newCounter(prefix)]));
    this.#lengths = [...new Set(prefixes.map(({ length }) => length))];
    this.#restartCounts();
  }

  /** The tracked prefixes of a key. */
  prefixesOf(key: string): string[] {
    const found: string[] = [];
    for (const length of this.#lengths) {
      const counter = length <= key.length ? this.#counters.get(key.slice(0, length)) : undefined;
      if (counter !== undefined) found.push(counter.prefix);
    }
    return found;
  }

  /** While a prefix is being counted, the best lower estimate. */
  of(prefix: string): Readonly<Amount> & { readonly isCounted: boolean } {
    const { keys, bytes, isCounted, before } = this.#counters.get(prefix) ?? newCounter(prefix);
    if (isCounted) return { keys, bytes, isCounted };
    return { keys: Math.max(keys, before.keys), bytes: Math.max(bytes, before.bytes), isCounted };
  }

  /** What a key takes at a revision; undefined if it is not live then. */
  sizeAt(key: string, revision: number): number | undefined {
    const record = this.#store.recordAt(key, revision);
    return record === undefined ? undefined : key.length + decodeKeyValue(record).value.length;
  }

  /** Works for about this many units. Returns true when all counts are those of the current revision. */
  step(units: number): boolean {
    if (this.#counters.size === 0) return true;
    const hasFollowed = this.follow(units);
    for (let left = units; this.#uncounted.length > 0 && left > 0; left -= units / 16) {
      const counter = this.#uncounted[0] as Counter;
      this.#count ??= this.#store.startRead((view, budget) => countTask(counter, view, budget));
      if (this.#count.step(units / 16) === undefined) continue;
      counter.isCounted = true;
      this.#count = undefined;
      this.#uncounted.shift();
    }
    return hasFollowed && this.#uncounted.length === 0;
  }

  /** Reads rows for about this many units. Returns true when it has read all. */
  follow(units: number): boolean {
    const current = this.#store.currentRevision();
    if (this.#cursor.main > current) return true;
    if (this.#cursor.main <= this.#store.compactRevision()) {
      this.#startOver();
      return true;
    }
    const changes: Change[] = [];
    let next = { main: current + 1, sub: 0 };
    let left = units;
    this.#store.scanRecords(this.#cursor.main, this.#cursor.sub, current + 1, (main, sub, isTombstone, record) => {
      const { key: bytes, value, version } = decodeKeyValue(record);
      const key = latin1FromBytes(bytes);
      if (this.prefixesOf(key).length > 0) {
        changes.push({
          key,
          main,
          isNew: !isTombstone && version === 1,
          size: isTombstone ? undefined : key.length + value.length,
        });
        left -= 4 * rowUnits;
      }
      left -= rowUnits + record.length / bytesPerUnit;
      if (left <= 0) next = { main, sub: sub + 1 };
      return left > 0;
    });
    for (const change of changes) this.#add(change);
    this.#cursor = next;
    return next.main > current;
  }

  #add({ key, main, isNew, size }: Change): void {
    if (this.#puts.main !== main) this.#puts = { main, sizes: new StringMap() };
    const previous = isNew ? undefined : (this.#puts.sizes.get(key) ?? this.sizeAt(key, main - 1));
    if (size !== undefined) this.#puts.sizes.set(key, size);
    for (const prefix of this.prefixesOf(key)) {
      const counter = this.#counters.get(prefix) as Counter;
      if (main <= counter.since) continue;
      counter.keys += Number(size !== undefined) - Number(previous !== undefined);
      counter.bytes += (size ?? 0) - (previous ?? 0);
      if (counter.isCounted) this.#onCounted?.(prefix, key, size);
    }
  }

  /** A compaction has overtaken the cursor. */
  #startOver(): void {
    this.#cursor = { main: this.#store.currentRevision() + 1, sub: 0 };
    for (const prefix of this.#counters.keys()) {
      this.#counters.set(prefix, { ...newCounter(prefix), before: this.of(prefix) });
    }
    this.#restartCounts();
  }

  #restartCounts(): void {
    this.#count?.cancel();
    this.#count = undefined;
    this.#uncounted = [...this.#counters.values()].filter(({ isCounted }) => !isCounted);
  }
}

function newCounter(prefix: string): Counter {
  const before = { keys: 0, bytes: 0 };
  return { prefix, keys: 0, bytes: 0, since: Number.POSITIVE_INFINITY, isCounted: false, before };
}

function countTask(counter: Counter, view: ReadView, budget: Budget): Task<Counter> {
  Object.assign(counter, { keys: 0, bytes: 0, since: view.currentRevision });
  const interval = { lo: counter.prefix, hi: endOf(counter.prefix), point: false };
  return (function* () {
    yield* view.visitTask(interval, budget, (key, at) => {
      const record = view.record(at);
      counter.keys++;
      counter.bytes += key.length + decodeKeyValue(record).value.length;
      budget.left -= rowUnits + record.length / bytesPerUnit;
      return true;
    });
    return counter;
  })();
}

/** UTF-8 has no byte 0xff, so the last byte can always be raised. */
function endOf(prefix: string): string | undefined {
  return prefix === ""
    ? undefined
    : prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}
