/**
 * Lets long requests and answers take turns: all together they get one slice of each turn of the loop, however many they
 * are.
 */

import type { Clock } from "../env.js";
import { Slices } from "../scheduler/slices.js";
import type { MemberExchange } from "./guarded-exchange.js";

export class Turns {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #isDue = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a step for an exchange soon, unless that has ended: well below a millisecond of work. */
  take(exchange: MemberExchange, step: () => void): void {
    this.#waiting.push(() => {
      if (exchange.ended) return;
      try {
        step();
      } catch (error) {
        exchange.fail(error);
      }
    });
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#clock.defer(() => this.#run());
  }

  #run(): void {
    this.#isDue = false;
    const slices = new Slices(this.#clock);
    // Who comes again goes behind all others.
    while (!slices.isOver) {
      const step = this.#waiting.shift();
      if (step === undefined) return;
      step();
    }
    this.#schedule();
  }
}
