/** A rate limit: `burst` at once, `perSecond` in the long run. */
export class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  #tokens: number;
  #updatedMs: number;

  constructor(burst: number, perSecond: number, nowMs: number) {
    this.#burst = burst;
    this.#perMs = perSecond / 1000;
    this.#tokens = burst;
    this.#updatedMs = nowMs;
  }

  /** Takes one, or `cost`, for which it may go into debt; false when there is none left. */
  take(nowMs: number, cost = 1): boolean {
    this.#refill(nowMs);
    if (this.#tokens < 1) return false;
    this.#tokens -= cost;
    return true;
  }

  /** Takes one, even if there is none. Returns the milliseconds until the debt is repaid; 0 without debt. */
  borrow(nowMs: number): number {
    this.#refill(nowMs);
    this.#tokens--;
    return this.#tokens < 0 ? -this.#tokens / this.#perMs : 0;
  }

  #refill(nowMs: number): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#updatedMs) * this.#perMs);
    this.#updatedMs = nowMs;
  }
}
