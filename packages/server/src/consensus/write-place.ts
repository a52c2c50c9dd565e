/**
 * Where a log write is done: in the loop, or on another thread.
 *
 * In the loop a write saves the way to another thread and back; but while it lasts, nothing is read from clients or
 * other members.
 *
 * An only voter writes there while the disk is fast, or the way takes longer than the disk does, as it may on a busy
 * machine; and the few entries of clients who wait for each other anyway. Unless so many reads are served beside the
 * writes that together they would wait for longer than the way takes.
 *
 * In a cluster entries go round while the disk works, so that only a member with little to do writes in the loop: a
 * put then takes a third less processor time, and on a busy machine fewer turns of waiting for a core. The disk must
 * not be slow, nor have hung lately: the others can do without a member whose loop is held up, and elect another leader
 * if need be, but its own clients hear nothing meanwhile.
 *
 * What the disk alone takes is seen in the loop only: now and then an only voter does a write there that otherwise would
 * not be.
 */

/** What a turn has to write, and what else it does. */
export interface TurnLoad {
  readonly entries: number;
  /** Reads that are served in the turn; what else the loop does for clients counts as so many reads. */
  readonly reads: number;
  /** Other members wait for this one. */
  readonly hasPeers: boolean;
  /** A follower without clients. */
  readonly isQuiet?: boolean;
}

const fewEntries = 4;
/** A quiet follower may be sent the writes of some milliseconds together (pacing.ts), and still has little to do. */
const fewEntriesIfQuiet = 32;
/** A disk that takes longer for a write is slow. */
const fastWriteMs = 0.8;
/** The way to the thread and back on an idle machine. */
const handOverMsMin = 0.1;
/** What the newest value counts in a running average. */
const averageWeight = 0.05;
/** Writes on the thread from one in the loop to the next. */
const probeInterval = 64;
/** A write that takes longer is one of a disk that hangs. Waiting for a core seldom takes as long. */
const hungMs = 500;
/** Writes after that which a member of a cluster does on the thread. */
const waryWrites = 1000;
/** What a member of a cluster may be held up for by a write, on average. */
const heldUpMsMax = 20;

export class WritePlace {
  // Running averages, of turns that write entries.
  #entries = 0;
  #reads = 0;
  /** What a write takes in the loop. */
  #writeMs = 0;
  /** What it takes longer on the thread; forgotten while that is not used. */
  #handOverMs = handOverMsMin;
  #sinceLoop = 0;
  /** Writes that are still to be done on the thread, because the disk hung. */
  #wary = 0;

  /** To be asked once for each turn's writes. */
  isLoop({ entries, reads, hasPeers, isQuiet = false }: TurnLoad): boolean {
    if (hasPeers && this.#wary > 0) {
      this.#wary--;
      return false;
    }
    // A commit index alone is not written to the disk.
    if (entries === 0) return true;
    this.#entries += (entries - this.#entries) * averageWeight;
    this.#reads += (reads - this.#reads) * averageWeight;
    if (hasPeers) return this.#isLoopFreeFor(entries, isQuiet ? fewEntriesIfQuiet : fewEntries);
    if (this.#isLoopBetter(entries) || ++this.#sinceLoop >= probeInterval) {
      this.#sinceLoop = 0;
      return true;
    }
    return false;
  }

  #isLoopFreeFor(entries: number, few: number): boolean {
    if (entries > few || this.#entries > few || this.#writeMs > heldUpMsMax) return false;
    return !this.#isHoldingReads;
  }

  /** A read that comes during the write waits for half of it. */
  get #isHoldingReads(): boolean {
    return (this.#reads * this.#writeMs) / 2 > this.#entries * this.#handOverMs;
  }

  #isLoopBetter(entries: number): boolean {
    if (this.#isHoldingReads) return false;
    return entries <= fewEntries || this.#writeMs < Math.max(fastWriteMs, this.#handOverMs);
  }

  /** What a synced write in the loop took. */
  tookInLoop(ms: number): void {
    this.#lookForHang(ms);
    this.#writeMs += (ms - this.#writeMs) * averageWeight;
    this.#handOverMs += (handOverMsMin - this.#handOverMs) * averageWeight;
  }

  /** What a synced write on the thread took until the loop knew of it. */
  tookOnThread(ms: number): void {
    this.#lookForHang(ms);
    // In the loop it would have taken no longer.
    if (ms < this.#writeMs) this.#writeMs += (ms - this.#writeMs) * averageWeight;
    const handOverMs = Math.max(ms - this.#writeMs, handOverMsMin);
    this.#handOverMs += (handOverMs - this.#handOverMs) * averageWeight;
  }

  #lookForHang(ms: number): void {
    if (ms > hungMs) this.#wary = waryWrites;
  }
}
