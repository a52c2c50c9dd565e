/** Drives a timer wheel with Node's clock. */

import { performance } from "node:perf_hooks";
import type { OnError } from "../call.js";
import { TimerWheel } from "../core/timer-wheel.js";
import { timerDelayMaxMs } from "./long-timer.js";
import { clearTimeout, setTimeout } from "./real-timers.js";

export class NodeTimers {
  readonly wheel: TimerWheel = new TimerWheel(performance.now());
  #timeout: NodeJS.Timeout | undefined;
  #stopped = false;
  readonly #onError: OnError | undefined;

  /** `onError` receives the exceptions of timers. Without it they are rethrown. */
  constructor(onError?: OnError) {
    this.#onError = onError;
    this.wheel.onEarlier = () => this.#arm();
  }

  /** Monotonic milliseconds; what is scheduled next counts from here. */
  now(): number {
    this.wheel.nowMs = performance.now();
    return this.wheel.nowMs;
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timeout);
  }

  #arm(): void {
    clearTimeout(this.#timeout);
    this.#timeout = undefined;
    if (this.#stopped || this.wheel.wakeAtMs === Number.POSITIVE_INFINITY) return;
    const delayMs = Math.min(timerDelayMaxMs, Math.max(1, this.wheel.wakeAtMs - performance.now()));
    // Timers alone do not keep a process alive: listeners and sockets do.
    this.#timeout = setTimeout(() => {
      try {
        this.wheel.advance(performance.now());
      } catch (error) {
        if (this.#onError === undefined) throw error;
        this.#onError(error);
      } finally {
        this.#arm();
      }
    }, delayMs).unref();
  }
}
