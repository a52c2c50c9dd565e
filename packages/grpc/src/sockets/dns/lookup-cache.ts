/** Keeps one lookup in flight per name, and falls back on the last good result while DNS is slow or failing. */

import { clearTimeout, setTimeout } from "../real-timers.js";

/** How long callers wait for a fresh result when there is an older one. */
const freshWaitMs = 250;
/** Names whose last result is kept; the least recently resolved one is dropped. */
const namesMax = 4096;

export class LookupCache<Result> {
  readonly #lookUp: (name: string) => Promise<Result>;
  readonly #inFlight: Map<string, Promise<Result>> = new Map();
  readonly #lastGood: Map<string, Result> = new Map();

  /** `lookUp` rejects with the code ENOTFOUND when the name does not exist, which also ends the use of its last result. */
  constructor(lookUp: (name: string) => Promise<Result>) {
    this.#lookUp = lookUp;
  }

  /** Starts a lookup unless one is in flight, so a changed address is noticed at once. */
  get(name: string): Promise<Result> {
    let result = this.#inFlight.get(name);
    if (result === undefined) {
      result = this.#start(name);
      this.#inFlight.set(name, result);
    }
    return result;
  }

  #start(name: string): Promise<Result> {
    const known = this.#lastGood.get(name);
    return new Promise((resolve, reject) => {
      const timer = known === undefined ? undefined : setTimeout(resolve, freshWaitMs, known).unref();
      const finish = (): void => {
        clearTimeout(timer);
        this.#inFlight.delete(name);
      };
      this.#lookUp(name).then(
        (result) => {
          finish();
          this.#remember(name, result);
          resolve(result);
        },
        (error: NodeJS.ErrnoException) => {
          finish();
          if (known !== undefined && error.code !== "ENOTFOUND") return resolve(known);
          this.#lastGood.delete(name);
          reject(error);
        },
      );
    });
  }

  #remember(name: string, result: Result): void {
    this.#lastGood.delete(name);
    this.#lastGood.set(name, result);
    const [oldest] = this.#lastGood.keys();
    if (this.#lastGood.size > namesMax && oldest !== undefined) this.#lastGood.delete(oldest);
  }
}
