/**
 * Which prefixes take the space of the database: the bytes of their rows, live keys and history apart. All rows are read
 * once, in the order in which they were written.
 */

import { bytesFromLatin1, keyPrefix, latin1FromBytes, prefixAbove, StringMap } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import type { Budget, Task } from "../budget.js";
import { recordKey } from "../records/record.js";
import type { KeyIndex } from "./key-index.js";
import { revisionKeySize, tombstoneKeySize } from "./revision-key.js";

export interface PrefixUsage {
  /** A latin1 string. It is empty for keys without a prefix, and for small prefixes that were merged up to the root. */
  readonly prefix: string;
  /** The number of live keys, and the bytes of their rows. */
  readonly keys: number;
  readonly liveBytes: number;
  /** The number of superseded revisions and tombstones, and the bytes of their rows. */
  readonly revisions: number;
  readonly historyBytes: number;
}

/** The most prefixes that are tracked separately. */
const prefixesMax = 2000;
/** A longer prefix counts towards its parent, because metrics and responses include prefixes. */
const prefixBytesMax = 256;
/**
 * Four times the real cost of a row. This keeps slices short, since the result is not urgent and each slice delays
 * requests.
 */
const rowUnits = 16;
const bytesPerUnit = 1024;

type Counts = { -readonly [Name in keyof PrefixUsage]: PrefixUsage[Name] };

/** Usage by prefix. When there are too many prefixes, the smallest are merged into their parents. */
export class PrefixUsages {
  readonly #depth: number;
  readonly #usages = new StringMap<Counts>();

  constructor(depth: number) {
    this.#depth = depth;
  }

  /** Counts a row. `isLive` means that it is the key's current revision. */
  add(key: string, bytes: number, isLive: boolean): void {
    const usage = this.#of(keyPrefix(key, this.#depth));
    if (isLive) {
      usage.keys++;
      usage.liveBytes += bytes;
    } else {
      usage.revisions++;
      usage.historyBytes += bytes;
    }
  }

  largestFirst(): readonly PrefixUsage[] {
    const bytes = ({ liveBytes, historyBytes }: PrefixUsage): number => liveBytes + historyBytes;
    return [...this.#usages.values()].sort((left, right) => bytes(right) - bytes(left));
  }

  #of(asked: string): Counts {
    const known = this.#usages.get(asked);
    if (known !== undefined) return known;
    let prefix = asked;
    while (prefix.length > prefixBytesMax) prefix = prefixAbove(prefix);
    if (this.#usages.size >= prefixesMax) this.#foldSmallest();
    let usage = this.#usages.get(prefix);
    if (usage === undefined) {
      // Copy the prefix, because a substring would keep the whole key in memory.
      const own = latin1FromBytes(bytesFromLatin1(prefix));
      usage = { prefix: own, keys: 0, liveBytes: 0, revisions: 0, historyBytes: 0 };
      this.#usages.set(own, usage);
    }
    return usage;
  }

  /**
   * Merges prefixes until half the table is free. Each round shortens all but the empty prefix, so the limit allows one
   * extra entry.
   */
  #foldSmallest(): void {
    while (this.#usages.size > prefixesMax / 2 + 1) {
      for (const small of this.largestFirst().slice(prefixesMax / 2)) {
        this.#usages.delete(small.prefix);
        const prefix = prefixAbove(small.prefix);
        const above = this.#usages.get(prefix);
        this.#usages.set(prefix, {
          prefix,
          keys: (above?.keys ?? 0) + small.keys,
          liveBytes: (above?.liveBytes ?? 0) + small.liveBytes,
          revisions: (above?.revisions ?? 0) + small.revisions,
          historyBytes: (above?.historyBytes ?? 0) + small.historyBytes,
        });
      }
    }
  }
}

/**
 * Reads the rows up to `revision`, the largest prefixes first in the result. A compaction may come in between: what it
 * removes before it was read is not counted.
 */
export function* prefixUsageTask(
  backend: Backend,
  index: KeyIndex,
  { revision, depth }: { readonly revision: number; readonly depth: number },
  budget: Budget,
): Task<readonly PrefixUsage[]> {
  const usages = new PrefixUsages(depth);
  let next: { main: number; sub: number } | undefined = { main: 0, sub: 0 };
  while (next !== undefined) {
    const from: { main: number; sub: number } = next;
    next = undefined;
    backend.scanRecords(from.main, from.sub, revision + 1, (main, sub, tombstone, value) => {
      const key = latin1FromBytes(recordKey(value));
      const slot = index.slotOf(key);
      const isLive = slot >= 0 && index.locate(slot, revision) && isAt(index.located, main, sub);
      usages.add(key, (tombstone ? tombstoneKeySize : revisionKeySize) + value.length, isLive);
      budget.left -= rowUnits + value.length / bytesPerUnit;
      if (!budget.spent) return true;
      next = { main, sub: sub + 1 };
      return false;
    });
    if (next !== undefined) yield;
  }
  return usages.largestFirst();
}

function isAt(located: { readonly main: number; readonly sub: number }, main: number, sub: number): boolean {
  return located.main === main && located.sub === sub;
}
