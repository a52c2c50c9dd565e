/**
 * Sends periodic progress notifications when they are due. The member's ticks alone would round every interval up to a
 * multiple of the heartbeat interval, so a timer serves those that are due before the next tick.
 */

import type { WatchHub } from "@etcd-ts/store";
import type { Clock, Timer } from "../env.js";

/** Streams that are due within this time of each other share a timer. */
const delayMsMin = 5;

export interface ProgressPorts {
  readonly clock: Pick<Clock, "now" | "setTimer">;
  readonly hub: Pick<WatchHub, "nextTickMs" | "tick">;
  readonly heartbeatMs: number;
  took(ms: number): void;
}

export class ProgressTimer {
  readonly #ports: ProgressPorts;
  #timer: Timer | undefined;

  constructor(ports: ProgressPorts) {
    this.#ports = ports;
  }

  /** The member calls this at each of its ticks. */
  tick(nowMs: number): void {
    const { clock, hub, heartbeatMs } = this.#ports;
    this.cancel();
    if (hub.nextTickMs() <= nowMs) {
      hub.tick(nowMs);
      this.#ports.took(clock.now() - nowMs);
    }
    const delayMs = Math.max(Math.ceil(hub.nextTickMs() - nowMs), delayMsMin);
    if (delayMs < heartbeatMs) this.#timer = clock.setTimer(delayMs, () => this.tick(clock.now()));
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
