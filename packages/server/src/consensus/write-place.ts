/**
 * Decides whether the only member of a cluster syncs a WAL write on the event loop or on another thread. A member with
 * peers always uses the thread, so that a hung disk cannot stop its ticks and heartbeats.
 *  A write on the loop saves the hand-over to the thread and back, but nothing is read from clients while it lasts. The
 *  loop is used while the disk is fast, or faster than the hand-over, as it may be on a busy machine, and for the few
 *  entries of clients that wait for each other anyway. It is not used when concurrent reads would together wait longer
 *  than the hand-over takes, nor for large entries, for which the hand-over is a small part of the cost.
 *  The disk's own latency is visible only on the loop, so an occasional write is done there to measure it.
 */

import type { Membership } from "@etcd-ts/store";

/**
 * Whether a member is known to have no peers, and so may sync on the event loop. One that has joined and not yet applied
 * its own addition finds no member, or only another one, in its table.
 */
export function isAlone(membership: Pick<Membership, "members">, memberId: bigint): boolean {
  const members = membership.members();
  return members.length === 1 && members[0]?.id === memberId;
}

/** What one event-loop iteration has to write, and what else it does. */
export interface IterationLoad {
  readonly entries: number;
  readonly bytes: number;
  /** Reads that are served in the iteration. Other work for clients is counted as reads too. */
  readonly reads: number;
}

const fewEntries = 4;
const largeEntryBytes = 4096;
/** A disk that takes longer for a write is slow. */
const fastWriteMs = 0.8;
/** The round trip to the thread on an idle machine. */
const handOverMsMin = 0.1;
/** The weight of the newest value in a running average. */
const averageWeight = 0.05;
/** One write in this many is done on the event loop, to measure the disk. */
const probeInterval = 64;

export class WritePlace {
  // Running averages over the iterations that write entries.
  #entries = 0;
  #reads = 0;
  /** The average duration of a write on the event loop. */
  #writeMs = 0;
  /** How much longer a write takes on the thread. The estimate decays while the thread is not used. */
  #handOverMs = handOverMsMin;
  #sinceLoop = 0;

  /** To be called once for the writes of each iteration. */
  isLoop({ entries, bytes, reads }: IterationLoad): boolean {
    // A commit index alone is not written to the disk.
    if (entries === 0) return true;
    if (bytes >= entries * largeEntryBytes) return false;
    this.#entries += (entries - this.#entries) * averageWeight;
    this.#reads += (reads - this.#reads) * averageWeight;
    if (this.#isLoopBetter(entries) || ++this.#sinceLoop >= probeInterval) {
      this.#sinceLoop = 0;
      return true;
    }
    return false;
  }

  /**
   * Whether writes on the event loop cost reads more than they save. A read that arrives during one waits half of it on
   * average.
   */
  get #isHoldingReads(): boolean {
    return (this.#reads * this.#writeMs) / 2 > this.#entries * this.#handOverMs;
  }

  #isLoopBetter(entries: number): boolean {
    if (this.#isHoldingReads) return false;
    return entries <= fewEntries || this.#writeMs < Math.max(fastWriteMs, this.#handOverMs);
  }

  /** Records the duration of a synced write on the event loop. */
  tookInLoop(ms: number): void {
    this.#writeMs += (ms - this.#writeMs) * averageWeight;
    this.#handOverMs += (handOverMsMin - this.#handOverMs) * averageWeight;
  }

  /** Records the duration of a synced write on the thread, up to the moment when the event loop saw it complete. */
  tookOnThread(ms: number): void {
    // The same write would have taken no longer on the event loop.
    if (ms < this.#writeMs) this.#writeMs += (ms - this.#writeMs) * averageWeight;
    const handOverMs = Math.max(ms - this.#writeMs, handOverMsMin);
    this.#handOverMs += (handOverMs - this.#handOverMs) * averageWeight;
  }
}
