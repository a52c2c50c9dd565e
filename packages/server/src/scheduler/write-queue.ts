/**
 * Clients' writes wait here, fairly, for room in the window before the Raft log. A write queues at the member that received
 * it, so peer streams are never paused. The member's own proposals, such as lease expiry, do not pass here.
 * Forwarded proposals wait here only while space is short (member/write-space.ts).
 *
 * Sizes are costs in bytes: the request, and an allowance for the time that applying it takes.
 */

import type { Clock } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import { deadlineExceeded, type Refusal } from "../refusal.js";
import { type EarlierQueue, FairQueue, type Flow } from "./fair-queue.js";
import { overload, writes } from "./limits.js";
import { Overload, type TimedCall } from "./overload.js";
import { WriteLimit } from "./write-limit.js";

/** A write's place in the window, to be given to `finished`. */
export interface WriteTicket {
  readonly flow: Flow;
  readonly bytes: number;
  readonly isExpress: boolean;
  readonly inFlightBytes: number;
  readonly arrivedMs: number;
  readonly proposedMs: number;
  /** When its timeout begins. Waiting behind writes that make progress does not count. */
  readonly timeoutFromMs: number;
}

export interface WaitingWrite {
  readonly bytes: number;
  readonly arrivedMs: number;
  /** Whether its timeout begins again when an election ends. */
  readonly awaitsElection?: boolean;
  /** The client's call, if the write has one. */
  readonly call?: TimedCall;
  /** Must lead to one call of `finished`, and must not throw. */
  propose(ticket: WriteTicket): void;
  /** No write was applied for a whole timeout, or the member has stopped. This one has had no effect. */
  refuse(refusal: Refusal): void;
}

type QueueClock = Pick<Clock, "defer" | "idleMs" | "now">;

/** Writes count as a backlog when one has taken this long, or when they are so many or so large that one soon may. */
const backlog = { latencyMs: 100, bytes: 4 << 20 } as const;

export class WriteQueue {
  readonly overload: Overload;
  readonly #clock: QueueClock;
  readonly #waiting: FairQueue<WaitingWrite>;
  /** Holds back all writes, whatever room the window has. */
  #mustWait: () => boolean;
  readonly #limit: WriteLimit;
  #inFlightBytes = 0;
  #expressBytes = 0;
  #appliedAtMs = Number.NEGATIVE_INFINITY;
  /** Of the write that was applied last, from its arrival. */
  #latencyMs = 0;
  #isDraining = false;

  constructor(clock: QueueClock, mustWait: () => boolean = () => false, metrics?: QueueMetrics, bytesMax?: number) {
    this.overload = new Overload("writes", metrics);
    this.#limit = new WriteLimit(clock);
    this.#clock = clock;
    this.#mustWait = mustWait;
    this.#waiting = new FairQueue("writes", clock, metrics, bytesMax);
  }

  /** The cost of the writes that are proposed and not applied. */
  get inFlightBytes(): number {
    return this.#inFlightBytes + this.#expressBytes;
  }

  /** Whether a write that arrives now may wait for long. A full window alone is normal at a high rate. */
  get hasBacklog(): boolean {
    if (this.#inFlightBytes < writes.windowBytesMin && this.#waiting.depth === 0) return false;
    const waitingBytes = this.#waiting.bytes + this.#waiting.depth * writes.entryBytes;
    return this.#latencyMs >= backlog.latencyMs || this.#inFlightBytes + waitingBytes >= backlog.bytes;
  }

  /**
   * In an overload, refuses a write that would wait too long, so that it is neither decoded nor kept. Returns true then.
   * `earlier` counts the work in a queue that it must pass first.
   */
  refusesEarly(flow: Flow, call: TimedCall, earlier?: EarlierQueue): boolean {
    if (!this.overload.concerns(call)) return false;
    return this.overload.refusesEarly(call, this.#waiting.aheadOf(flow, earlier));
  }

  /** A ticket if the write may be proposed at once; otherwise it has to `wait`. */
  admit(flow: Flow, bytes: number, arrivedMs: number): WriteTicket | undefined {
    if (this.#mustWait()) return undefined;
    const isExpress = this.#waiting.depth > 0 || this.#inFlightBytes >= this.#limit.bytesAt(arrivedMs);
    // A small write of a flow without a backlog would otherwise wait for one round trip more.
    if (isExpress && (this.#expressBytes + bytes > writes.expressBytesMax || this.#waiting.depthOf(flow) > 0))
      return undefined;
    return this.#ticket(flow, bytes, isExpress, arrivedMs, arrivedMs, arrivedMs);
  }

  /** False when the queue is full. `keptBytes`: what the write keeps in memory. */
  wait(flow: Flow, write: WaitingWrite, keptBytes: number): boolean {
    if (this.#waiting.rejects(flow)) return false;
    this.#waiting.push(flow, write, keptBytes, write.call && { call: write.call, rule: this.overload });
    return true;
  }

  /** `appliedAtMs` is undefined for a write that failed. `applyMs`: how long applying it took. */
  finished(ticket: WriteTicket, appliedAtMs: number | undefined, applyMs: number): void {
    if (ticket.isExpress) this.#expressBytes -= ticket.bytes;
    else this.#inFlightBytes -= ticket.bytes;
    if (appliedAtMs !== undefined) {
      this.#appliedAtMs = appliedAtMs;
      this.#latencyMs = appliedAtMs - ticket.arrivedMs;
      this.overload.served(appliedAtMs);
      // The first write of a burst finds nothing ahead of it, but shares its batch with all the others.
      const inFlightBytes = Math.max(ticket.inFlightBytes, this.#inFlightBytes);
      this.#limit.applied(ticket.bytes, inFlightBytes, ticket.proposedMs, appliedAtMs, applyMs);
    }
    if (this.#waiting.depth === 0) return;
    this.#waiting.charge(ticket.flow, applyMs);
    this.drain();
  }

  /** Finds out whether a write was applied after its caller had gone. Call this before the response. */
  applied({ proposedMs }: WriteTicket, call: TimedCall, appliedAtMs: number): void {
    if (!call.ended) return;
    const hasQueued = proposedMs - call.arrivedMs >= (appliedAtMs - call.arrivedMs) * overload.blamedShare;
    // Without a backlog it is the disks or the links that are slow, and fewer writes would be no faster.
    if (hasQueued || this.#inFlightBytes >= writes.evenWindowBytesMin / 2) this.overload.missed(call, appliedAtMs);
  }

  /** An entry of another member was applied: its clients are flows too. `member` tells those members apart. */
  sawOtherMember(nowMs: number, member = 0, entryBytes = 0): void {
    this.#limit.wrote(member, entryBytes + writes.entryBytes, nowMs);
  }

  /** To be called at every tick. `leaderlessAtMs`: when this member was last seen without a working leader. */
  tick(nowMs: number, timeoutMs: number, leaderlessAtMs: number = Number.NEGATIVE_INFINITY): void {
    const dueMs = nowMs - timeoutMs;
    const expired = this.#waiting.shiftWhile(
      ({ item }) => this.#timeoutFrom(item) <= dueMs && (leaderlessAtMs <= dueMs || item.awaitsElection !== true),
    );
    for (const { item } of expired) item.refuse(deadlineExceeded);
    this.#limit.tick(nowMs, this.overload.missedMsAt(nowMs));
    this.drain();
  }

  stop(): void {
    this.#mustWait = () => false;
    for (const { item } of this.#waiting.shiftWhile(() => true)) item.refuse("stopped");
  }

  #ticket(
    flow: Flow,
    bytes: number,
    isExpress: boolean,
    arrivedMs: number,
    proposedMs: number,
    timeoutFromMs: number,
  ): WriteTicket {
    if (this.inFlightBytes === 0) this.#limit.oldestMs = proposedMs;
    if (isExpress) this.#expressBytes += bytes;
    else this.#inFlightBytes += bytes;
    this.#limit.wrote(flow, bytes, proposedMs);
    return { flow, bytes, isExpress, inFlightBytes: this.#inFlightBytes, arrivedMs, proposedMs, timeoutFromMs };
  }

  #timeoutFrom({ arrivedMs }: WaitingWrite): number {
    return Math.max(arrivedMs, this.#appliedAtMs);
  }

  /** Proposes the waiting writes that have room. */
  drain(): void {
    // A proposal that fails at once finishes within this loop.
    if (this.#isDraining || this.#waiting.depth === 0) return;
    this.#isDraining = true;
    const proposedMs = this.#clock.now();
    let dropped = 0;
    while (this.#inFlightBytes < this.#limit.bytesAt(proposedMs) && !this.#mustWait()) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      const { flow, item, mayBegin } = next;
      if (mayBegin) {
        this.#waiting.charge(flow, item.bytes / writes.bytesPerMs);
        item.propose(this.#ticket(flow, item.bytes, false, item.arrivedMs, proposedMs, this.#timeoutFrom(item)));
      } else if (++dropped === writes.droppedPerIteration) return this.#clock.defer(this.#drainAgain);
    }
    this.#isDraining = false;
  }

  readonly #drainAgain = (): void => {
    this.#isDraining = false;
    this.drain();
  };
}
