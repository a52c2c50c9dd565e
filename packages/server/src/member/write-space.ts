/**
 * Keeps a burst of writes from filling the disks. The quota counts only what the database has committed, and every entry
 * ahead of the NOSPACE alarm in the log is stored. So further writes wait in the write queue while those in flight could
 * exceed the quota, or take too much of the WAL. Nothing is refused here, and the wait ends when those are stored.
 *
 * The leader also counts and delays the proposals that other members forward, which may be Go members. To them that is a
 * slow link. A follower keeps to an equal share, because a Go leader delays nothing.
 *
 * Followers with faster disks commit entries without the leader, which would fall ever further behind. So forwarded
 * proposals also wait while the leader's WAL has enough of them for its current write and the next one.
 */

import type { Message } from "@etcd-ts/raft";
import { writeBytesMax } from "../consensus/append-work.js";
import type { Clock } from "../env.js";
import { writes } from "../scheduler/limits.js";
import type { WaitingWrite, WriteQueue } from "../scheduler/write-queue.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";

export interface WriteSpacePorts {
  readonly clock: Pick<Clock, "defer" | "now">;
  readonly queue: WriteQueue;
  readonly log: { readonly lastIndex: number; readonly stableIndex: number };
  readonly walBytesMax: number;
  backend(): Pick<BufferedBackend, "bufferedBytes" | "durableIndex" | "whenDurableForWriters">;
  /** Whether so many bytes more would exceed a quota that this member enforces, with no alarm to refuse them. */
  exceedsQuota(bytes: number): boolean;
  appliedIndex(): number;
  isLeader(): boolean;
  memberCount(): number;
  /** Passes a message to Raft. */
  step(message: Message): void;
}

/** Forwarded alarms and lease revocations are smaller than this, so they never wait. */
const urgentBytesMax = 256;

export class WriteSpace {
  readonly #ports: WriteSpacePorts;
  /** The forwarded messages that are in the log and not applied, oldest first, each with the index of its last entry. */
  readonly #forwarded: { readonly index: number; readonly bytes: number }[] = [];
  #forwardedBytes = 0;
  /** So many of `#forwarded` are known to be in the WAL, and have so many bytes. */
  readonly #written = { count: 0, bytes: 0 };
  #waitingMessages = 0;
  #memberCount = 1;
  #awaitsCommit = false;
  #hasDelayed = false;

  constructor(ports: WriteSpacePorts) {
    this.#ports = ports;
  }

  /** Whether the next write has to wait. Asks for a commit of the database if that can end the wait. */
  mustWait(): boolean {
    const { queue, backend, walBytesMax, isLeader, exceedsQuota } = this.#ports;
    const unappliedBytes = isLeader()
      ? queue.inFlightBytes + this.#forwardedBytes
      : queue.inFlightBytes * this.#memberCount;
    const uncountedBytes = unappliedBytes + backend().bufferedBytes;
    if (uncountedBytes < writes.windowBytesMin) return false;
    // They get half of what is left, so that the next write fits too unless it is larger than all of them.
    if (exceedsQuota(2 * uncountedBytes)) this.#commit();
    else if (unappliedBytes < walBytesMax / 2 && !this.#isWalBehind()) return false;
    this.#hasDelayed = true;
    return true;
  }

  /** Takes the proposals of another member. */
  receive(message: Message): void {
    const { isLeader, step } = this.#ports;
    if (!isLeader()) return step(message);
    let dataBytes = 0;
    for (const { data } of message.entries) dataBytes += data?.length ?? 0;
    const bytes = dataBytes + message.entries.length * writes.operationBytes;
    const waits = dataBytes > urgentBytesMax && (this.#waitingMessages > 0 || this.mustWait());
    if (waits && this.#enqueue(message, bytes)) return;
    this.#forwardedBytes += bytes;
    this.#append(message, bytes);
  }

  /** To be called after an entry has been applied. */
  applied(): void {
    this.#forget(this.#ports.appliedIndex());
    if (!this.#hasDelayed) return;
    this.#hasDelayed = false;
    this.#ports.queue.drain();
  }

  tick(): void {
    const { appliedIndex, isLeader, memberCount } = this.#ports;
    this.#memberCount = memberCount();
    // Another leader may replace the entries with fewer.
    this.#forget(isLeader() ? appliedIndex() : Number.POSITIVE_INFINITY);
  }

  #isWalBehind(): boolean {
    const { stableIndex } = this.#ports.log;
    const written = this.#written;
    for (let next = this.#forwarded[written.count]; next !== undefined && next.index <= stableIndex;) {
      written.bytes += next.bytes;
      next = this.#forwarded[++written.count];
    }
    return this.#forwardedBytes - written.bytes >= 2 * writeBytesMax;
  }

  /** Returns false if the queue is full. A message that times out in it is dropped, as its sender has timed out too. */
  #enqueue(message: Message, bytes: number): boolean {
    const { clock, queue } = this.#ports;
    const write: WaitingWrite = {
      bytes,
      arrivedMs: clock.now(),
      refuse: () => void this.#waitingMessages--,
      propose: (ticket) => {
        this.#forwardedBytes += bytes;
        queue.finished(ticket, undefined, 0);
        // The queue is drained while entries are applied, when Raft must not be entered again.
        clock.defer(() => {
          this.#waitingMessages--;
          this.#append(message, bytes);
        });
      },
    };
    // Its memory is not counted, because it would take as much in Raft's log.
    if (!queue.wait(`member ${message.from}`, write, 0)) return false;
    this.#waitingMessages++;
    queue.drain();
    return true;
  }

  #append(message: Message, bytes: number): void {
    this.#ports.step(message);
    this.#forwarded.push({ index: this.#ports.log.lastIndex, bytes });
  }

  #forget(index: number): void {
    for (let first = this.#forwarded[0]; first !== undefined && first.index <= index; first = this.#forwarded[0]) {
      this.#forwardedBytes -= first.bytes;
      this.#forwarded.shift();
      if (this.#written.count === 0) continue;
      this.#written.count--;
      this.#written.bytes -= first.bytes;
    }
  }

  #commit(): void {
    const { appliedIndex, backend, queue } = this.#ports;
    if (this.#awaitsCommit || backend().durableIndex >= appliedIndex()) return;
    // With so little buffered, the wait ends when the writes in flight are applied.
    if (backend().bufferedBytes < writes.windowBytesMin / 2) return;
    this.#awaitsCommit = true;
    // The backend reports a failed commit itself.
    void Promise.allSettled([backend().whenDurableForWriters(appliedIndex())]).then(([{ status }]) => {
      this.#awaitsCommit = false;
      if (status === "fulfilled") queue.drain();
    });
  }
}
