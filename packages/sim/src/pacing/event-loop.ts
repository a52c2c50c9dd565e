/**
 * Node's event loop in virtual time, on a process with a CPU limit. Code runs as it is, and says what it costs with `spend`.
 * An iteration is one event of the world, so input that arrives meanwhile is seen in the next one.
 */

import { TimeBudget } from "@etcd-ts/grpc";
import { FlushBatch } from "@etcd-ts/grpc/internal";
import type { Clock, Timer } from "@etcd-ts/server/internal";
import type { World } from "../world.js";
import { costs } from "./costs.js";

/** As in a container, a process that has used its share of a period stands still until the next. */
const periodMs = 100;
/** See `CpuShortage`. */
const shortageIntervalMs = 250;

export class EventLoop implements Clock {
  readonly budget: TimeBudget = new TimeBudget({ now: () => this.#nowMs, defer: (work) => this.immediate(work) });
  readonly flushes: FlushBatch = new FlushBatch(this.budget);
  longestIterationMs = 0;
  readonly #world: World;
  readonly #quotaMs: number;
  #nowMs = 0;
  #period: { readonly endMs: number; usedMs: number };
  #idleMs = 0;
  #recent = { sinceMs: 0, ranMs: 0, waitedMs: 0 };
  #shortage = { isShort: false, runningShare: 1 };
  /** The one other thread, which competes for the process's CPU time. */
  #thread: { leftMs: number; readonly done: () => void } | undefined;
  #events: (() => void)[] = [];
  #immediates: (() => void)[] = [];
  #deferred: (() => void)[] = [];
  #isAwake = false;

  /** Its first period ends at `phaseMs`. */
  constructor(world: World, cores: number, phaseMs: number) {
    this.#period = { endMs: phaseMs, usedMs: 0 };
    this.#world = world;
    this.#quotaMs = cores < 1 ? cores * periodMs : Number.POSITIVE_INFINITY;
    this.budget.runningShare = () => this.#shortage.runningShare;
  }

  now(): number {
    return this.#nowMs;
  }

  wallTime(): number {
    return this.#nowMs;
  }

  idleMs(): number {
    return this.#idleMs;
  }

  isShortOfCpu(): boolean {
    return this.#shortage.isShort;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.emit(delayMs, () => this.post(callback));
  }

  defer(callback: () => void): void {
    if (this.#deferred.push(callback) === 1) this.immediate(() => this.#runDeferred());
  }

  deferLast(callback: () => void): void {
    this.immediate(() => {
      this.#runDeferred();
      callback();
    });
  }

  immediate(callback: () => void): void {
    this.#immediates.push(callback);
    this.#wake();
  }

  /** An event from outside, for the next iteration. */
  post(callback: () => void): void {
    this.#events.push(callback);
    this.#wake();
  }

  /** Something happens outside this process, so long after the process's own time. */
  emit(delayMs: number, event: () => void): Timer {
    return this.#world.schedule(this.#nowMs - this.#world.now + delayMs, event);
  }

  spend(cpuMs: number): void {
    for (let leftMs = cpuMs; leftMs > 1e-9;) {
      const beganMs = this.#nowMs;
      const ranMs = this.#pass(leftMs, 1);
      leftMs -= ranMs;
      this.#recent.ranMs += ranMs;
      if (ranMs === 0) this.#recent.waitedMs += this.#nowMs - beganMs;
    }
  }

  runOnThread(cpuMs: number, done: () => void): void {
    const thread = { leftMs: cpuMs, done };
    const look = (): void => void (this.#thread === thread && this.setTimer(Math.max(1, thread.leftMs), look));
    this.#thread = thread;
    look();
  }

  /** Lets up to `ms` pass, in which the loop uses `loopCores`. Returns 0 if the process has stood still instead. */
  #pass(ms: number, loopCores: number): number {
    if (this.#nowMs >= this.#period.endMs - 1e-9) this.#period = { endMs: this.#period.endMs + periodMs, usedMs: 0 };
    const [period, thread] = [this.#period, this.#thread];
    const cores = loopCores + (thread === undefined ? 0 : 1);
    if (cores > 0 && period.usedMs >= this.#quotaMs - 1e-9) {
      this.#nowMs = loopCores > 0 ? period.endMs : Math.min(period.endMs, this.#nowMs + ms);
      return 0;
    }
    const allowedMs = cores === 0 ? ms : (this.#quotaMs - period.usedMs) / cores;
    const passedMs = Math.min(ms, period.endMs - this.#nowMs, allowedMs, thread?.leftMs ?? ms);
    this.#nowMs += passedMs;
    period.usedMs += cores * passedMs;
    if (thread !== undefined) thread.leftMs -= passedMs;
    if (thread !== undefined && thread.leftMs <= 1e-9) {
      this.#thread = undefined;
      this.post(thread.done);
    }
    return passedMs;
  }

  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.emit(0, () => this.#iterate());
  }

  #iterate(): void {
    this.#idleMs += Math.max(0, this.#world.now - this.#nowMs);
    while (this.#nowMs < this.#world.now - 1e-9) this.#pass(this.#world.now - this.#nowMs, 0);
    const beganMs = this.#nowMs;
    this.spend(costs.iteration);
    for (const event of this.#events.splice(0)) this.flushes.runAfter(event);
    for (const immediate of this.#immediates.splice(0)) this.flushes.runAfter(immediate);
    this.longestIterationMs = Math.max(this.longestIterationMs, this.#nowMs - beganMs);
    this.#measureShortage();
    this.#isAwake = false;
    if (this.#events.length + this.#immediates.length > 0) this.#wake();
  }

  #runDeferred(): void {
    for (const callback of this.#deferred.splice(0)) callback();
    this.flushes.run();
  }

  #measureShortage(): void {
    const { sinceMs, ranMs, waitedMs } = this.#recent;
    const intervalMs = this.#nowMs - sinceMs;
    if (intervalMs < shortageIntervalMs) return;
    this.#shortage = { isShort: waitedMs > intervalMs / 5, runningShare: ranMs / (ranMs + waitedMs) };
    this.#recent = { sinceMs: this.#nowMs, ranMs: 0, waitedMs: 0 };
  }
}
