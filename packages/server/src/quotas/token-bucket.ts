/** A rate limit that allows a burst of one second. What is taken may exceed what is there; the debt is paid off first. */
export class TokenBucket {
  readonly #perSecond: number;
  #tokens: number;
  #updatedMs: number;

  constructor(perSecond: number, nowMs: number) {
    this.#perSecond = perSecond;
    this.#tokens = perSecond;
    this.#updatedMs = nowMs;
  }

  /** Returns the milliseconds until there is a token; 0 if there is one. */
  waitMs(nowMs: number): number {
    const earned = (Math.max(0, nowMs - this.#updatedMs) * this.#perSecond) / 1000;
    this.#tokens = Math.min(this.#perSecond, this.#tokens + earned);
    this.#updatedMs = Math.max(nowMs, this.#updatedMs);
    return this.#tokens >= 1 ? 0 : Math.ceil(((1 - this.#tokens) * 1000) / this.#perSecond);
  }

  take(tokens: number): void {
    this.#tokens -= tokens;
  }
}
