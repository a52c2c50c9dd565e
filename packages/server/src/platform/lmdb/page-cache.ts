/**
 * Knows whether a mapped file is wholly in the page cache, and reads it in if it fits. One sequential pass costs far less
 * than the random reads that it saves. Node cannot ask the kernel which pages it holds, so the file counts as cached from
 * the end of a pass until the event loop has major page faults, and again once fetches have long found all they need.
 */

import fs from "node:fs";
import { open } from "node:fs/promises";
import { freemem } from "node:os";
import { setTimeout } from "@etcd-ts/grpc";
import { backgroundPauseMs } from "../../scheduler/background-pause.js";
import { memoryBytes } from "../memory/host.js";
import { cpuShortage } from "../process/cpu-shortage.js";

/** Read-ahead brings a file of this size in with a few reads. */
const smallFileBytes = 8 << 20;
/** Each read waits for an iteration of the event loop, so it is large. It fills one small buffer over and over. */
const readBytes = 8 << 20;
const bufferBytes = 256 << 10;
/** While others use the disk and for so long after that, each read is followed by a pause. */
const yieldsForMs = 1000;
/**
 * A pass with more than this left is interrupted while the member is short of CPU time. It would take seconds of that time,
 * and save none before its end.
 */
const uninterruptedBytesMax = 256 << 20;
/** Of the memory that is available. The rest is for the WAL and for growth. */
const memoryShare = 0.75;
/**
 * While rows are read, the page faults are counted at this interval, and so many in two intervals end the cached state. One
 * interval would not do, because a single fault on a slow disk outlasts it.
 */
const countIntervalMs = 5;
const faultsMax = 2;
/** Faults over a longer time say nothing about the reads of this file. */
const countAgeMsMax = 100;
/** Between two passes. */
const pauseMsMin = 5000;
/** After so many blocks were fetched without a read from the disk, the next is expected in memory, and then the whole file. */
const hitsMin = { block: 256, file: 2048 };

/** A pass is impossible if the file does not fit or cannot be read. */
type PassEnd = "complete" | "interrupted" | "impossible";

export class PageCache {
  readonly #path: string;
  readonly #fileBytes: () => number;
  readonly #limitBytes: number | undefined;
  #isCold: boolean;
  #pass: Promise<void> | undefined;
  /** Where an interrupted pass continues. */
  #passOffset = 0;
  /** What the reads of the current or last pass took. */
  #readMs = 0;
  #nextPassMs = 0;
  #processFaults = 0;
  #faults = 0;
  /** Those of the last interval. */
  #recentFaults = 0;
  #countedAtMs = Number.NEGATIVE_INFINITY;
  #hasFit = false;
  #users = 0;
  #usedAtMs = Number.NEGATIVE_INFINITY;
  #diskReads = process.resourceUsage().fsRead;
  /** How many blocks were fetched since the process last read from a disk. */
  #hits = hitsMin.block;
  #isClosed = false;

  /** `fileBytes` must be cheap. `limitBytes`: see `DatabaseOptions.memoryLimitBytes`. */
  constructor(path: string, fileBytes: () => number, limitBytes?: number) {
    this.#limitBytes = limitBytes;
    this.#path = path;
    this.#fileBytes = fileBytes;
    this.#isCold = fileBytes() > smallFileBytes;
  }

  get isCold(): boolean {
    return this.#isCold;
  }

  /** Whether fetches have lately had to wait for the disk. */
  get isMissing(): boolean {
    return this.#hits < hitsMin.block;
  }

  /** To be called before each fetch. */
  countFetch(blocks: number): void {
    const { fsRead } = process.resourceUsage();
    this.#hits = fsRead === this.#diskReads ? this.#hits + blocks : 0;
    this.#diskReads = fsRead;
    if (this.#isCold && this.#hasFit && this.#pass === undefined && this.#hits >= hitsMin.file) this.#setWarm();
  }

  /** A pass gives way to this fetch or commit. */
  yieldTo<Result>(work: Promise<Result>): Promise<Result> {
    this.#users++;
    return work.finally(() => {
      this.#users--;
      this.#usedAtMs = performance.now();
    });
  }

  /** To be called before each read through the map, and once to begin. */
  check(): void {
    if (this.#pass !== undefined || this.#fileBytes() <= smallFileBytes) return;
    const nowMs = performance.now();
    if (!this.#isCold) this.#countFaults(nowMs);
    else if (nowMs >= this.#nextPassMs && !this.#isClosed) this.#pass = this.#warm();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#pass;
  }

  #countFaults(nowMs: number): void {
    const ageMs = nowMs - this.#countedAtMs;
    if (ageMs < countIntervalMs) return;
    // The count of the process is cheaper to get, but includes commits, scrubbing and fetches.
    const processFaults = process.resourceUsage().majorPageFault;
    const faults = processFaults === this.#processFaults ? this.#faults : (threadFaults() ?? processFaults);
    this.#processFaults = processFaults;
    const recentFaults = ageMs <= countAgeMsMax ? faults - this.#faults : 0;
    this.#isCold = recentFaults > 0 && recentFaults + this.#recentFaults >= faultsMax;
    this.#recentFaults = recentFaults;
    this.#faults = faults;
    this.#countedAtMs = nowMs;
  }

  async #warm(): Promise<void> {
    if (this.#passOffset === 0) this.#readMs = 0;
    // If the file cannot be read, the read of a row reports that.
    const end = await this.#readRest().catch((): PassEnd => "impossible");
    this.#hasFit = end !== "impossible";
    if (end === "complete") this.#setWarm();
    if (end === "impossible") this.#passOffset = 0;
    const pauseMs = end === "interrupted" ? 0 : backgroundPauseMs("pass", this.#readMs);
    this.#nextPassMs = performance.now() + Math.max(pauseMsMin, pauseMs);
    this.#pass = undefined;
  }

  #setWarm(): void {
    this.#isCold = false;
    this.#passOffset = 0;
    this.#hits = hitsMin.block;
    this.#countedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** What is appended meanwhile has just been written. */
  async #readRest(): Promise<PassEnd> {
    const fileBytes = this.#fileBytes();
    const { heapTotal, external } = process.memoryUsage();
    const leftBytes = (this.#limitBytes ?? memoryBytes()) - heapTotal - external;
    // `freemem` counts the page cache as free.
    if (fileBytes > memoryShare * Math.min(freemem(), leftBytes)) return "impossible";
    const file = await open(this.#path, "r");
    try {
      const buffers = new Array<Uint8Array>(readBytes / bufferBytes).fill(new Uint8Array(bufferBytes));
      while (this.#passOffset < fileBytes && !this.#isClosed) {
        const beganMs = performance.now();
        await file.readv(buffers, this.#passOffset);
        this.#passOffset += readBytes;
        const tookMs = performance.now() - beganMs;
        this.#readMs += tookMs;
        if (fileBytes - this.#passOffset > uninterruptedBytesMax && cpuShortage.isShort()) return "interrupted";
        if (this.#users === 0 && beganMs - this.#usedAtMs >= yieldsForMs) continue;
        await new Promise((resolve) => setTimeout(resolve, backgroundPauseMs("step", tookMs)));
      }
      return "complete";
    } finally {
      await file.close();
    }
  }
}

/** The major page faults of the calling thread; undefined without Linux's `/proc`. Source: proc_pid_stat(5), field 12. */
function threadFaults(): number | undefined {
  try {
    const stat = fs.readFileSync("/proc/thread-self/stat", "latin1");
    return Number(stat.slice(stat.lastIndexOf(")")).split(" ")[10]);
  } catch {
    return undefined;
  }
}
