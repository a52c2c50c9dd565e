/**
 * How much may be proposed and not yet applied. Nothing overtakes inside the Raft log, so this bounds how long one flow's writes
 * delay another's, and keeps a backlog in the write queue, where the overload rule sees it. The limit follows the latency.
 * A small limit costs throughput, so it holds only beside a greedy flow and in an overload.
 */

import type { Clock } from "../env.js";
import type { Flow } from "./fair-queue.js";
import { overload, writes } from "./limits.js";
import { schedulerOf } from "./scheduler.js";

const { windowBytesMin, windowBytesMax, targetMsMin, largeTargetMsMin, largeBytes, latencyFactor } = writes;

type Writer = { bytes: number; atMs: number };
const nobody: Writer = { bytes: Number.POSITIVE_INFINITY, atMs: 0 };

export class WriteLimit {
  readonly #clock: Pick<Clock, "idleMs">;
  readonly #heartbeatMs: number;
  #runningShare = 1;
  #idleShare = 0;
  /** The latency to aim at in an overload, and otherwise 0. */
  #overloadMs = 0;
  /** What the cluster finishes within the target latency. */
  #fittingBytes: number = windowBytesMin;
  /** The last sample, and what other members have written since. */
  readonly #last = { atMs: Number.NEGATIVE_INFINITY, latencyMs: 0, idleMs: 0, othersBytes: 0 };
  /** When the oldest write in flight was proposed, or a little earlier. */
  oldestMs = 0;
  /** The typical latency of a write with little ahead of it. */
  #unloadedMs = 1;
  /** The writes that were applied lately, and the CPU time that took. */
  readonly #applied: { bytes: number; ms: number } = { bytes: windowBytesMin, ms: 0 };
  #applyFactor = 1;
  /** What each has lately written. A number stands for another member, which limits its own flows. */
  readonly #writers = new Map<Flow | number, Writer>();
  /** As of the last tick. A writer that has come since may be lighter. */
  #lightest: Writer = nobody;
  #newest: Writer = nobody;
  #hasGreedyFlow = false;

  constructor(clock: Pick<Clock, "idleMs">) {
    this.#clock = clock;
    this.#heartbeatMs = schedulerOf(clock)?.budget.capMs ?? 100;
  }

  /** The last write may overshoot it, so one of any size passes. */
  bytesAt(nowMs: number): number {
    const evenBytes = this.#writers.size > 1 ? writes.evenWindowBytesMin : windowBytesMax;
    const isTight = this.#hasGreedyFlow || this.#overloadMs > 0;
    const leastBytes = isTight ? this.#leastBytes(nowMs - this.oldestMs) : evenBytes;
    return Math.min(Math.max(this.#fittingBytes, leastBytes), this.#applyFactor * this.#applyBytes);
  }

  wrote(name: Flow | number, bytes: number, atMs: number): void {
    if (typeof name === "number" && this.#writers.size === 0) return;
    const writer = this.#writers.get(name) ?? { bytes: 0, atMs };
    if (writer.bytes === 0) {
      if (this.#newest.bytes < this.#lightest.bytes) this.#lightest = this.#newest;
      this.#newest = writer;
      if (this.#writers.size < writes.writersMax) this.#writers.set(name, writer);
    }
    writer.bytes += bytes;
    writer.atMs = atMs;
    if (typeof name === "number") this.#last.othersBytes += bytes;
    else this.#hasGreedyFlow ||= this.#isGreedy(writer.bytes);
  }

  /** `inFlightBytes` is the most that was in flight with the write. */
  applied(bytes: number, inFlightBytes: number, proposedMs: number, nowMs: number, applyMs: number): void {
    this.oldestMs = proposedMs;
    this.#applied.bytes += bytes;
    // One mass delete must not make all writes look slow for long.
    this.#applied.ms += Math.min(applyMs, this.#heartbeatMs) * this.#runningShare;
    const last = this.#last;
    // One sample per round trip: earlier writes do not show the effect of the last one.
    if (proposedMs < last.atMs) return;
    const [latencyMs, idleMs] = [Math.max(nowMs - proposedMs, 0.01), this.#clock.idleMs?.() ?? 0];
    const idleShare = (idleMs - last.idleMs) / Math.max(nowMs - last.atMs, latencyMs);
    this.#idleShare = idleShare;
    // An election or a stalled disk delays one round trip, and must not count as typical.
    const lastingMs = Math.min(latencyMs, last.latencyMs);
    if (inFlightBytes - bytes - writes.expressBytesMax <= this.#leastBytes(latencyMs)) {
      // Only the latency counts that the load cannot explain: not this member's work, nor that for more than three small windows.
      const allBytes = inFlightBytes + (last.othersBytes * latencyMs) / Math.max(nowMs - last.atMs, latencyMs);
      const share = (inFlightBytes <= windowBytesMin ? 1 : idleShare) * Math.min(1, (3 * windowBytesMin) / allBytes);
      this.#unloadedMs += (share * lastingMs - this.#unloadedMs) / 2;
    }
    const leastMs = targetMsMin + (largeTargetMsMin - targetMsMin) * Math.min(1, bytes / largeBytes);
    const targetMs = Math.max(leastMs, this.#overloadMs, this.#unloadedMs * (this.#overloadMs > 0 ? 2 : latencyFactor));
    const before = this.#fittingBytes;
    // A write that met a mostly empty window says nothing about a full one.
    if (inFlightBytes >= before / 2 || latencyMs > targetMs) {
      const fitting = Math.min((inFlightBytes * targetMs) / latencyMs, 2 * before);
      this.#fittingBytes = Math.min(Math.max((before + fitting) / 2, windowBytesMin), windowBytesMax);
    }
    // A member that is mostly idle with a full window waits for disks or links, and needs more writes in flight.
    const isHeldBack = idleShare > 1 / 2 && 2 * inFlightBytes >= this.#applyFactor * this.#applyBytes;
    this.#applyFactor = isHeldBack ? latencyFactor * this.#applyFactor : Math.max(1, 0.75 * this.#applyFactor);
    last.atMs = nowMs;
    last.latencyMs = latencyMs;
    last.idleMs = idleMs;
    last.othersBytes = 0;
  }

  /** See `Overload.missedMsAt`. */
  tick(nowMs: number, missedMs: number): void {
    // A client whose deadlines are too short for the cluster must not slow the others down.
    this.#overloadMs = missedMs * overload.blamedShare < this.#heartbeatMs ? 0 : missedMs * overload.blamedShare;
    // Asking costs a system call, which a member without writes need not make.
    this.#runningShare = this.#writers.size > 0 ? (schedulerOf(this.#clock)?.budget.runningShare() ?? 1) : 1;
    this.#lightest = this.#newest = nobody;
    let largestBytes = 0;
    for (const [name, writer] of this.#writers) {
      writer.bytes *= writes.keptPerTick;
      if (nowMs - writer.atMs >= writes.sharedForMs) this.#writers.delete(name);
      else if (writer.bytes < this.#lightest.bytes) this.#lightest = writer;
      if (typeof name === "string") largestBytes = Math.max(largestBytes, writer.bytes);
    }
    // Other members matter only while this one has writers.
    if (largestBytes === 0) this.#writers.clear();
    const applied = this.#applied;
    if (applied.ms > 8 * this.#heartbeatMs || applied.bytes > 16 * windowBytesMax)
      Object.assign(applied, { bytes: applied.bytes / 2, ms: applied.ms / 2 });
    this.#hasGreedyFlow = this.#isGreedy(largestBytes);
  }

  /** What the member applies in half a heartbeat interval. Thousands of lease grants are few bytes, and may take seconds. */
  get #applyBytes(): number {
    const bytes = (this.#applied.bytes * this.#heartbeatMs * this.#runningShare) / (2 * this.#applied.ms);
    return Math.max(bytes, writes.expressBytesMax);
  }

  /** Outside an overload a steady rate passes at any latency, so disks that become slow stop no writer that they could serve. */
  #leastBytes(latencyMs: number): number {
    // A member without idle time may be at its capacity, and the rate must stay below that.
    const share = this.#runningShare * Math.max(1 / 4, this.#idleShare);
    const bytesPerMs = this.#overloadMs > 0 ? 0 : writes.steadyBytesPerMs * share;
    return Math.min(Math.max(windowBytesMin, latencyMs * bytesPerMs), writes.evenWindowBytesMin);
  }

  #isGreedy(bytes: number): boolean {
    return bytes >= windowBytesMin && bytes > writes.greedyFactor * Math.min(this.#lightest.bytes, this.#newest.bytes);
  }
}
