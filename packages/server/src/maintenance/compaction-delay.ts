/** Limits how long a compaction waits for watchers that need its rows, and how much the data grow meanwhile. */

import type { Clock } from "../env.js";

export interface DelayPorts {
  readonly clock: Pick<Clock, "now" | "setTimer">;
  /** The size of all rows. */
  dataBytes(): number;
  /** Whether the data can grow by so much without coming near a quota or filling the disk. */
  hasRoomFor(bytes: number): boolean;
}

/** A long read or a full disk can hold up a compaction, and must not hold up a defragmentation for ever. */
const finishMsMax = 60_000;
/** Half of etcdctl's default timeout, so that a stuck watcher does not make a physical compaction or a defragmentation fail. */
const awaitedMsMax = 2500;

/** The compactions from when one is accepted until none is left. */
interface Compactions {
  readonly dataBytes: number;
  hasWaited: boolean;
  /** Since when a client has waited for their end. */
  awaitedSinceMs: number | undefined;
  readonly whenEnded: (() => void)[];
}

export class CompactionDelay {
  readonly #ports: DelayPorts;
  #compactions: Compactions | undefined;

  constructor(ports: DelayPorts) {
    this.#ports = ports;
  }

  /** To be called while watchers need the rows. The writers may use half of the room that was left, and no more. */
  mayWaitForWatchers(): boolean {
    const compactions = this.#current();
    const nowMs = this.#ports.clock.now();
    if (nowMs - (compactions.awaitedSinceMs ?? nowMs) >= awaitedMsMax) return false;
    const growthBytes = this.#ports.dataBytes() - compactions.dataBytes;
    if (growthBytes > 0 && !this.#ports.hasRoomFor(growthBytes)) return false;
    compactions.hasWaited = true;
    return true;
  }

  /** A client waits for the end of the compactions under way, so they wait only briefly. */
  awaited(): void {
    this.#current().awaitedSinceMs ??= this.#ports.clock.now();
  }

  /** The same for a defragmentation. If they have waited, the result resolves when they have ended, or after a minute. */
  finish(): Promise<void> | undefined {
    const compactions = this.#compactions;
    if (compactions === undefined) return undefined;
    this.awaited();
    if (!compactions.hasWaited) return undefined;
    return new Promise((resolve) => {
      const timer = this.#ports.clock.setTimer(finishMsMax, resolve);
      compactions.whenEnded.push(() => timer.cancel(), resolve);
    });
  }

  compactionsEnded(): void {
    for (const callback of this.#compactions?.whenEnded ?? []) callback();
    this.#compactions = undefined;
  }

  #current(): Compactions {
    this.#compactions ??= {
      dataBytes: this.#ports.dataBytes(),
      hasWaited: false,
      awaitedSinceMs: undefined,
      whenEnded: [],
    };
    return this.#compactions;
  }
}
