/** How fast a queue has been served during the last few ticks. */

/** The weight of one tick in the averages. */
const tickWeight = 1 / 8;

export class Throughput {
  #servedSinceTick = 0;
  #tickedAtMs: number | undefined;
  #servedPerTick = 0;
  #tickMs = 1;

  served(): void {
    this.#servedSinceTick++;
  }

  tick(nowMs: number): void {
    this.#servedPerTick += (this.#servedSinceTick - this.#servedPerTick) * tickWeight;
    this.#tickMs += (nowMs - (this.#tickedAtMs ?? nowMs) - this.#tickMs) * tickWeight;
    this.#servedSinceTick = 0;
    this.#tickedAtMs = nowMs;
  }

  /** How long so many more would take. It is infinite if nothing has been served. */
  msFor(count: number): number {
    return (count * this.#tickMs) / this.#servedPerTick;
  }
}
