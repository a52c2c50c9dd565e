/** What a peer may send that costs work and serves no request: stream errors, abandoned streams and frames without effect. */
import type { ConnectionLimits, LimitName } from "./limits.js";
import { ErrorCode } from "./protocol.js";
import { TokenBucket } from "./token-bucket.js";

/** The guarded connection. */
export interface FloodGuardOwner {
  readonly nowMs: number;
  readonly over: boolean;
  /** How long the socket should not be read. */
  readDelayMs: number;
  reportLimit(limit: LimitName): void;
  fail(code: ErrorCode, why: string): void;
}

export class FloodGuard {
  readonly #owner: FloodGuardOwner;
  readonly #resets: TokenBucket;
  readonly #abandoned: TokenBucket;
  readonly #idleFrames: TokenBucket;

  constructor(owner: FloodGuardOwner, limits: ConnectionLimits) {
    const { abandonedBurst = Number.POSITIVE_INFINITY, abandonedPerSecond = 0 } = limits;
    this.#owner = owner;
    this.#resets = new TokenBucket(limits.resetBurst, limits.resetsPerSecond, owner.nowMs);
    this.#abandoned = new TokenBucket(abandonedBurst, abandonedPerSecond, owner.nowMs);
    this.#idleFrames = new TokenBucket(limits.idleFrameBurst, limits.idleFramesPerSecond, owner.nowMs);
  }

  countStreamError(): void {
    if (this.#owner.over || this.#resets.take(this.#owner.nowMs)) return;
    this.#owner.reportLimit("stream-errors");
    this.#owner.fail(ErrorCode.enhanceYourCalm, "too many stream resets");
  }

  /** A client with short deadlines looks like a rapid-reset flood (CVE-2023-44487), so it is slowed down, not closed. */
  countAbandoned(): void {
    this.#owner.readDelayMs = this.#abandoned.borrow(this.#owner.nowMs);
  }

  /** False: there were too many, and the connection has failed with `why`. `cost` is in frames without effect. */
  countIdleFrame(cost = 1, why = "too many frames without effect"): boolean {
    if (this.#idleFrames.take(this.#owner.nowMs, cost)) return true;
    this.#owner.reportLimit("ineffective-frames");
    this.#owner.fail(ErrorCode.enhanceYourCalm, why);
    return false;
  }
}
