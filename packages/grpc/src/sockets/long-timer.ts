/** Timers of any length. Node's own fire after 1 ms when the delay exceeds 2^31 − 1 ms, which is 24.8 days. */

import { clearInterval, clearTimeout, setInterval, setTimeout } from "./real-timers.js";

export const timerDelayMaxMs: number = 2 ** 31 - 1;

export interface LongTimer {
  cancel(): void;
}

export interface LongTimerOptions {
  /** The timer does not keep the process alive. */
  readonly background?: boolean;
}

/** Calls `callback` once, after `delayMs`. */
export function setLongTimeout(callback: () => void, delayMs: number, options?: LongTimerOptions): LongTimer {
  let timeout: NodeJS.Timeout;
  const arm = (remainingMs: number): void => {
    timeout =
      remainingMs > timerDelayMaxMs
        ? setTimeout(arm, timerDelayMaxMs, remainingMs - timerDelayMaxMs)
        : setTimeout(callback, remainingMs);
    if (options?.background === true) timeout.unref();
  };
  arm(delayMs);
  return { cancel: () => clearTimeout(timeout) };
}

/** Calls `callback` every `intervalMs`. */
export function setLongInterval(callback: () => void, intervalMs: number, options?: LongTimerOptions): LongTimer {
  const tick = (): void => {
    timer = setLongTimeout(tick, intervalMs, options);
    callback();
  };
  let timer = setLongTimeout(tick, intervalMs, options);
  return { cancel: () => timer.cancel() };
}

/** Keeps the process alive until `work`, which runs in the background, has settled. */
export function inForeground<Result>(work: Promise<Result>): Promise<Result> {
  const anchor = setInterval(() => {}, timerDelayMaxMs);
  return work.finally(() => clearInterval(anchor));
}
