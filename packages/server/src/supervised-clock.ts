/**
 * The member's clock, which does not let an exception pass. What runs from a timer or was deferred works on replicated
 * state. After an exception it may have stopped half-way, so the member must not go on.
 */

import type { Clock } from "./env.js";

export function supervisedClock(clock: Clock, failed: (error: Error) => void): Clock {
  const supervised = (callback: () => void) => (): void => {
    try {
      callback();
    } catch (error) {
      failed(error instanceof Error ? error : new Error(String(error)));
    }
  };
  return {
    // Asked for a dozen times with each write: without a function between.
    now: clock.now.bind(clock),
    wallTime: () => clock.wallTime(),
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, supervised(callback)),
    defer: (callback) => clock.defer(supervised(callback)),
    deferLast: (callback) => (clock.deferLast ?? clock.defer).call(clock, supervised(callback)),
    isShortOfCpu: () => clock.isShortOfCpu?.() === true,
    idleMs: () => clock.idleMs?.() ?? 0,
    budget: clock.budget,
  };
}
