/**
 * etcd's hash of a compaction, computed from two earlier states of the database while history goes on being removed.
 *
 * The hash covers all rows after the previous compaction, and those older rows that this compaction keeps. The index soon
 * forgets which those are, but they are just the older rows that the database holds right after this compaction.
 */

import type { Backend } from "../backend.js";
import type { Budget, Task } from "../budget.js";
import { finishedCompactKey } from "./compactor.js";
import { type Crc32c, type KeyValueHash, KeyValueHasher } from "./hash.js";
import type { KeyIndex } from "./key-index.js";
import type { Pins } from "./pins.js";
import { decodeRevisionKey } from "./revision-key.js";
import { RowCheck } from "./row-check.js";

/** A state of the database that does not change. */
export interface HeldState extends Pick<Backend, "scanRecords"> {
  get(bucket: "meta", key: Uint8Array): Uint8Array | undefined;
}

export interface DetachedHashPorts {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly pins: Pins;
  readonly crc32c: Crc32c;
  /** Returns the revision of the last compaction that was accepted. */
  compactRevision(): number;
  /** Calls back when the compaction has ended or was given up. */
  onCompacted(callback: () => void): void;
  ended(hash: KeyValueHash | undefined): void;
}

const bytesPerUnit = 256;

/** Its methods are called in the order in which they stand; `end` may come at any time. */
export class DetachedHash {
  readonly revision: number;
  readonly #previous: number;
  readonly #ports: DetachedHashPorts;
  /** The first pin holds back this compaction, and the second all later ones. */
  readonly #pinned: number[];
  #keepsAny = false;
  #liveKeys = 0;
  #hash: KeyValueHash | undefined;

  constructor(ports: DetachedHashPorts, { compactRevision, hashRevision }: Omit<KeyValueHash, "hash">) {
    this.revision = hashRevision;
    this.#previous = compactRevision;
    this.#ports = ports;
    this.#pinned = [compactRevision, hashRevision];
    for (const revision of this.#pinned) ports.pins.add(revision);
  }

  *prepareTask(budget: Budget): Task<true> {
    const { index } = this.#ports;
    this.#liveKeys = yield* index.countTask("", undefined, this.revision, budget);
    this.#keepsAny = this.#liveKeys > 0 || (yield* index.keepsAnyTask(this.revision, budget));
    return true;
  }

  /** Lets the compaction run. The caller holds the state before it, and takes the state after it when `done` is called. */
  compact(done: () => void): void {
    this.#unpin(1);
    this.#ports.onCompacted(done);
  }

  /** False, without a hash, if these are not the two states: a wrong hash would quarantine a healthy member. */
  *hashTask(
    { before, after }: { readonly before: HeldState; readonly after: HeldState },
    budget: Budget,
  ): Task<boolean> {
    this.#unpin(1);
    const { revision } = this;
    const previous = this.#previous;
    if (compactedIn(before) !== previous || compactedIn(after) !== revision) return false;
    const { backend, index, crc32c, compactRevision } = this.#ports;
    const check = new RowCheck(backend, index, compactRevision);
    const hasher = new KeyValueHasher(crc32c, { compactRevision: previous, revision }, undefined);
    const add: RowSink = (main, sub, tombstone, value, checksum) => {
      check.add(main, sub, tombstone, value);
      hasher.write(main, sub, tombstone, value, checksum);
    };
    // When nothing is kept, etcd hashes the older rows all the same.
    yield* scanTask(this.#keepsAny ? after : before, { lo: 0, hi: previous + 1 }, add, budget);
    yield* scanTask(before, { lo: previous + 1, hi: revision + 1 }, add, budget);
    if (revision > 0 && compactRevision() === revision) check.finish(this.#liveKeys);
    this.#hash = { hash: hasher.hash, compactRevision: previous, hashRevision: revision };
    return true;
  }

  /** Records the hash if it is complete. */
  end(): void {
    this.#unpin(this.#pinned.length);
    this.#ports.ended(this.#hash);
  }

  #unpin(count: number): void {
    for (const revision of this.#pinned.splice(0, count)) this.#ports.pins.release(revision);
  }
}

type RowSink = KeyValueHasher["write"];

function compactedIn(state: HeldState): number {
  const stored = state.get("meta", finishedCompactKey);
  return stored === undefined ? -1 : decodeRevisionKey(stored).main;
}

function* scanTask(
  state: HeldState,
  { lo, hi }: { readonly lo: number; readonly hi: number },
  add: RowSink,
  budget: Budget,
): Task<void> {
  let next: { main: number; sub: number } | undefined = { main: lo, sub: 0 };
  while (next !== undefined) {
    const from: { main: number; sub: number } = next;
    next = undefined;
    state.scanRecords(from.main, from.sub, hi, (main, sub, tombstone, value, checksum) => {
      add(main, sub, tombstone, value, checksum);
      budget.left -= 1 + value.length / bytesPerUnit;
      if (budget.spent) next = { main, sub: sub + 1 };
      return next === undefined;
    });
    if (next !== undefined) yield;
  }
}
