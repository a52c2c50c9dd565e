/**
 * Limits how long a peer may keep a connection waiting: for its preface, for the rest of a frame or header block, for
 * the next part of a message, and for a keepalive response. One timer per connection checks all of these every few
 * seconds.
 */
import type { FrameReader } from "./frame-reader.js";
import type { ConnectionLimits, LimitName } from "./limits.js";
import { ErrorCode } from "./protocol.js";
import type { TimerEntry, TimerWheel } from "./timer-wheel.js";

/** The connection that is being timed. */
export interface TimedConnection {
  nowMs: number;
  /** The peer's first SETTINGS have come. */
  readonly greeted: boolean;
  readonly over: boolean;
  readonly streamCount: number;
  fail(code: ErrorCode, why: string): void;
  lost(why: string): void;
  /**
   * Ends streams that have awaited their next bytes since `sinceMs` or earlier. Returns false if streams remain to be
   * checked.
   */
  failOwing(sinceMs: number): boolean;
  sendKeepalive(): void;
  review(): void;
  reportLimit(limit: LimitName): void;
}

/** A channel's own timer has the same deadline as the wait for the server's preface. Either may fire first. */
export const connectTimeoutReason = "connection timed out";

/** The pause between two parts of a check of very many streams. */
const nextPartMs = 50;

export class ConnectionTimeouts implements TimerEntry {
  // For the timer wheel.
  deadlineMs = 0;
  previousTimer: TimerEntry | undefined = undefined;
  nextTimer: TimerEntry | undefined = undefined;

  readonly #connection: TimedConnection;
  readonly #limits: ConnectionLimits;
  readonly #timers: TimerWheel;
  readonly #isServer: boolean;
  readonly #intervalMs: number;
  readonly #startedMs: number;
  #lastReadMs: number;
  /** When a frame or block was begun that is still unfinished; −1 = none. */
  #unfinishedSinceMs = -1;
  /** Which frame that is. */
  #unfinishedFrame = 0;
  #keepaliveSentMs = -1;

  constructor(
    connection: TimedConnection,
    config: { readonly limits: ConnectionLimits; readonly timers: TimerWheel; readonly isServer: boolean },
  ) {
    this.#connection = connection;
    this.#limits = config.limits;
    this.#timers = config.timers;
    this.#isServer = config.isServer;
    this.#intervalMs = lookInterval(config.limits);
    this.#startedMs = config.timers.nowMs;
    this.#lastReadMs = config.timers.nowMs;
  }

  start(): void {
    this.#timers.schedule(this, this.#connection.nowMs + this.#intervalMs);
  }

  stop(): void {
    this.#timers.cancel(this);
  }

  /** Called when bytes have arrived. */
  received(nowMs: number): void {
    this.#lastReadMs = nowMs;
    this.#keepaliveSentMs = -1;
  }

  /**
   * Called after the received bytes were parsed. Records since when the last frame or header block has been unfinished.
   */
  readUpTo({ midFrame, frameCount }: FrameReader, midBlock: boolean, nowMs: number): void {
    if (!midFrame && !midBlock) this.#unfinishedSinceMs = -1;
    // A busy peer's chunks all end in the middle of a frame, but each in a different one, which restarts the timeout.
    else if (this.#unfinishedSinceMs < 0 || (!midBlock && frameCount !== this.#unfinishedFrame)) {
      this.#unfinishedSinceMs = nowMs;
      this.#unfinishedFrame = frameCount;
    }
  }

  onDeadline(nowMs: number): void {
    const connection = this.#connection;
    const { prefaceTimeoutMs, headersTimeoutMs, bodyTimeoutMs } = this.#limits;
    connection.nowMs = nowMs;
    this.#timers.schedule(this, nowMs + this.#intervalMs);
    if (!connection.greeted) {
      if (nowMs - this.#startedMs < prefaceTimeoutMs) return;
      if (!this.#isServer) return connection.lost(connectTimeoutReason);
      connection.reportLimit("request-timeout");
      return connection.fail(ErrorCode.settingsTimeout, "no SETTINGS in time");
    }
    if (this.#unfinishedSinceMs >= 0 && nowMs - this.#unfinishedSinceMs >= headersTimeoutMs) {
      connection.reportLimit("request-timeout");
      return connection.fail(ErrorCode.enhanceYourCalm, "a frame was not finished in time");
    }
    const isWhole = bodyTimeoutMs === 0 || connection.failOwing(nowMs - bodyTimeoutMs);
    this.#lookForLife(nowMs);
    if (connection.over) return;
    if (isWhole) return connection.review();
    this.#timers.cancel(this);
    this.#timers.schedule(this, nowMs + nextPartMs);
  }

  #lookForLife(nowMs: number): void {
    const { keepalive } = this.#limits;
    if (this.#connection.over || keepalive.intervalMs === 0) return;
    if (this.#keepaliveSentMs >= 0) {
      if (keepalive.timeoutMs > 0 && nowMs - this.#keepaliveSentMs >= keepalive.timeoutMs) {
        this.#connection.lost("keepalive ping not acked within timeout");
      }
      return;
    }
    if (nowMs - this.#lastReadMs < keepalive.intervalMs) return;
    if (!this.#isServer && this.#connection.streamCount === 0 && !keepalive.permitWithoutStream) return;
    this.#keepaliveSentMs = nowMs;
    this.#connection.sendKeepalive();
  }
}

/** The check interval is a quarter of the shortest timeout, so that no timeout fires later than by that much. */
function lookInterval(limits: ConnectionLimits): number {
  const times = [limits.prefaceTimeoutMs, limits.headersTimeoutMs, limits.bodyTimeoutMs];
  times.push(limits.keepalive.intervalMs, limits.keepalive.timeoutMs);
  return Math.max(8, Math.min(5000, Math.min(...times.filter((time) => time > 0)) / 4));
}
