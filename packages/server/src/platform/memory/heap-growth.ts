/**
 * Lets V8's heap grow only while collections are frequent, so that memory is spent only where it saves time. The `etcd`
 * program runs this; an embedded member does not. docs/internals/startup.md has the reasons.
 */

import { availableParallelism } from "node:os";
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics } from "node:v8";
import { setTimeout } from "@etcd-ts/grpc";
import { cpuShortage } from "../process/cpu-shortage.js";
import type { Heap } from "./garbage-limit.js";
import { setV8Flags, v8Major } from "./v8-flags.js";

/** Collections are counted over so long, because one long request is no reason to keep more memory for ever. */
const windowMs = 5000;
/** The young generation may grow after so many of its collections in a window. */
const minorCountMax = 50;
/**
 * While it is smaller than this, fewer are enough. The buffers of requests in flight would outlive two of its collections,
 * and then wait for a full one.
 */
const smallYoung = { bytes: 6 << 20, minorCountMax: 8 };
/** The old generation gets more room after so many full collections, and loses it after a period with fewer. */
const majorCountMax = 3;

interface Room {
  /** How far the old generation may grow beyond its live size. */
  readonly percent: number;
  /** It is given if `majorCountMax` full collections come within this time. */
  readonly withinMs: number;
  readonly periodMs: number;
}

/** For a start and for a heavy load. It is the most that V8 chooses by itself. */
const largeRoom: Room = { percent: 300, withinMs: 4000, periodMs: 10_000 };
/** For a steady load of large values. V8 counts buffers against the limit of the old generation. */
const mediumRoom: Room = { percent: 150, withinMs: 15_000, periodMs: 60_000 };
/** Node 20 would keep more garbage than a calm member needs. With 0, later versions decide by themselves. */
const calmPercent = v8Major !== undefined && v8Major <= 11 ? 50 : 0;
/** A collection stops the event loop for a time that grows with the heap. A larger one is left to V8. */
const collectedBytesMax = 32 << 20;
/** With less memory the collections are worth their time. */
const memoryBytesMin = 384 << 20;
/** With so few cores, a collection that is spread over threads mostly waits for one of them to get a core. */
const serialCoresMax = 2;

export interface GrowthPorts {
  youngBytes(): number;
  isShortOfCpu(): boolean;
  allowYoungGrowth(isAllowed: boolean): void;
  /** Takes the room away if `percent` is undefined. Absent if V8 should always decide. */
  readonly giveOldRoom: ((percent: number | undefined) => void) | undefined;
  setTimer(delayMs: number, callback: () => void): void;
}

export class HeapGrowth {
  readonly #ports: GrowthPorts;
  #windowBeganMs = Number.NEGATIVE_INFINITY;
  #minorCount = 0;
  /** The times of the latest full collections, oldest first. */
  readonly #majorsMs: number[] = new Array(majorCountMax - 1).fill(Number.NEGATIVE_INFINITY);
  /** Defined while the old generation has room. */
  #period: { readonly room: Room; majorCount: number } | undefined;

  constructor(ports: GrowthPorts) {
    this.#ports = ports;
  }

  /** A start allocates much that stays, so it begins with room. */
  start(): void {
    this.#giveRoom(largeRoom);
  }

  collected(kind: "minor" | "major", atMs: number): void {
    if (atMs - this.#windowBeganMs >= windowMs) {
      // It is set each time, because V8 resets it when a thread starts.
      this.#ports.allowYoungGrowth(false);
      this.#windowBeganMs = atMs;
      this.#minorCount = 0;
    }
    if (kind === "major") this.#countMajor(atMs);
    else this.#countMinor();
  }

  #countMinor(): void {
    const count = ++this.#minorCount;
    if (count === minorCountMax) this.#ports.allowYoungGrowth(true);
    else if (count < minorCountMax && count % smallYoung.minorCountMax === 0)
      this.#ports.allowYoungGrowth(this.#ports.youngBytes() < smallYoung.bytes);
  }

  #countMajor(atMs: number): void {
    this.#majorsMs.push(atMs);
    const spanMs = atMs - (this.#majorsMs.shift() as number);
    const room = [largeRoom, mediumRoom].find(({ withinMs }) => spanMs < withinMs);
    if (room !== undefined && room.percent > (this.#period?.room.percent ?? 0)) this.#giveRoom(room);
    else if (this.#period !== undefined) this.#period.majorCount++;
  }

  #giveRoom(room: Room): void {
    const { giveOldRoom, setTimer } = this.#ports;
    if (giveOldRoom === undefined) return;
    if (room !== this.#period?.room) giveOldRoom(room.percent);
    // The next call then judges no time from before this period.
    this.#ports.isShortOfCpu();
    const period = { room, majorCount: 0 };
    this.#period = period;
    setTimer(room.periodMs, () => {
      if (period !== this.#period) return;
      // The collection that ends the room would stop a member that is short of CPU time for 100 ms or more.
      if (this.#ports.isShortOfCpu() || period.majorCount >= majorCountMax) return this.#giveRoom(room);
      this.#period = undefined;
      giveOldRoom(undefined);
    });
  }
}

/** For the rest of the process's life, which it does not prolong. */
export function controlHeapGrowth(heap: Heap, memoryBytes: number): void {
  if (v8Major === undefined) return;
  const giveOldRoom = (percent: number | undefined): void => {
    setV8Flags([`--heap-growing-percent=${percent ?? calmPercent}`]);
    // V8 sets its next limit only at a full collection, and malloc would keep the memory of the garbage until then.
    if (percent === undefined && heap.measure().objectBytes <= collectedBytesMax) heap.collect();
  };
  if (availableParallelism() <= serialCoresMax) setV8Flags(["--no-parallel-scavenge"]);
  const growth = new HeapGrowth({
    youngBytes: () => getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space")?.space_size ?? 0,
    isShortOfCpu: () => cpuShortage.isShort(),
    allowYoungGrowth: (isAllowed) => heap.allowYoungGrowth(isAllowed),
    giveOldRoom: memoryBytes >= memoryBytesMin ? giveOldRoom : undefined,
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
