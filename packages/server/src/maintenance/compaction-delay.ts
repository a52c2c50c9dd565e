/**
 * Lets the compactions of a large database wait while the member is short of CPU time, as when it serves the clients of a
 * member that is down. They would take a good part of that time, and no client waits for them.
 *
 * Meanwhile the data may grow by a limited amount, which falls to nothing over the time that they may wait.
 *
 * It also limits the growth while a compaction waits for watchers.
 */

import type { Clock, Logger } from "../env.js";

export interface DelayPorts {
  readonly clock: Pick<Clock, "now" | "setTimer" | "isShortOfCpu">;
  readonly logger: Logger;
  /** The size of all rows. */
  dataBytes(): number;
  /** Whether the data can grow by so much without coming near a quota or filling the disk. */
  hasRoomFor(bytes: number): boolean;
}

/** The compactions of a smaller database cost too little to matter. */
const dataBytesMin = 1 << 30;
const growthShareMax = 1 / 16;
/** Members cannot compare their hashes during a compaction, so this is well below Kubernetes' interval of five minutes. */
const delayMsMax = 120_000;
/** A long read or a full disk can hold up a compaction, and must not hold up a defragmentation for ever. */
const finishMsMax = 60_000;
/** Half of etcdctl's default timeout, so that a stuck watcher does not make a physical compaction or a defragmentation fail. */
const awaitedMsMax = 2500;

/** The compactions from when one is accepted until none is left. */
interface Compactions {
  readonly beganMs: number;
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

  /** To be called before each batch. */
  shouldWait(): boolean {
    const { clock, logger, hasRoomFor } = this.#ports;
    const nowMs = clock.now();
    const dataBytes = this.#ports.dataBytes();
    const compactions = this.#current();
    if (compactions.awaitedSinceMs !== undefined || dataBytes < dataBytesMin || clock.isShortOfCpu?.() !== true)
      return false;
    const growthMax = compactions.dataBytes * growthShareMax * (1 - (nowMs - compactions.beganMs) / delayMsMax);
    if (growthMax <= 0 || dataBytes - compactions.dataBytes >= growthMax || !hasRoomFor(2 * growthMax)) return false;
    if (!compactions.hasWaited) logger.log("info", "the compaction waits while the member is short of CPU time");
    compactions.hasWaited = true;
    return true;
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

  /** A client waits for the end of the compactions under way, so they wait no more for CPU time, and only briefly for watchers. */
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
    const { clock, dataBytes } = this.#ports;
    this.#compactions ??= {
      beganMs: clock.now(),
      dataBytes: dataBytes(),
      hasWaited: false,
      awaitedSinceMs: undefined,
      whenEnded: [],
    };
    return this.#compactions;
  }
}
