/**
 * How much may be proposed and not yet applied. Nothing overtakes inside the Raft log, so this bounds how long one flow's
 * writes delay another's. A flow that writes alone gets the largest window. While several write, the window is what the
 * cluster finishes within a few times the latency of an unloaded write, so it also fits slow disks and distant members.
 * On a busy machine that window is small, which costs throughput. That helps nobody unless a flow is greedy, so the window
 * has a much higher minimum otherwise. In an overload the window is what the cluster finishes within a part of the deadline.
 */

import { overload, writes } from "./limits.js";
import { WriteShares } from "./write-shares.js";

const { windowBytesMin, windowBytesMax, latencyFactor, targetMsMin, largeTargetMsMin, largeBytes, sharedForMs } =
  writes;

interface AppliedWrite {
  readonly bytes: number;
  /** When it was proposed, its own included. */
  readonly inFlightBytes: number;
  readonly proposedMs: number;
}

export class WriteWindow {
  readonly shares: WriteShares = new WriteShares();
  #sharedBytes: number = windowBytesMin;
  #sharedUntilMs = Number.NEGATIVE_INFINITY;
  /** The typical latency of a write with little ahead of it. */
  #unloadedMs = 1;
  #adjustedAtMs = Number.NEGATIVE_INFINITY;
  readonly #heartbeatMs: number;
  /** The latency to aim at in an overload, and otherwise 0. */
  #overloadTargetMs = 0;

  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  bytesAt(nowMs: number): number {
    if (this.#overloadTargetMs > 0) return this.#sharedBytes;
    if (nowMs >= this.#sharedUntilMs) return windowBytesMax;
    return this.shares.hasGreedyFlow ? this.#sharedBytes : Math.max(this.#sharedBytes, writes.evenWindowBytesMin);
  }

  /** See `Overload.missedMsAt`. */
  tick(missedMs: number): void {
    const targetMs = missedMs * overload.blamedShare;
    // A client whose deadlines are too short for the cluster must not slow the others down.
    this.#overloadTargetMs = targetMs < this.#heartbeatMs ? 0 : targetMs;
  }

  /** Another flow has written at that time. */
  shared(atMs: number): void {
    this.#sharedUntilMs = Math.max(this.#sharedUntilMs, atMs + sharedForMs);
  }

  /** `behindBytes`: what is still in flight. */
  applied(write: AppliedWrite, nowMs: number, behindBytes: number): void {
    const { inFlightBytes, proposedMs } = write;
    // One sample per round trip: earlier writes do not show the effect of the last adjustment.
    if (proposedMs < this.#adjustedAtMs) return;
    const latencyMs = Math.max(nowMs - proposedMs, 0.01);
    // The first write of a burst finds nothing ahead of it, but shares its batch with all the others.
    const isUnloaded = Math.max(inFlightBytes, behindBytes) <= windowBytesMin;
    // An election or a stalled disk must not count as typical.
    if (isUnloaded) this.#unloadedMs += (Math.min(latencyMs, 2 * this.#unloadedMs) - this.#unloadedMs) / 8;
    const leastMs = targetMsMin + (largeTargetMsMin - targetMsMin) * Math.min(1, write.bytes / largeBytes);
    const targetMs = Math.max(leastMs, latencyFactor * this.#unloadedMs, this.#overloadTargetMs);
    const bytes = this.#sharedBytes;
    // A write that met a mostly empty window says nothing about a full one.
    if (inFlightBytes < bytes / 2 && latencyMs <= targetMs) {
      if (isUnloaded) this.#adjustedAtMs = nowMs;
      return;
    }
    this.#adjustedAtMs = nowMs;
    const fitting = Math.min((inFlightBytes * targetMs) / latencyMs, 2 * bytes);
    // In an overload a round trip takes long, so there is no time for small steps.
    const step = this.#overloadTargetMs > 0 ? 1 / 2 : 1 / 4;
    this.#sharedBytes = Math.min(Math.max(bytes + (fitting - bytes) * step, windowBytesMin), windowBytesMax);
  }
}
