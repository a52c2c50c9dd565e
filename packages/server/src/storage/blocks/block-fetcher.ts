/**
 * Has other threads read blocks from the disk, so that the event loop finds them in the page cache. Node cannot ask the
 * kernel which pages it holds, so a block counts as being in memory while it is among those fetched or written last.
 */

import { blockKey, blocksTable } from "./root.js";

/** What a raw database offers whose reads may wait for a disk. */
export interface Prefetcher {
  /** False while the whole file is in memory. */
  isCold(): boolean;
  /** Reads the values on another thread, and drops them. */
  prefetch(table: number, keys: readonly Uint8Array[]): Promise<void>;
  /** How many calls of `prefetch` may be under way. */
  readonly threads: number;
}

/** A thread gets one batch in each event-loop iteration at most, but the first block of a batch waits for its last. */
const batchBlocksMax = 32;

interface Fetch {
  readonly id: number;
  readonly done: Promise<void>;
  readonly resolve: () => void;
}

export class BlockFetcher {
  readonly #raw: Prefetcher;
  readonly #rememberedMax: number;
  /** The ids that were fetched last, in two generations. */
  #newer = new Set<number>();
  #older = new Set<number>();
  /** Blocks from this id on were written recently. */
  #writtenFromId: number;
  /** Waiting or under way. */
  readonly #fetches = new Map<number, Fetch>();
  readonly #urgent = new Set<Fetch>();
  readonly #waiting = new Set<Fetch>();
  readonly #batches = new Set<Promise<void>>();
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

  isInMemory(id: number): boolean {
    return id >= this.#writtenFromId || this.#newer.has(id) || this.#older.has(id) || this.#isClosed;
  }

  /** Never rejects: the read that follows reports what is wrong. */
  fetch(id: number, isUrgent: boolean): Promise<void> {
    let fetch = this.#fetches.get(id);
    if (fetch === undefined) {
      let resolve = (): void => {};
      const done = new Promise<void>((settle) => {
        resolve = settle;
      });
      fetch = { id, done, resolve };
      this.#fetches.set(id, fetch);
      this.#waiting.add(fetch);
    }
    if (isUrgent && this.#waiting.delete(fetch)) this.#urgent.add(fetch);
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
    this.#end([...this.#urgent, ...this.#waiting]);
    this.#urgent.clear();
    this.#waiting.clear();
    await Promise.all(this.#batches);
  }

  #beginBatches(): void {
    this.#isDue = false;
    for (let idle = this.#raw.threads - this.#batches.size; idle > 0; idle--) {
      const queue = this.#urgent.size > 0 ? this.#urgent : this.#waiting;
      if (queue.size === 0) return;
      const batch = takeFirst(queue, Math.min(batchBlocksMax, Math.ceil(queue.size / this.#raw.threads)));
      const ended = (): void => {
        this.#batches.delete(running);
        this.#end(batch);
        this.#beginBatches();
      };
      const keys = batch.map(({ id }) => blockKey(id));
      const running: Promise<void> = this.#raw.prefetch(blocksTable, keys).then(ended, ended);
      this.#batches.add(running);
    }
  }

  #end(batch: readonly Fetch[]): void {
    for (const { id, resolve } of batch) {
      if (this.#newer.size >= this.#rememberedMax / 2) [this.#older, this.#newer] = [this.#newer, new Set()];
      this.#newer.add(id);
      this.#fetches.delete(id);
      resolve();
    }
  }
}

function takeFirst(queue: Set<Fetch>, count: number): Fetch[] {
  const taken: Fetch[] = [];
  for (const fetch of queue) {
    queue.delete(fetch);
    if (taken.push(fetch) === count) break;
  }
  return taken;
}
