/**
 * Keeps event-loop iterations short when clients send faster than the process reads. A write takes about six iterations of three
 * members, so long ones would starve the calls that have begun for the sake of new ones. Once reading has used its share of an
 * iteration, all connections therefore wait for their turn. Those that have lately sent least go first.
 */

import { performance } from "node:perf_hooks";
import type { TimeBudget } from "../core/time-budget.js";
import { loopBudget } from "./loop-budget.js";
import { setImmediate } from "./real-timers.js";

/** The measurement starts after so many bytes, because a callback for each small chunk would slow a calm event loop. */
const unmeasuredBytesMax = 1024;

/** A connection with so few recent frames has no backlog of its own. */
export const lightFramesMax = 64;

export interface WaitingReader {
  /** About how many frames it has read lately. */
  recentFrames(nowMs: number): number;
  /** Handles a part of the input that the connection has left unread. Returns true if more is left. */
  takeTurn(): boolean;
}

export interface ReadingPorts {
  now(): number;
  /** Runs `callback` at the end of this iteration, or of the next one if called from there. */
  defer(callback: () => void): void;
  readonly budget: Pick<TimeBudget, "isAccepting" | "maxMs" | "measure">;
}

export class ReadingLimit {
  readonly #ports: ReadingPorts;
  /** When this iteration began to read. */
  #sinceMs: number | undefined;
  #unmeasuredBytes = 0;
  readonly #waiting: WaitingReader[] = [];

  constructor(ports: ReadingPorts) {
    this.#ports = ports;
  }

  /** With false, the connection must leave the chunk unread, and call `wait`. */
  admits(chunkBytes: number, nowMs: number): boolean {
    if (this.#waiting.length > 0) return false;
    if (this.#sinceMs !== undefined) return nowMs - this.#sinceMs < this.#shareMs;
    this.#unmeasuredBytes += chunkBytes;
    if (this.#unmeasuredBytes > unmeasuredBytesMax) {
      this.#unmeasuredBytes = 0;
      this.#sinceMs = nowMs;
      this.#ports.defer(this.#onIterationEnd);
    }
    return true;
  }

  wait(reader: WaitingReader): void {
    // Raft's work and the responses of this iteration go first.
    if (this.#waiting.push(reader) === 1) this.#ports.defer(() => this.#ports.defer(this.#giveTurns));
  }

  get #shareMs(): number {
    return this.#ports.budget.maxMs("reading");
  }

  readonly #onIterationEnd = (): void => {
    this.#sinceMs = undefined;
  };

  readonly #giveTurns = (): void => {
    if (this.#ports.budget.isAccepting) return this.#ports.defer(this.#giveTurns);
    this.#ports.budget.measure();
    const nowMs = this.#ports.now();
    const waiting = this.#waiting.splice(0).map((reader) => ({ reader, frames: reader.recentFrames(nowMs) }));
    const light = waiting.filter(({ frames }) => frames <= lightFramesMax).map(({ reader }) => reader);
    const busy = waiting
      .filter(({ frames }) => frames > lightFramesMax)
      .sort((a, b) => a.frames - b.frames)
      .map(({ reader }) => reader);
    // Each group has a share, because a stream of new connections would otherwise starve the busy ones.
    try {
      this.#takeTurns(light);
    } finally {
      this.#takeTurns(busy);
    }
  };

  #takeTurns(readers: WaitingReader[]): void {
    const beganMs = this.#ports.now();
    let next = 0;
    try {
      do {
        const reader = readers[next++];
        if (reader?.takeTurn() === true) readers.push(reader);
      } while (next < readers.length && this.#ports.now() - beganMs < this.#shareMs);
    } finally {
      for (const reader of readers.slice(next)) this.wait(reader);
    }
  }
}

/** Shared by all sockets of this process, as its event loop is. */
export const readingLimit: ReadingLimit = new ReadingLimit({
  now: () => performance.now(),
  defer: (callback) => void setImmediate(callback),
  budget: loopBudget,
});
