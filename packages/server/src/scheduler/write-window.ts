/**
 * How much may be proposed and not yet applied. Nothing overtakes inside the Raft log, so this bounds how long one flow's
 * writes delay another's. A flow that writes alone gets the largest window. While several write, the window is what the
 * cluster finishes within a few times the latency of an unloaded write, so it also fits slow disks and distant members.
 * On a busy machine that window is small, which costs throughput. That helps nobody unless a flow is greedy, so the window
 * has a much higher minimum otherwise.
 */

import { overload, writes } from "./limits.js";
import { WriteShares } from "./write-shares.js";

const { windowBytesMin, windowBytesMax, latencyFactor, targetMsMin, largeTargetMsMin, largeBytes, sharedForMs } =
  writes;

/** The speed of apply is averaged over about so many windows. */
const appliedWindows = 4;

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

  readonly #applyMsMax: number;
  /** The writes that were applied lately, and how long that took. A new member starts as if they had taken no time. */
  readonly #recent: { bytes: number; ms: number } = { bytes: windowBytesMin, ms: 0 };
  /** What takes `#applyMsMax` to apply. */
  #appliableBytes: number = windowBytesMax;
  /** See `Overload.missedMsAt`. */
  #missedMs = 0;

  constructor(heartbeatMs = 100) {
    this.#applyMsMax = heartbeatMs / 2;
  }

  bytesAt(nowMs: number, missedMs: number): number {
    this.#missedMs = missedMs;
    return Math.min(this.#appliableBytes, this.#fairBytesAt(nowMs));
  }

  #fairBytesAt(nowMs: number): number {
    if (this.#missedMs > 0) return this.#sharedBytes;
    if (nowMs >= this.#sharedUntilMs) return windowBytesMax;
    return this.shares.hasGreedyFlow ? this.#sharedBytes : Math.max(this.#sharedBytes, writes.evenWindowBytesMin);
  }

  applyTook(bytes: number, ms: number): void {
    const recent = this.#recent;
    recent.bytes += bytes;
    // One mass delete must not make all writes look slow for long.
    recent.ms += Math.min(ms, 2 * this.#applyMsMax);
    this.#appliableBytes = Math.max((recent.bytes * this.#applyMsMax) / recent.ms, writes.expressBytesMax);
    if (recent.ms < appliedWindows * this.#applyMsMax && recent.bytes < appliedWindows * windowBytesMax) return;
    recent.bytes /= 2;
    recent.ms /= 2;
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
    const targetMs = Math.max(leastMs, latencyFactor * this.#unloadedMs, this.#missedMs * overload.blamedShare);
    const bytes = this.#sharedBytes;
    // A write that met a mostly empty window says nothing about a full one.
    if (inFlightBytes < bytes / 2 && latencyMs <= targetMs) {
      if (isUnloaded) this.#adjustedAtMs = nowMs;
      return;
    }
    this.#adjustedAtMs = nowMs;
    const fitting = Math.min((inFlightBytes * targetMs) / latencyMs, 2 * bytes);
    const leastBytes = Math.min(
      windowBytesMin,
      this.#missedMs > 0 ? writes.overloadedCountMin * write.bytes : Infinity,
    );
    // In an overload a round trip takes long, so there is no time for small steps.
    const step = this.#missedMs > 0 ? 1 / 2 : 1 / 4;
    this.#sharedBytes = Math.min(Math.max(bytes + (fitting - bytes) * step, leastBytes), windowBytesMax);
  }
}
