/**
 * Lets V8's heap grow only while collections are frequent, so that memory is spent only where it saves time. The `etcd`
 * program runs this; an embedded member does not. docs/internals/startup.md has the reasons.
 */

import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from "node:perf_hooks";
import { setTimeout } from "@etcd-ts/grpc/internal";
import type { Heap } from "./garbage-limit.js";
import { setV8Flags, v8Major } from "./v8-flags.js";

/** Collections are counted over so long, because one long request is no reason to keep more memory for ever. */
const windowMs = 5000;
/** The young generation may grow after so many of its collections in a window. */
const minorCountMax = 50;
/** The old generation gets more room after so many full collections in a window. */
const majorCountMax = 3;
/** It loses that room after a period with fewer than `majorCountMax` full collections. */
const calmMs = 10_000;
/** How far the old generation may grow beyond its live size. The larger is the most that V8 chooses by itself. */
const calmPercent = 50;
const roomyPercent = 300;
/** A collection stops the event loop for a time that grows with the heap. A larger one is left to V8. */
const collectedBytesMax = 32 << 20;
/** With less memory the collections are worth their time. */
const memoryBytesMin = 384 << 20;
/** That of Node 20. No gain from more room has been measured with later versions. */
const v8MajorMax = 11;

export interface GrowthPorts {
  allowYoungGrowth(isAllowed: boolean): void;
  /** Absent if V8 should always decide. */
  readonly giveOldRoom: ((hasRoom: boolean) => void) | undefined;
  setTimer(delayMs: number, callback: () => void): void;
}

export class HeapGrowth {
  readonly #ports: GrowthPorts;
  #windowBeganMs = Number.NEGATIVE_INFINITY;
  #minorCount = 0;
  #majorCount = 0;
  /** The full collections of the current period, while the old generation has room. */
  #roomyMajorCount: number | undefined;

  constructor(ports: GrowthPorts) {
    this.#ports = ports;
  }

  /** A start allocates much that stays, so it begins with room. */
  start(): void {
    this.#giveRoom();
  }

  collected(kind: "minor" | "major", atMs: number): void {
    if (atMs - this.#windowBeganMs >= windowMs) {
      // It is set each time, because V8 resets it when a thread starts.
      this.#ports.allowYoungGrowth(false);
      this.#windowBeganMs = atMs;
      this.#minorCount = 0;
      this.#majorCount = 0;
    }
    if (kind === "minor") {
      if (++this.#minorCount === minorCountMax) this.#ports.allowYoungGrowth(true);
    } else if (this.#roomyMajorCount !== undefined) this.#roomyMajorCount++;
    else if (++this.#majorCount === majorCountMax) this.#giveRoom();
  }

  #giveRoom(): void {
    if (this.#ports.giveOldRoom === undefined) return;
    this.#ports.giveOldRoom(true);
    this.#beginPeriod();
  }

  #beginPeriod(): void {
    this.#roomyMajorCount = 0;
    this.#ports.setTimer(calmMs, () => {
      if ((this.#roomyMajorCount ?? 0) >= majorCountMax) return this.#beginPeriod();
      this.#roomyMajorCount = undefined;
      this.#ports.giveOldRoom?.(false);
    });
  }
}

/** For the rest of the process's life, which it does not prolong. */
export function controlHeapGrowth(heap: Heap, memoryBytes: number): void {
  if (v8Major === undefined) return;
  const mayGiveRoom = v8Major <= v8MajorMax && memoryBytes >= memoryBytesMin;
  const giveOldRoom = (hasRoom: boolean): void => {
    setV8Flags([`--heap-growing-percent=${hasRoom ? roomyPercent : calmPercent}`]);
    // V8 sets its next limit only at a full collection, and malloc would keep the memory of the garbage until then.
    if (!hasRoom && heap.measure().objectBytes <= collectedBytesMax) heap.collect();
  };
  const growth = new HeapGrowth({
    allowYoungGrowth: (isAllowed) => heap.allowYoungGrowth(isAllowed),
    giveOldRoom: mayGiveRoom ? giveOldRoom : undefined,
    setTimer: (delayMs, callback) => void setTimeout(callback, delayMs).unref(),
  });
  growth.start();
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as { readonly detail?: unknown }).detail as NodeGCPerformanceDetail;
      if (kind === constants.NODE_PERFORMANCE_GC_MINOR) growth.collected("minor", entry.startTime);
      else if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) growth.collected("major", entry.startTime);
    }
  }).observe({ type: "gc" });
}
