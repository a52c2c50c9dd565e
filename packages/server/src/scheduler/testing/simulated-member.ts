/**
 * A member in virtual time, around the real write queue. It has one CPU, which reads each request and applies each write.
 * Reading goes first, as on the event loop. An entry is committed one round trip after its proposal.
 */

import type { Refusal } from "../../refusal.js";
import type { TimedCall } from "../overload.js";
import { WriteQueue, type WriteTicket } from "../write-queue.js";

export type CallResult = "ok" | "refused" | "timeout";

export interface SimulatedCall extends TimedCall {
  readonly flow: string;
  ended: boolean;
  result?: CallResult;
  endedMs?: number;
  isApplied: boolean;
}

export interface CallOptions {
  readonly timeoutMs?: number;
  /** The client cancels the call after this time. */
  readonly cancelMs?: number;
  readonly done?: (result: CallResult) => void;
}

export interface ServiceTimes {
  readonly writeBytes: number;
  readonly readMs: number;
  /** The CPU time of a write, and the part of it that the member measures as apply. */
  readonly writeMs: number;
  readonly applyMs: number;
  readonly roundTripMs: number;
}

const tickMs = 100;
const requestTimeoutMs = 7000;

export class SimulatedMember {
  nowMs = 0;
  times: ServiceTimes;
  /** Nothing is committed until then. */
  stalledUntilMs = 0;
  readonly calls: SimulatedCall[] = [];
  readonly applied: SimulatedCall[] = [];
  readonly queue: WriteQueue = new WriteQueue({
    now: () => this.nowMs,
    idleMs: () => this.#idleMs,
    defer: (work) => this.after(1, work),
  });
  readonly #timers = new Map<number, (() => void)[]>();
  readonly #log: { readonly call: SimulatedCall; readonly ticket: WriteTicket; finish(): void }[] = [];
  #cpuMs = 0;
  #idleMs = 0;

  constructor(times: ServiceTimes) {
    this.times = times;
  }

  after(ms: number, callback: () => void): void {
    const atMs = this.nowMs + Math.max(1, Math.round(ms));
    if (this.#timers.get(atMs)?.push(callback) === undefined) this.#timers.set(atMs, [callback]);
  }

  call(flow: string, { timeoutMs, cancelMs = timeoutMs, done }: CallOptions = {}): SimulatedCall {
    const end = (result: CallResult, notBeforeMs = 0): void => {
      if (call.ended) return;
      Object.assign(call, { ended: true, result, endedMs: this.nowMs });
      if (done !== undefined) this.after(notBeforeMs - this.nowMs, () => done(result));
    };
    const refuse = (_refusal: Refusal, notBeforeMs?: number): void => end("refused", notBeforeMs);
    const call: SimulatedCall = { flow, timeoutMs, arrivedMs: this.nowMs, ended: false, isApplied: false, refuse };
    this.calls.push(call);
    if (cancelMs !== undefined) this.after(cancelMs, () => end("timeout"));
    this.#cpuMs -= this.times.readMs;
    if (this.queue.refusesEarly(flow, call)) return call;
    const bytes = this.times.writeBytes;
    const propose = (ticket: WriteTicket): void => void this.#log.push({ call, ticket, finish: () => end("ok") });
    const ticket = this.queue.admit(flow, bytes, this.nowMs);
    if (ticket !== undefined) propose(ticket);
    else if (!this.queue.wait(flow, { bytes, arrivedMs: this.nowMs, call, propose, refuse }, bytes)) end("refused");
    return call;
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs++;
      for (const callback of this.#timers.get(this.nowMs) ?? []) callback();
      this.#timers.delete(this.nowMs);
      if (this.nowMs % tickMs === 0) this.queue.tick(this.nowMs, requestTimeoutMs);
      this.#cpuMs = Math.min(this.#cpuMs, 0) + 1;
      while (this.#cpuMs > 0 && this.#applyNext());
      this.#idleMs += Math.max(0, this.#cpuMs);
    }
  }

  #applyNext(): boolean {
    const [entry] = this.#log;
    const { roundTripMs, writeMs, applyMs } = this.times;
    if (entry === undefined || this.nowMs < Math.max(entry.ticket.proposedMs + roundTripMs, this.stalledUntilMs))
      return false;
    this.#log.shift();
    this.#cpuMs -= writeMs;
    const { call, ticket } = entry;
    call.isApplied = true;
    this.applied.push(call);
    this.queue.applied(ticket, call, this.nowMs);
    entry.finish();
    this.queue.finished(ticket, this.nowMs, applyMs);
    return true;
  }
}
