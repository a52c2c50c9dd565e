/**
 * Clients' writes wait here, fairly, for room in the window before the Raft log. A write queues at the member that received
 * it, so peer streams are never paused. The member's own proposals, such as lease expiry, do not pass here.
 * Forwarded proposals wait here only while space is short (member/write-space.ts).
 *
 * Sizes are costs in bytes: the request, and an allowance for the time that applying it takes.
 */

import type { TimeBudget } from "@etcd-ts/grpc";
import type { Clock } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import { deadlineExceeded, type Refusal } from "../refusal.js";
import { ApplyLimit } from "./apply-limit.js";
import { type EarlierQueue, FairQueue, type Flow } from "./fair-queue.js";
import { overload, writes } from "./limits.js";
import { Overload, type TimedCall } from "./overload.js";
import { schedulerOf } from "./scheduler.js";
import { WriteWindow } from "./write-window.js";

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

/** For a queue without a member. */
const usualHeartbeatMs = 100;

export class WriteQueue {
  readonly overload: Overload;
  readonly #clock: QueueClock;
  readonly #budget: TimeBudget | undefined;
  readonly #waiting: FairQueue<WaitingWrite>;
  /** Holds back all writes, whatever room the window has. */
  #mustWait: () => boolean;
  readonly #window: WriteWindow;
  readonly #applyLimit: ApplyLimit;
  /** The times of the last tick. */
  #ticked = { nowMs: 0, idleMs: 0 };
  #inFlightBytes = 0;
  #expressBytes = 0;
  /** The flow that wrote last, and when. */
  #lastFlow: Flow | undefined;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #appliedAtMs = Number.NEGATIVE_INFINITY;
  /** Of the write that was applied last, from its arrival. */
  #latencyMs = 0;
  #isDraining = false;

  constructor(clock: QueueClock, mustWait: () => boolean = () => false, metrics?: QueueMetrics, bytesMax?: number) {
    this.overload = new Overload("writes", metrics);
    this.#budget = schedulerOf(clock)?.budget;
    const heartbeatMs = this.#budget?.capMs ?? usualHeartbeatMs;
    this.#window = new WriteWindow(heartbeatMs);
    this.#applyLimit = new ApplyLimit(heartbeatMs / 2);
    this.#clock = clock;
    this.#mustWait = mustWait;
    this.#waiting = new FairQueue("writes", clock, metrics, bytesMax);
  }

  /** The cost of the writes that are proposed and not applied. */
  get inFlightBytes(): number {
    return this.#inFlightBytes + this.#expressBytes;
  }

  /** Whether the window may be limiting. */
  get isLoaded(): boolean {
    return this.#inFlightBytes >= writes.windowBytesMin || this.#waiting.depth > 0;
  }

  /** Whether a write that arrives now may wait for long. A full window alone is normal at a high rate. */
  get hasBacklog(): boolean {
    if (!this.isLoaded) return false;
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
    this.#saw(flow, arrivedMs);
    if (this.#mustWait()) return undefined;
    if (this.#waiting.depth === 0 && this.#hasRoom(arrivedMs)) {
      this.#inFlightBytes += bytes;
      this.#window.shares.add(flow, bytes, arrivedMs);
      return immediateTicket(flow, bytes, this.#inFlightBytes, arrivedMs);
    }
    // A small write of a flow without a backlog would otherwise wait for one round trip more.
    if (this.#expressBytes + bytes > writes.expressBytesMax || this.#waiting.depthOf(flow) > 0) return undefined;
    this.#expressBytes += bytes;
    this.#window.shares.add(flow, bytes, arrivedMs);
    return immediateTicket(flow, bytes, 0, arrivedMs);
  }

  /** False when the queue is full. `keptBytes`: what the write keeps in memory. */
  wait(flow: Flow, write: WaitingWrite, keptBytes: number): boolean {
    if (this.#waiting.rejects(flow)) return false;
    this.#waiting.push(flow, write, keptBytes, write.arrivedMs);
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
      this.#applyLimit.applied(ticket.bytes, applyMs);
      if (!ticket.isExpress) this.#window.applied(ticket, appliedAtMs, this.#inFlightBytes);
    }
    if (this.#waiting.depth === 0) return;
    this.#waiting.charge(ticket.flow, applyMs);
    this.drain();
  }

  /** Finds out whether a write was applied after its caller had gone. Call this before the response. */
  applied({ proposedMs }: WriteTicket, call: TimedCall, appliedAtMs: number): void {
    if (!call.ended) return;
    // Without a backlog it is the disks or the links that are slow, and fewer writes would be no faster.
    if (this.#inFlightBytes < writes.expressBytesMax && this.#waiting.depth === 0) return;
    const hasQueued = proposedMs - call.arrivedMs >= (appliedAtMs - call.arrivedMs) * overload.blamedShare;
    // Slow syncs show as pauses too, but as shorter ones than a stall.
    if (hasQueued || this.overload.pausedShare(call, appliedAtMs) < overload.blamedShare) {
      this.overload.missed(call, appliedAtMs);
    }
  }

  /** An entry of another member was applied: its clients are flows too. `member` tells those members apart. */
  sawOtherMember(nowMs: number, member = 0, entryBytes = 0): void {
    if (this.isLoaded) this.#window.shared(nowMs);
    else if (nowMs - this.#lastWriteMs >= writes.sharedForMs) return;
    this.#window.shares.add(member, entryBytes + writes.entryBytes, nowMs);
  }

  /** To be called at every tick. `leaderlessAtMs`: when this member was last seen without a working leader. */
  tick(nowMs: number, timeoutMs: number, leaderlessAtMs: number = Number.NEGATIVE_INFINITY): void {
    const dueMs = nowMs - timeoutMs;
    const expired = this.#waiting.shiftWhile(
      ({ item }) => this.#timeoutFrom(item) <= dueMs && (leaderlessAtMs <= dueMs || item.awaitsElection !== true),
    );
    for (const { item } of expired) item.refuse(deadlineExceeded);
    const idleMs = this.#clock.idleMs?.() ?? 0;
    const isIdle = idleMs - this.#ticked.idleMs > (nowMs - this.#ticked.nowMs) / 2;
    this.#ticked = { nowMs, idleMs };
    this.#window.tick(this.overload.missedMsAt(nowMs));
    // Asking costs a system call, which a member without writes need not make.
    const runningShare = nowMs - this.#lastWriteMs < writes.sharedForMs ? (this.#budget?.runningShare() ?? 1) : 1;
    this.#applyLimit.tick({ isIdleWithBacklog: isIdle && this.#waiting.depth > 0, runningShare });
    this.drain();
  }

  stop(): void {
    this.#mustWait = () => false;
    for (const { item } of this.#waiting.shiftWhile(() => true)) item.refuse("stopped");
  }

  /** The window is shared from the other flow's last write on, so a flow that follows long after it is alone at once. */
  #saw(flow: Flow, nowMs: number): void {
    if (flow !== this.#lastFlow) this.#window.shared(this.#lastWriteMs);
    this.#lastFlow = flow;
    this.#lastWriteMs = nowMs;
  }

  #timeoutFrom({ arrivedMs }: WaitingWrite): number {
    return Math.max(arrivedMs, this.#appliedAtMs);
  }

  /** The last write may overshoot the window, so one of any size passes. */
  #hasRoom(nowMs: number): boolean {
    return this.#inFlightBytes < Math.min(this.#window.bytesAt(nowMs), this.#applyLimit.bytes);
  }

  /** Proposes the waiting writes that have room. */
  drain(): void {
    // A proposal that fails at once finishes within this loop.
    if (this.#isDraining || this.#waiting.depth === 0) return;
    this.#isDraining = true;
    const proposedMs = this.#clock.now();
    let dropped = 0;
    while (this.#hasRoom(proposedMs) && !this.#mustWait()) {
      const next = this.#waiting.shift(undefined, proposedMs);
      if (next === undefined) break;
      const { flow, item } = next;
      const { call } = item;
      const mayBeLate = call !== undefined && (call.ended || this.overload.missedMsAt(proposedMs) > 0);
      if (mayBeLate && !this.overload.begins(call, next.sinceMs, proposedMs, this.#waiting.waitingBeside(flow))) {
        if (++dropped < writes.droppedPerIteration) continue;
        return this.#clock.defer(this.#drainAgain);
      }
      const { bytes, arrivedMs } = item;
      this.#saw(flow, proposedMs);
      this.#window.shares.add(flow, bytes, proposedMs);
      this.#waiting.charge(flow, bytes / writes.bytesPerMs);
      this.#inFlightBytes += bytes;
      const timeoutFromMs = this.#timeoutFrom(item);
      const inFlightBytes = this.#inFlightBytes;
      item.propose({ flow, bytes, isExpress: false, inFlightBytes, arrivedMs, proposedMs, timeoutFromMs });
    }
    this.#isDraining = false;
  }

  readonly #drainAgain = (): void => {
    this.#isDraining = false;
    this.drain();
  };
}

/** For a write that has not waited. `inFlightBytes` is 0 for one that passes beside the window. */
function immediateTicket(flow: Flow, bytes: number, inFlightBytes: number, arrivedMs: number): WriteTicket {
  const isExpress = inFlightBytes === 0;
  return { flow, bytes, isExpress, inFlightBytes, arrivedMs, proposedMs: arrivedMs, timeoutFromMs: arrivedMs };
}
