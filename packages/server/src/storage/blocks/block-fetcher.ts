/**
 * Has other threads read blocks from the disk, so that the event loop finds them in the page cache. Node cannot ask the
 * kernel which pages it holds, so a block counts as being in memory while it is among those used or written last.
 *
 * Apply's blocks go first, since writes and linearizable reads wait for apply. The other readers' flows take turns. While
 * both fetch, neither gets all threads: apply does not wait for a batch of reads, and writes cannot starve the reads.
 */

import type { RowReader } from "@etcd-ts/store";
import { FairQueue, memberFlow } from "../../scheduler/fair-queue.js";
import { quantumMs } from "../../scheduler/limits.js";
import { blockKey, blocksTable } from "./root.js";

/** What a raw database offers whose reads may wait for a disk. */
export interface Prefetcher {
  /** False while the whole file is in memory. */
  isCold(): boolean;
  /** Reads the values on another thread, and drops them. */
  prefetch(table: number, keys: readonly Uint8Array[]): Promise<void>;
  /** How many calls of `prefetch` may be under way. */
  readonly threads: number;
  /** How many values one call should take at most. */
  batchBlocksMax?(): number;
}

const defaultBatchBlocksMax = 32;
/** A thread is kept for apply until other readers have had so many batches in a row. */
const applyActiveBatches = 16;

interface Fetch {
  readonly id: number;
  readonly done: Promise<void>;
  readonly resolve: () => void;
  /** How often it is in the queues. */
  queued: number;
  hasBegun: boolean;
}

/** The fetches of apply, or of all other readers. A block is queued for each of its readers, and read for the first. */
interface Lane {
  readonly queue: FairQueue<{ readonly fetch: Fetch; readonly reader: RowReader }>;
  /** How many are under way. */
  batches: number;
}

export class BlockFetcher {
  readonly #raw: Prefetcher;
  readonly #rememberedMax: number;
  /** The ids that were fetched or used last, in two generations. */
  #newer = new Set<number>();
  #older = new Set<number>();
  /** Blocks from this id on were written recently. */
  #writtenFromId: number;
  /** Waiting or under way. */
  readonly #fetches = new Map<number, Fetch>();
  readonly #applyLane: Lane = { queue: new FairQueue("fetches"), batches: 0 };
  readonly #readLane: Lane = { queue: new FairQueue("fetches"), batches: 0 };
  readonly #batches = new Set<Promise<void>>();
  #batchesSinceApply = applyActiveBatches;
  #isDue = false;
  #isClosed = false;

  /** `nextId`: of the root. `rememberedMax`: how many fetched blocks, and how many written ones, count as being in memory. */
  constructor(raw: Prefetcher, { nextId, rememberedMax }: { readonly nextId: number; readonly rememberedMax: number }) {
    this.#raw = raw;
    this.#writtenFromId = nextId;
    this.#rememberedMax = rememberedMax;
  }

  committed(nextId: number): void {
    this.#writtenFromId = Math.max(this.#writtenFromId, nextId - this.#rememberedMax);
  }

  /** The caller is about to read the block, which keeps it in memory. */
  isInMemory(id: number): boolean {
    if (id >= this.#writtenFromId || this.#newer.has(id) || this.#isClosed) return true;
    if (!this.#older.has(id)) return false;
    this.#remember(id);
    return true;
  }

  /** Begins after the current step. Never rejects: the read that follows reports what is wrong. */
  fetch(id: number, reader: RowReader): Promise<void> {
    if (reader.hasEnded?.()) return Promise.resolve();
    let fetch = this.#fetches.get(id);
    if (fetch === undefined) {
      let resolve = (): void => {};
      const done = new Promise<void>((settle) => {
        resolve = settle;
      });
      fetch = { id, done, resolve, queued: 0, hasBegun: false };
      this.#fetches.set(id, fetch);
    }
    if (fetch.hasBegun) return fetch.done;
    fetch.queued++;
    const { queue } = reader.flow === undefined ? this.#applyLane : this.#readLane;
    queue.push(reader.flow ?? memberFlow, { fetch, reader });
    if (!this.#isDue) {
      this.#isDue = true;
      // What is requested in one step is spread over the threads together.
      void Promise.resolve().then(() => this.#beginBatches());
    }
    return fetch.done;
  }

  /** Ends all fetches. Resolves when no thread uses the raw database any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const fetch of this.#fetches.values()) if (!fetch.hasBegun) this.#end(fetch);
    await Promise.all(this.#batches);
  }

  #beginBatches(): void {
    this.#isDue = false;
    if (this.#isClosed) return;
    const { threads } = this.#raw;
    const allButOne = Math.max(1, threads - 1);
    this.#fill(this.#applyLane, this.#readLane.queue.depth > 0 ? allButOne : threads);
    this.#fill(this.#readLane, this.#batchesSinceApply < applyActiveBatches ? allButOne : threads);
  }

  #fill(lane: Lane, threadsMax: number): void {
    const batchBlocksMax = this.#raw.batchBlocksMax?.() ?? defaultBatchBlocksMax;
    const idleThreads = this.#raw.threads - this.#batches.size;
    for (let idle = Math.min(idleThreads, threadsMax - lane.batches); idle > 0 && lane.queue.depth > 0; idle--) {
      const batch = this.#take(lane, Math.min(batchBlocksMax, Math.ceil(lane.queue.depth / idle)));
      if (batch.length > 0) this.#begin(lane, batch);
    }
  }

  #take({ queue }: Lane, count: number): Fetch[] {
    const batch: Fetch[] = [];
    while (batch.length < count) {
      const next = queue.shift();
      if (next === undefined) break;
      const { fetch, reader } = next.item;
      fetch.queued--;
      if (fetch.hasBegun) continue;
      if (!reader.hasEnded?.()) {
        fetch.hasBegun = true;
        batch.push(fetch);
        queue.charge(next.flow, quantumMs);
      } else if (fetch.queued === 0) this.#end(fetch);
    }
    return batch;
  }

  #begin(lane: Lane, batch: readonly Fetch[]): void {
    const ended = (): void => {
      lane.batches--;
      this.#batches.delete(running);
      for (const fetch of batch) {
        this.#remember(fetch.id);
        this.#end(fetch);
      }
      this.#beginBatches();
    };
    const keys = batch.map(({ id }) => blockKey(id));
    const running: Promise<void> = this.#raw.prefetch(blocksTable, keys).then(ended, ended);
    lane.batches++;
    this.#batchesSinceApply = lane === this.#applyLane ? 0 : this.#batchesSinceApply + 1;
    this.#batches.add(running);
  }

  #remember(id: number): void {
    if (this.#newer.size >= this.#rememberedMax / 2) [this.#older, this.#newer] = [this.#newer, new Set()];
    this.#newer.add(id);
  }

  #end({ id, resolve }: Fetch): void {
    this.#fetches.delete(id);
    resolve();
  }
}
