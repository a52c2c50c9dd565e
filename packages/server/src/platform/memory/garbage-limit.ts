/**
 * Collects garbage early when the `etcd` program is near its memory limit. V8 does not know that limit, and frees the
 * buffers of earlier responses only after another 64 MiB have been allocated, or more on a busy machine.
 */

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { nodeChunkPool, setTimeout } from "@etcd-ts/grpc";
import { setV8Flags } from "./v8-flags.js";

const mebibyte = 1 << 20;
/**
 * Collections begin this far below the limit. V8 does not count other threads and native libraries, nor the gaps that
 * small garbage leaves in malloc's heap, which the large buffers of a later response cannot use.
 */
const reservedBytes = 160 * mebibyte;
/** What V8's young generation grows to under load on a large machine. */
const youngBytesMax = 48 * mebibyte;
/** Growth between two collections. Without it, memory that is in use would be collected again and again. */
const growthBytesMin = 8 * mebibyte;
/** A collection stops the event loop for a time that grows with the heap. A larger one is left to V8. */
const heapBytesMax = 64 * mebibyte;
/** About the fastest that a member allocates. The further it is from its limit, the less often it checks. */
const bytesPerMs = mebibyte;
/** How much of large requests may arrive between two checks. */
const uncheckedBytesMax = 2 * mebibyte;
/** The objects that collections may visit between two timers, because their pauses add up and delay heartbeats. */
const visitedBytesMax = 2 * heapBytesMax;
const waitMsMin = 10;
const waitMsMax = 60_000;

export interface Heap {
  /** `totalBytes` includes buffers and garbage; `objectBytes` is what a collection has to visit at most. */
  measure(): { readonly totalBytes: number; readonly objectBytes: number };
  collect(): void;
  /** Keeps the young generation at its present size from now on. */
  stopYoungGrowth(): void;
  /** Has no effect after `stopYoungGrowth`. */
  allowYoungGrowth(isAllowed: boolean): void;
}

export class GarbageLimit {
  readonly #heap: Heap;
  readonly #ceilingBytes: number;
  /** The least that was measured since the last collection. */
  #lowestBytes = Number.POSITIVE_INFINITY;
  #uncheckedBytes = 0;
  #visitedBytes = 0;

  constructor(heap: Heap, memoryBytes: number) {
    this.#heap = heap;
    this.#ceilingBytes = memoryBytes - reservedBytes;
  }

  /** Many connections can deliver tens of megabytes in one turn of the event loop, during which no timer runs. */
  countReceived(bytes: number): void {
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes >= uncheckedBytesMax) this.#collectIfDue();
  }

  /** The timer calls this. It collects if that is due, and returns the milliseconds until the next check. */
  check(): number {
    this.#visitedBytes = 0;
    const totalBytes = this.#collectIfDue();
    return Math.min(Math.max((this.#dueBytes - totalBytes) / bytesPerMs, waitMsMin), waitMsMax);
  }

  /** Returns the size of the heap and its buffers afterwards. */
  #collectIfDue(): number {
    this.#uncheckedBytes = 0;
    const { totalBytes, objectBytes } = this.#heap.measure();
    this.#lowestBytes = Math.min(this.#lowestBytes, totalBytes);
    if (totalBytes + youngBytesMax >= this.#ceilingBytes) this.#heap.stopYoungGrowth();
    if (totalBytes < this.#dueBytes) return totalBytes;
    if (objectBytes <= heapBytesMax) {
      this.#visitedBytes += objectBytes;
      if (this.#visitedBytes > visitedBytesMax) return totalBytes;
      this.#heap.collect();
    }
    this.#lowestBytes = this.#heap.measure().totalBytes;
    return this.#lowestBytes;
  }

  get #dueBytes(): number {
    return Math.max(this.#ceilingBytes, this.#lowestBytes + growthBytesMin);
  }
}

let processLimit: GarbageLimit | undefined;

/** Does nothing in a program that embeds a member, because its heap is that program's to manage. */
export function countReceivedBytes(bytes: number): void {
  processLimit?.countReceived(bytes);
}

/** The limit holds for the rest of the process's life, which it does not prolong. */
export function limitGarbage(heap: Heap, memoryBytes: number): void {
  if (process.versions["bun"] !== undefined) return;
  const limit = new GarbageLimit(heap, memoryBytes);
  processLimit = limit;
  const check = (): void => void setTimeout(check, Math.ceil(limit.check())).unref();
  check();
}

type Collector = (options?: { readonly type: "minor" }) => void;

export function v8Heap(): Heap {
  let collector: Collector | undefined;
  let isYoungFixed = false;
  return {
    measure() {
      const heap = getHeapStatistics();
      return { totalBytes: heap.total_heap_size + heap.external_memory, objectBytes: heap.used_heap_size };
    },
    collect() {
      // After a burst of responses it holds tens of megabytes that large responses cannot use.
      nodeChunkPool.clear();
      collector ??= exposeCollector();
      collector();
      // Another thread frees the buffers, and a second collection waits for it.
      collector({ type: "minor" });
    },
    stopYoungGrowth() {
      isYoungFixed = true;
      this.allowYoungGrowth(false);
    },
    allowYoungGrowth(isAllowed) {
      setV8Flags([`--semi-space-growth-factor=${isAllowed && !isYoungFixed ? 2 : 1}`]);
    },
  };
}

/** The flag is reset, because V8 rejects a code cache that was made under other flags. */
function exposeCollector(): Collector {
  setFlagsFromString("--expose-gc");
  const collector: Collector = runInNewContext("gc");
  setFlagsFromString("--no-expose-gc");
  return collector;
}
