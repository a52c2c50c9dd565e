// The global of the same name asks a getter each time.

import { performance } from "node:perf_hooks";
import { flushResponsesAfter, loopBudget, setImmediate, setLongTimeout } from "@etcd-ts/grpc";
import type { Clock, Timer } from "../env.js";
import { cpuShortage } from "./process/cpu-shortage.js";

/**
 * The callbacks deferred to the next event-loop iteration. They share one `setImmediate`, which costs as much as many
 * callbacks.
 */
let deferred: (() => void)[] = [];
/** Within `asOwnIteration`, whose end does what an immediate would. */
let isIterationOpen = false;

loopBudget.runningShare = () => cpuShortage.runningShare();

/** Node's clocks and timers. */
export const nodeClock: Clock = {
  now: () => performance.now(),
  wallTime: () => Date.now(),
  setTimer: (delayMs: number, callback: () => void): Timer => setLongTimeout(callback, delayMs),
  isShortOfCpu: () => cpuShortage.isShort(),
  idleMs: () => performance.nodeTiming.idleTime,
  budget: loopBudget,
  defer(callback: () => void): void {
    if (deferred.push(callback) === 1 && !isIterationOpen) setImmediate(runIteration);
  },
  deferLast(callback: () => void): void {
    setImmediate(() => {
      // Their own immediate may be behind this one.
      if (deferred.length > 0) runIteration();
      flushResponsesAfter(callback);
    });
  },
};

/**
 * Handles an event as if it were the last of its event-loop iteration: what `handle` defers runs right after it, which
 * saves an immediate. If callbacks are already deferred, all wait for their immediate, so that a busy member batches
 * its work.
 */
export function asOwnIteration<Event>(handle: (event: Event) => void, event: Event): void {
  if (deferred.length > 0) return handle(event);
  isIterationOpen = true;
  try {
    handle(event);
  } catch (error) {
    setImmediate(runIteration);
    throw error;
  } finally {
    isIterationOpen = false;
  }
  if (deferred.length > 0) runIteration();
}

function runIteration(): void {
  flushResponsesAfter(runDeferred);
}

/** What these callbacks defer runs in the following iteration. */
function runDeferred(): void {
  const callbacks = deferred;
  deferred = [];
  let next = 0;
  try {
    while (next < callbacks.length) callbacks[next++]?.();
  } finally {
    // After an exception the others run all the same, as they would have with immediates of their own.
    if (next < callbacks.length) {
      if (deferred.length === 0) setImmediate(runIteration);
      deferred.unshift(...callbacks.slice(next));
    }
  }
}
