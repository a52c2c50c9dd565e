/**
 * The in-memory index: for every key, the revisions at which it changed. Source: server/storage/mvcc/key_index.go and
 * index.go; the layout is ours.
 *
 * For key foo with put 1, put 2, delete 3, put 4, delete 5, compactions leave these rows (t marks a tombstone):
 *
 *     compact(2) → 2, 3t, 4, 5t      compact(4) → 4, 5t
 *     compact(5) → 5t                compact(6) → the key is gone
 *
 * All of it lives in typed arrays, outside V8's heap: the keys in a `KeySet`, each key's newest revision in its row of
 * `SlotRows`, and all older revisions in the `KeyHistory`. Every tombstone is the end of an entry of the history.
 *
 * Revisions are added in ascending order.
 */

import { assert } from "@etcd-ts/api";
import type { Budget, Task } from "../budget.js";
import type { ChangeLog } from "./change-log.js";
import type { KeyChunk } from "./key-chunk.js";
import { type HistoryEntry, KeyHistory, newHistoryEntry } from "./key-history.js";
import { KeySet } from "./key-set.js";
import { notInRing } from "./record-ring.js";
import { noPosition, RingPositions } from "./ring-positions.js";
import {
  columnCreated,
  columnHistory,
  columnMain,
  columnPosition,
  columnSub,
  columnVersion,
  rowOf,
  SlotRows,
} from "./slot-rows.js";

/** Keys in a chunk at most, by default; a full one is split. */
const chunkKeysMaxDefault = 512;

/** A key's revision as a read at some revision finds it. */
export interface Located {
  /** The key's slot; without it, the row is not compared with the index. */
  slot?: number;
  main: number;
  sub: number;
  created: number;
  version: number;
  /** Position in the ring of recent records, or `notInRing`. */
  position: number;
}

/**
 * Gets a key's slot; a range of records needs no more. Returns false to end the visit. The visitor must not add or
 * remove keys; it may add revisions to visited ones.
 */
export type KeyVisitor = (slot: number) => boolean;

/** Gets a row of the database that a compaction has made unreachable. */
export type DeadRowVisitor = (main: number, sub: number, tombstone: boolean) => void;

/** Gets a row of the slot's key. */
type RowVisitor = (slot: number, main: number, sub: number, tombstone: boolean) => void;

/** What an index consists of. Only the index itself, its checkpoint and what builds it use them. */
export interface IndexParts {
  readonly rows: SlotRows;
  readonly keys: KeySet;
  readonly history: KeyHistory;
}

export class KeyIndex {
  readonly #rows = new SlotRows();
  readonly #keys: KeySet;
  readonly #history = new KeyHistory();
  readonly #positions = new RingPositions();
  readonly #entry = newHistoryEntry();
  /** The entries of the history before this one have been compacted, though some may be left for their tombstones. */
  #compactedId = 0;
  /** What the last successful `locate` found; overwritten by the next. */
  readonly located: Located = { slot: -1, main: 0, sub: 0, created: 0, version: 0, position: notInRing };
  /** Set while the index has a checkpoint. Whoever adds a revision adds it here too. */
  changes: ChangeLog | undefined;

  /** `chunkKeysMax` is for tests. */
  constructor(chunkKeysMax: number = chunkKeysMaxDefault) {
    this.#keys = new KeySet(this.#rows, chunkKeysMax);
  }

  static partsOf(index: KeyIndex): IndexParts {
    return { rows: index.#rows, keys: index.#keys, history: index.#history };
  }

  /** How many keys have a revision, deleted ones included. */
  get size(): number {
    return this.#keys.size;
  }

  /** How many keys are not deleted. */
  get liveCount(): number {
    return this.#keys.liveCount;
  }

  /** About as many as the database has rows of keys. */
  get revisionCount(): number {
    return this.#keys.size + this.#history.endId - this.#history.firstId;
  }

  /** About the share of the keys that are left only for their tombstones at the compacted revision. */
  get compactedShare(): number {
    return Math.min(1, Math.max(0, this.#compactedId - this.#history.firstId) / Math.max(1, this.#keys.size));
  }

  /** The memory in use, without what is allocated for keys that were removed. */
  get sizeBytes(): number {
    return this.#rows.sizeBytes - this.#rows.freeBytes + this.#keys.sizeBytes + this.#history.sizeBytes;
  }

  /** The slot of `key`, or −1. It stays the same until a compaction removes the key. */
  slotOf(key: string): number {
    return this.#keys.slotOf(key);
  }

  /** The slot of a key that has the same 32-bit hash as key[start, end), or −1. It may also be −1 for a key that is there. */
  slotByHash(key: Uint8Array, start: number, end: number): number {
    return this.#keys.slotByHash(key, start, end);
  }

  /** The key that has the slot, as a new string. */
  keyOf(slot: number): string {
    return this.#keys.keyOf(slot);
  }

  /** Whether the slot's key is key[start, end). */
  hasKeyBytes(slot: number, key: Uint8Array, start: number, end: number): boolean {
    return this.#keys.hasKeyBytes(slot, key, start, end);
  }

  // --- reading ---

  /** Finds the revision of the slot's key that is live at `atRevision` and puts it in `located`; false when none is. */
  locate(slot: number, atRevision: number): boolean {
    const page = this.#rows.page(slot);
    const row = rowOf(slot);
    const main = page[row + columnMain] as number;
    this.located.slot = slot;
    if (main > atRevision) return this.#locateOlder(page[row + columnHistory] as number, atRevision);
    const version = page[row + columnVersion] as number;
    if (version === 0) return false;
    const located = this.located;
    located.main = main;
    located.sub = page[row + columnSub] as number;
    located.created = page[row + columnCreated] as number;
    located.version = version;
    located.position = this.#positions.decode(page[row + columnPosition] as number, main);
    return true;
  }

  #locateOlder(newestId: number, atRevision: number): boolean {
    const id = this.#history.find(newestId, atRevision);
    if (id === 0) return false;
    const entry = this.#history.read(id, this.#entry);
    if (entry.endMain <= atRevision || entry.version === 0) return false;
    const located = this.located;
    located.main = entry.main;
    located.sub = entry.sub;
    located.created = entry.created;
    located.version = entry.version;
    located.position = notInRing;
    return true;
  }

  /** The lease of a revision of the slot's key; undefined unless it is the newest, since only that one's is kept. */
  leaseAt(slot: number, { main, sub }: Located): bigint | undefined {
    return this.#isNewest(slot, main, sub) ? this.#rows.lease(slot) : undefined;
  }

  /** The live keys that have a lease, each with it. */
  *leasedKeys(): Generator<[string, bigint]> {
    for (const slot of this.#rows.leasedSlots()) yield [this.keyOf(slot), this.#rows.lease(slot)];
  }

  /** Visits keys in [lo, hi) ascending, deleted ones included; `hi` undefined = no upper bound. */
  visit(lo: string, hi: string | undefined, visitor: KeyVisitor): void {
    const keys = this.#keys;
    if (keys.chunkCount === 0 || (hi !== undefined && hi <= lo)) return;
    let chunkAt = keys.chunkIndexOf(lo);
    const lastChunkAt = this.#lastChunkIndex(hi);
    let keyAt = keys.chunk(chunkAt).lowerBound(lo);
    for (; chunkAt <= lastChunkAt; chunkAt++, keyAt = 0) {
      const chunk = keys.chunk(chunkAt);
      // Only the last chunk can reach beyond `hi`, so no key is compared on the way.
      const end = hi !== undefined && chunkAt === lastChunkAt ? chunk.lowerBound(hi) : chunk.length;
      for (; keyAt < end; keyAt++) {
        if (!visitor(chunk.slot(keyAt))) return;
      }
    }
  }

  /** As `visit`, from the last key to the first. */
  visitDescending(lo: string, hi: string | undefined, visitor: KeyVisitor): void {
    const keys = this.#keys;
    if (keys.chunkCount === 0 || (hi !== undefined && hi <= lo)) return;
    const firstChunkAt = keys.chunkIndexOf(lo);
    const lastChunkAt = this.#lastChunkIndex(hi);
    for (let chunkAt = lastChunkAt; chunkAt >= firstChunkAt; chunkAt--) {
      const chunk = keys.chunk(chunkAt);
      const start = chunkAt === firstChunkAt ? chunk.lowerBound(lo) : 0;
      const end = hi !== undefined && chunkAt === lastChunkAt ? chunk.lowerBound(hi) : chunk.length;
      for (let keyAt = end - 1; keyAt >= start; keyAt--) {
        if (!visitor(chunk.slot(keyAt))) return;
      }
    }
  }

  /**
   * Counts the keys in [lo, hi) that are live at `atRevision`. Each page of a list counts all keys behind it, so whole chunks
   * are skipped by their counters. Only one in which a key was created or deleted since is counted, once for all pages.
   */
  *countTask(lo: string, hi: string | undefined, atRevision: number, budget: Budget): Task<number> {
    const keys = this.#keys;
    let count = 0;
    let from: string | undefined = lo;
    while (from !== undefined && keys.chunkCount > 0 && (hi === undefined || from < hi)) {
      const firstChunkAt = keys.chunkIndexOf(from);
      const lastChunkAt = this.#lastChunkIndex(hi);
      let chunkAt = firstChunkAt;
      do {
        const chunk = keys.chunk(chunkAt);
        const whole = chunkAt > firstChunkAt && (chunkAt < lastChunkAt || hi === undefined);
        if (whole) count += this.#countWhole(chunk, atRevision, budget);
        else {
          const end = hi === undefined ? chunk.length : chunk.lowerBound(hi);
          count += this.#countInChunk(chunk, chunk.lowerBound(from), end, atRevision);
          budget.left -= chunk.length / 8;
        }
        chunkAt++;
      } while (chunkAt <= lastChunkAt && !budget.spent);
      from = chunkAt <= lastChunkAt ? keys.chunk(chunkAt).key(0) : undefined;
      if (from !== undefined) yield;
    }
    return count;
  }

  #countWhole(chunk: KeyChunk, atRevision: number, budget: Budget): number {
    budget.left -= 0.05;
    if (chunk.liveSinceMain <= atRevision) return chunk.live;
    if (chunk.countedMain !== atRevision) {
      chunk.counted = this.#countInChunk(chunk, 0, chunk.length, atRevision);
      chunk.countedMain = atRevision;
      budget.left -= chunk.length / 8;
    }
    return chunk.counted;
  }

  #countInChunk(chunk: KeyChunk, start: number, end: number, atRevision: number): number {
    if (chunk.live === chunk.length && chunk.liveSinceMain <= atRevision) return end - start;
    let count = 0;
    for (let at = start; at < end; at++) {
      if (this.locate(chunk.slot(at), atRevision)) count++;
    }
    return count;
  }

  /** Whether a key in [lo, hi) has a revision at or above `revision`; `hi` undefined = no upper bound. */
  changedSince(lo: string, hi: string | undefined, revision: number): boolean {
    const keys = this.#keys;
    if (keys.chunkCount === 0 || (hi !== undefined && hi <= lo)) return false;
    const firstChunkAt = keys.chunkIndexOf(lo);
    const lastChunkAt = this.#lastChunkIndex(hi);
    for (let chunkAt = firstChunkAt; chunkAt <= lastChunkAt; chunkAt++) {
      const chunk = keys.chunk(chunkAt);
      if (chunk.newestMain < revision) continue;
      const end = hi !== undefined && chunkAt === lastChunkAt ? chunk.lowerBound(hi) : chunk.length;
      for (let keyAt = chunkAt === firstChunkAt ? chunk.lowerBound(lo) : 0; keyAt < end; keyAt++) {
        if (this.#rows.get(chunk.slot(keyAt), columnMain) >= revision) return true;
      }
    }
    return false;
  }

  /**
   * Passes the rows at or above `revision` of the keys in [lo, hi), in no order. It stops when the budget is spent.
   * The revision must not have been compacted.
   */
  visitRowsSince(lo: string, hi: string | undefined, revision: number, budget: Budget, onRow: RowVisitor): void {
    const keys = this.#keys;
    if (keys.chunkCount === 0 || (hi !== undefined && hi <= lo)) return;
    const firstChunkAt = keys.chunkIndexOf(lo);
    const lastChunkAt = this.#lastChunkIndex(hi);
    for (let chunkAt = firstChunkAt; chunkAt <= lastChunkAt && !budget.spent; chunkAt++) {
      const chunk = keys.chunk(chunkAt);
      budget.left -= 0.05;
      if (chunk.newestMain < revision) continue;
      const end = hi !== undefined && chunkAt === lastChunkAt ? chunk.lowerBound(hi) : chunk.length;
      for (let keyAt = chunkAt === firstChunkAt ? chunk.lowerBound(lo) : 0; keyAt < end; keyAt++) {
        budget.left -= 0.02;
        this.#visitKeyRowsSince(chunk.slot(keyAt), revision, budget, onRow);
      }
    }
  }

  #visitKeyRowsSince(slot: number, revision: number, budget: Budget, onRow: RowVisitor): void {
    const newestMain = this.#rows.get(slot, columnMain);
    if (newestMain < revision) return;
    budget.left--;
    if (!this.isDeleted(slot)) onRow(slot, newestMain, this.#rows.get(slot, columnSub), false);
    const history = this.#history;
    const newestId = this.#rows.get(slot, columnHistory);
    for (let id = newestId; id >= history.firstId && !budget.spent; id = history.previous(id)) {
      const { main, sub, version, endMain, endSub, endsInTombstone } = history.read(id, this.#entry);
      if (endMain < revision) return;
      if (endsInTombstone) onRow(slot, endMain, endSub, true);
      if (main < revision) return;
      budget.left--;
      if (version > 0) onRow(slot, main, sub, false);
    }
  }

  #lastChunkIndex(hi: string | undefined): number {
    return hi === undefined ? this.#keys.chunkCount - 1 : this.#keys.chunkIndexOf(hi);
  }

  /** Whether the newest revision of the slot's key is a tombstone. */
  isDeleted(slot: number): boolean {
    return this.#rows.get(slot, columnVersion) === 0;
  }

  #isNewest(slot: number, main: number, sub: number): boolean {
    return this.#rows.get(slot, columnMain) === main && this.#rows.get(slot, columnSub) === sub;
  }

  /** Whether revision (main, sub) of the slot's key is in the index. */
  contains(slot: number, main: number, sub: number): boolean {
    if (this.#isNewest(slot, main, sub)) return true;
    const history = this.#history;
    for (let id = history.find(this.#rows.get(slot, columnHistory), main); id !== 0; id = history.previous(id)) {
      const entry = history.read(id, this.#entry);
      if (entry.endMain < main) break;
      if (entry.version > 0 && entry.main === main && entry.sub === sub) return true;
      if (entry.endsInTombstone && entry.endMain === main && entry.endSub === sub) return true;
    }
    return false;
  }

  /**
   * Whether a hash at `atRevision` counts revision (main, sub) of the slot's key among those that compaction keeps: it
   * is the one revision that compaction at `atRevision` would keep, and no tombstone.
   */
  isKept(slot: number, main: number, sub: number, atRevision: number): boolean {
    return this.locate(slot, atRevision) && this.located.main === main && this.located.sub === sub;
  }

  // --- writing ---

  /** Adds a revision that puts `key`; its record lies at `position` in the ring. Returns the key's slot. */
  put(key: string, main: number, sub: number, position: number): number {
    return this.putAt(this.slotOf(key), key, main, sub, position);
  }

  /** `put` for a caller that knows the key's slot already: −1 when it has none. */
  putAt(knownSlot: number, key: string, main: number, sub: number, position: number, lease = 0n): number {
    const slot = knownSlot < 0 ? this.#insert(key, main, sub, main, 1) : knownSlot;
    if (knownSlot >= 0) this.#advance(slot, main, sub, false);
    this.#rows.page(slot)[rowOf(slot) + columnPosition] = this.#positions.encode(position, main);
    this.#rows.setLease(slot, lease);
    return slot;
  }

  /** Adds a revision that deletes the slot's key, which must be live. */
  tombstone(slot: number, main: number, sub: number): void {
    assert(!this.isDeleted(slot), "a tombstone follows a put");
    this.#advance(slot, main, sub, true);
    this.#rows.setLease(slot, 0n);
  }

  /** Moves the newest revision to the history and makes (main, sub) the newest one. */
  #advance(slot: number, main: number, sub: number, tombstone: boolean): void {
    const row = rowOf(slot);
    const version = this.#rows.get(slot, columnVersion);
    const page = this.#rows.pageFor(slot, Math.max(main, sub, version + 1, this.#history.endId));
    const entry = this.#entry;
    entry.main = page[row + columnMain] as number;
    entry.sub = page[row + columnSub] as number;
    assert(main > entry.main || (main === entry.main && sub > entry.sub), "revisions of a key ascend");
    if (version > 0 || tombstone) {
      entry.slot = slot;
      entry.created = page[row + columnCreated] as number;
      entry.version = version;
      entry.endMain = main;
      entry.endSub = sub;
      entry.endsInTombstone = tombstone;
      page[row + columnHistory] = this.#history.add(entry, page[row + columnHistory] as number);
    }
    page[row + columnMain] = main;
    page[row + columnSub] = sub;
    page[row + columnVersion] = tombstone ? 0 : version + 1;
    if (version === 0) page[row + columnCreated] = main;
    this.#keys.changed(slot, main, (tombstone ? 0 : 1) - (version === 0 ? 0 : 1));
  }

  #insert(key: string, main: number, sub: number, created: number, version: number): number {
    const slot = this.#rows.allocate();
    const page = this.#rows.pageFor(slot, Math.max(main, sub, created, version));
    const row = rowOf(slot);
    page[row + columnMain] = main;
    page[row + columnSub] = sub;
    page[row + columnCreated] = created;
    page[row + columnVersion] = version;
    page[row + columnPosition] = noPosition;
    this.#keys.insert(key, slot);
    return slot;
  }

  // --- restoring ---

  /**
   * Adds a row met while the database is read in order. `created` and `version` are the record's; as in etcd, they count
   * only for the first row of a key.
   */
  restore(
    key: string,
    main: number,
    sub: number,
    tombstone: boolean,
    created: number,
    version: number,
    lease = 0n,
  ): void {
    this.restoreAt(this.slotOf(key), key, main, sub, tombstone, created, version, lease);
  }

  /** `restore` for a caller that knows the key's slot already: −1 when it has none. */
  restoreAt(
    knownSlot: number,
    key: string,
    main: number,
    sub: number,
    tombstone: boolean,
    created: number,
    version: number,
    lease: bigint,
  ): void {
    let slot = knownSlot;
    if (slot < 0 && !tombstone) slot = this.#insert(key, main, sub, created, Math.max(1, version));
    else {
      // A compaction may have removed the put before a tombstone.
      if (slot < 0) {
        slot = this.#insert(key, 0, 0, 0, 0);
        const { firstId, endId } = this.#history;
        if (Math.max(this.#compactedId, firstId) === endId) this.#compactedId = endId + 1;
      }
      this.#advance(slot, main, sub, tombstone);
      this.#rows.page(slot)[rowOf(slot) + columnPosition] = noPosition;
    }
    this.#rows.setLease(slot, tombstone ? 0n : lease);
  }

  // --- compaction ---

  /**
   * Forgets what a compaction at `atRevision` makes unreachable, up to `entriesMax` entries of the history, and passes
   * those rows to `onDead`: of each key the older ones first. Returns whether more remains.
   */
  dropHistory(atRevision: number, entriesMax: number, onDead: DeadRowVisitor): boolean {
    const history = this.#history;
    for (let count = 0; count < entriesMax; count++) {
      if (history.firstId === history.endId) return false;
      const entry = history.read(history.firstId, this.#entry);
      if (entry.endMain >= atRevision) return this.#dropPutsEndingAt(atRevision, entriesMax - count, onDead);
      this.#dropFirst(entry, onDead);
    }
    return true;
  }

  /** Passes the rows that `dropHistory` will pass next. */
  peekHistory(atRevision: number, entriesMax: number, onRow: (main: number, sub: number) => void): void {
    const history = this.#history;
    let id = history.firstId;
    // One more, because the first entry that ends at `atRevision` may have been compacted already.
    for (let count = 0; count <= entriesMax && id < history.endId; count++) {
      const { main, sub, version, endMain, endSub, endsInTombstone } = history.read(id, this.#entry);
      if (endMain > atRevision) return;
      if (version > 0) onRow(main, sub);
      if (endsInTombstone && endMain < atRevision) onRow(endMain, endSub);
      id = endMain < atRevision ? id + 1 : Math.max(id + 1, this.#compactedId);
    }
  }

  #dropFirst(
    { slot, main, sub, version, endMain, endSub, endsInTombstone }: HistoryEntry,
    onDead: DeadRowVisitor,
  ): void {
    this.#history.dropFirst();
    if (version > 0) onDead(main, sub, false);
    if (!endsInTombstone) return;
    onDead(endMain, endSub, true);
    if (!this.#isNewest(slot, endMain, endSub)) return;
    this.#keys.remove(slot);
    this.#rows.free(slot);
  }

  /** A tombstone exactly at the compacted revision stays for watchers, so these entries do too. */
  #dropPutsEndingAt(atRevision: number, entriesMax: number, onDead: DeadRowVisitor): boolean {
    const history = this.#history;
    this.#compactedId = Math.max(this.#compactedId, history.firstId);
    for (let count = 0; count < entriesMax; count++) {
      const id = this.#compactedId;
      if (id === history.endId) return false;
      const { main, sub, version, endMain } = history.read(id, this.#entry);
      if (endMain > atRevision) return false;
      this.#compactedId++;
      if (version === 0 || (main === atRevision && this.#followsTombstoneAt(id, atRevision))) continue;
      onDead(main, sub, false);
      history.forgetPut(id);
    }
    return true;
  }

  /** Whether the same transaction deleted the key before it made this put. What follows a kept tombstone is kept. */
  #followsTombstoneAt(id: number, revision: number): boolean {
    for (let older = this.#history.previous(id); older !== 0; older = this.#history.previous(older)) {
      const entry = this.#history.read(older, this.#entry);
      if (entry.endMain < revision) break;
      if (entry.endsInTombstone) return true;
    }
    return false;
  }

  /** Whether a compaction at `atRevision` keeps any revision at or below it, be it only a tombstone. */
  *keepsAnyTask(atRevision: number, budget: Budget): Task<boolean> {
    if ((yield* this.countTask("", undefined, atRevision, budget)) > 0) return true;
    // Without live keys, a change at this very revision was a deletion.
    for (let id = this.#history.firstId; id < this.#history.endId; id++) {
      const { endMain } = this.#history.read(id, this.#entry);
      if (endMain >= atRevision) return endMain === atRevision;
      budget.left -= 0.05;
      if (budget.spent) yield;
    }
    return false;
  }

  /** Throws unless the index is consistent; for tests. */
  validate(): void {
    this.#keys.validate();
    let previousEnd = 0;
    for (let id = this.#history.firstId; id < this.#history.endId; id++) {
      const { slot, endMain } = this.#history.read(id, this.#entry);
      assert(previousEnd <= endMain, "the history ascends");
      assert(this.slotOf(this.keyOf(slot)) === slot, "an entry of the history belongs to a key");
      assert(this.#rows.get(slot, columnHistory) >= id, "a key knows its newest entry");
      previousEnd = endMain;
    }
  }
}
