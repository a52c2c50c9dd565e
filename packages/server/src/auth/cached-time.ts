import type { Clock } from "../env.js";

/** A time that is read once per event-loop iteration, because most requests need it. */
export class CachedTime {
  readonly #clock: Pick<Clock, "defer">;
  readonly #read: () => number;
  #ms: number | undefined;

  constructor(clock: Pick<Clock, "defer">, read: () => number) {
    this.#clock = clock;
    this.#read = read;
  }

  get ms(): number {
    if (this.#ms === undefined) {
      this.#ms = this.#read();
      this.#clock.defer(this.#forget);
    }
    return this.#ms;
  }

  readonly #forget = (): void => {
    this.#ms = undefined;
  };
}
