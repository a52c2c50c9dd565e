/**
 * The overload rule for one kind of call. A queue that gets more calls than it can serve begins each of them too late: the work
 * is done, and the caller has gone. So once calls keep waiting out their deadline, calls with no more time than that must begin
 * within a third of the time that they have left, or are refused. docs/internals/scheduling.md has the reasons.
 *
 * Nothing is refused before a call has failed, and a call without a deadline is never refused.
 */

import type { OverloadKind } from "@etcd-ts/api";
import { errorSpecs } from "@etcd-ts/api";
import type { Cell } from "../metrics/labelled.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import type { LimitStatus, Refusal } from "../refusal.js";
import { overload } from "./limits.js";
import { Pauses } from "./pauses.js";

/** What the rule needs of a call. */
export interface TimedCall {
  /** Undefined for a call without a deadline. */
  readonly timeoutMs?: number | undefined;
  /** When that time began. It defaults to `arrivedMs`, which is later if the request has waited to be read. */
  readonly startedMs?: number | undefined;
  readonly arrivedMs: number;
  readonly ended: boolean;
  /** The call ends at once. Its client hears of that at `notBeforeMs`, if the transport can wait. */
  refuse(refusal: Refusal, notBeforeMs?: number): void;
}

/** To the client it is etcd's usual error. */
const overloaded: LimitStatus = {
  code: errorSpecs.requestTooManyRequests.code,
  message: errorSpecs.requestTooManyRequests.message,
  limit: "overload",
};

export class Overload {
  readonly #kind: OverloadKind;
  readonly #metrics: QueueMetrics | undefined;
  readonly #refusals: Cell | undefined;
  readonly #pauses = new Pauses();
  /** The time after which calls have lately failed. It is 0 while there is no overload. */
  #missedMs = 0;
  /** When the overload ends, unless another call fails or `#surplus` is positive. */
  #untilMs = 0;
  /** The calls that were refused since `#untilMs` was set, less those that were served. */
  #surplus = 0;
  /** The shares of admission that late calls have collected. One is admitted whenever they add up to 1. */
  #admissions = 0;
  /** The first of the calls that have lately failed outside an overload. */
  #firstMiss: { readonly startedMs: number; readonly timeoutMs: number } | undefined;
  /** The calls that were served since a time. The older half is forgotten whenever they span a whole deadline. */
  readonly #recent = { count: 0, sinceMs: 0, untilMs: 0 };

  constructor(kind: OverloadKind, metrics?: QueueMetrics) {
    this.#kind = kind;
    this.#metrics = metrics;
    this.#refusals = metrics?.overloadRefusals.with(kind);
  }

  /** The longest deadline that calls are missing, or 0 if there is no overload. */
  missedMsAt(nowMs: number): number {
    if (this.#missedMs === 0 || nowMs < this.#untilMs) return this.#missedMs;
    // A served call takes a third of its time, and a refused one two thirds. So if no more were refused than served, the
    // callers are so few that all could be served in time, and the rule must not keep itself in force.
    if (this.#surplus > 0 && nowMs < this.#untilMs + this.#missedMs) this.#prolong(nowMs);
    else this.#missedMs = 0;
    return this.#missedMs;
  }

  /** With false, `refusesEarly` need not be asked. That is the usual case. */
  concerns(call: TimedCall): boolean {
    return startOf(call) < call.arrivedMs || this.missedMsAt(call.arrivedMs) > 0;
  }

  /**
   * Returns true if a call is refused on arrival. `ahead` calls would be served before it. It may also be refused because it has
   * spent long in its socket, since the member then needs its time for reading.
   */
  refusesEarly(call: TimedCall, ahead: number): boolean {
    const { arrivedMs, timeoutMs = Number.POSITIVE_INFINITY } = call;
    const unreadMs = arrivedMs - startOf(call);
    // Reading has been behind for all that time, which no stall explains.
    if (unreadMs >= timeoutMs) this.#countMiss(startOf(call), timeoutMs, arrivedMs);
    if (!this.#covers(call, arrivedMs)) return false;
    const isLate =
      !this.#admitsUnread(unreadMs / timeoutMs) || this.#msFor(ahead - overload.fewAhead) > waitMsMax(call, timeoutMs);
    if (isLate) this.#refuse(call, timeoutMs, arrivedMs);
    return isLate;
  }

  /**
   * Admits fewer calls the longer they were unread. With one threshold, the member would serve everything that it reads until
   * it is seconds behind, and then nothing.
   */
  #admitsUnread(share: number): boolean {
    const { unreadShareMin: min, unreadShareMax: max } = overload;
    if (share <= min) return true;
    this.#admissions += Math.max(0, (max - share) / (max - min)) ** 3;
    if (this.#admissions < 1) return false;
    this.#admissions--;
    return true;
  }

  /** For a call that leaves its queue, of whose wait `waitedMs` count. Returns false if it has ended, or is refused now. */
  begins(call: TimedCall, queuedMs: number, nowMs: number, waitedMs: number): boolean {
    if (call.ended) {
      // A call that has lost its time elsewhere, as in an election, says nothing about this queue.
      const blamedMs = nowMs - queuedMs + call.arrivedMs - startOf(call);
      if (blamedMs >= (nowMs - startOf(call)) * overload.blamedShare) this.missed(call, nowMs);
      return false;
    }
    if (this.#missedMs === 0) return true;
    const { timeoutMs = 0 } = call;
    if (!this.#covers(call, nowMs) || waitedMs <= waitMsMax(call, timeoutMs)) return true;
    this.#refuse(call, timeoutMs, nowMs);
    return false;
  }

  /** A call has been served. */
  served(nowMs: number): void {
    this.#surplus--;
    this.#pauses.progressed(nowMs);
    const recent = this.#recent;
    const spanMs = Math.max(this.#missedMs, overload.rateSpanMsMin);
    if (nowMs - recent.sinceMs > spanMs) {
      recent.count *= spanMs / 2 / (nowMs - recent.sinceMs);
      recent.sinceMs = nowMs - spanMs / 2;
    }
    recent.count++;
    recent.untilMs = nowMs;
  }

  /** How long serving so many calls would take at the recent rate. */
  #msFor(count: number): number {
    const recent = this.#recent;
    return (count * (recent.untilMs - recent.sinceMs)) / Math.max(1, recent.count);
  }

  /** The caller has gone before the call was served. Call this before `served`. */
  missed(call: TimedCall, nowMs: number): void {
    const { timeoutMs } = call;
    const startedMs = startOf(call);
    // A cancellation says nothing about the calls that wait until their deadline.
    if (timeoutMs === undefined || nowMs - startedMs < timeoutMs * overload.sameDeadline) return;
    // The backlog of a stall may clear by itself, and refusals would then only add to its failures. Later calls show whether it does.
    const isStall = this.#pauses.longestMs(startedMs, nowMs) >= (nowMs - startedMs) * overload.stalledShare;
    if (!isStall) this.#countMiss(startedMs, timeoutMs, nowMs);
  }

  #countMiss(startedMs: number, timeoutMs: number, nowMs: number): void {
    const missedMs = this.missedMsAt(nowMs);
    // A short deadline says nothing about calls that wait for longer.
    if (timeoutMs < missedMs * overload.sameDeadline) return;
    if (missedMs < timeoutMs * overload.sameDeadline && !this.#failsAgain(startedMs, timeoutMs)) return;
    this.#missedMs = Math.max(missedMs, timeoutMs);
    this.#prolong(nowMs);
  }

  /** Whether a call that began clearly earlier has failed too. One burst is over by the time that its calls fail. */
  #failsAgain(startedMs: number, timeoutMs: number): boolean {
    const first = this.#firstMiss;
    const isOver = first === undefined || startedMs - first.startedMs > overload.seriesDeadlines * first.timeoutMs;
    if (isOver || first.timeoutMs < timeoutMs * overload.sameDeadline) {
      this.#firstMiss = { startedMs, timeoutMs };
      return false;
    }
    return startedMs - first.startedMs >= timeoutMs * overload.waitShare;
  }

  #covers({ timeoutMs }: TimedCall, nowMs: number): boolean {
    return timeoutMs !== undefined && timeoutMs * overload.sameDeadline <= this.missedMsAt(nowMs);
  }

  #refuse(call: TimedCall, timeoutMs: number, nowMs: number): void {
    // A client that retries at once would keep the member busy with refusals if they came at once.
    const startedMs = startOf(call);
    const fullDelayMs = timeoutMs * (1 - overload.waitShare);
    const dueMs = Math.min(startedMs + fullDelayMs, nowMs + overload.refusalDelayMsMax);
    if (timeoutMs >= this.#missedMs * overload.waitShare) this.#surplus += (dueMs - startedMs) / fullDelayMs;
    this.#countRefusal(timeoutMs, nowMs);
    call.refuse(overloaded, dueMs);
  }

  #countRefusal(timeoutMs: number, nowMs: number): void {
    const metrics = this.#metrics;
    if (metrics === undefined || this.#refusals === undefined) return;
    this.#refusals.value++;
    metrics.overloadedAtMs.set(this.#kind, nowMs);
    if (this.#kind !== "sign-ins" && timeoutMs >= overload.usualTimeoutMsMin) metrics.eventLoopRefusals++;
  }

  #prolong(nowMs: number): void {
    this.#untilMs = nowMs + this.#missedMs;
    this.#surplus = 0;
  }
}

/** A share of the time that the call had left when it was read. */
function waitMsMax(call: TimedCall, timeoutMs: number): number {
  return (startOf(call) + timeoutMs - call.arrivedMs) * overload.waitShare;
}

function startOf({ startedMs, arrivedMs }: TimedCall): number {
  return startedMs ?? arrivedMs;
}
