/**
 * The TLS handshakes that wait for their lane. The kernel's backlog serves the oldest connection first, whose client is about to
 * give up if more arrive than can be served. Accepting costs little, so the handshakes wait here instead. Once a client has
 * waited in vain, the newest goes first until none is left. Nobody is refused.
 */

import type { BudgetClock, TimeBudget } from "../core/time-budget.js";

/** A client that leaves sooner has a short timeout, or has found another server, as gRPC's Go client does after 250 ms. */
const patienceMsMin = 1000;
/** What a handshake is charged, since its work is spread over callbacks and cannot be timed. */
const handshakeMs = 2;

export class HandshakeQueue {
  readonly #clock: Pick<BudgetClock, "now">;
  readonly #budget: TimeBudget;
  /** Addresses take turns, so that a probe from another machine gets through. Each list has the oldest first. */
  readonly #byAddress = new Map<string, (() => void)[]>();
  #count = 0;
  #hasTurnDue = false;
  #isNewestFirst = false;

  constructor(clock: Pick<BudgetClock, "now">, budget: TimeBudget) {
    this.#clock = clock;
    this.#budget = budget;
  }

  /**
   * Returns the function to call when the connection has closed. Above `waitingMax`, a handshake begins for each new one, so that
   * the rest stays in the kernel's backlog.
   */
  add(address: string, waitingMax: number, begin: () => void): () => void {
    const sinceMs = this.#clock.now();
    const list = this.#byAddress.get(address) ?? [];
    this.#byAddress.set(address, list);
    list.push(begin);
    if (++this.#count > waitingMax || this.#budget.admits("handshakes")) this.#beginNext();
    this.#awaitTurn();
    return () => {
      if (!list.includes(begin)) return;
      this.#isNewestFirst ||= this.#clock.now() - sinceMs >= patienceMsMin;
      this.#take(address, list, list.indexOf(begin));
    };
  }

  #awaitTurn(): void {
    if (this.#hasTurnDue || this.#count === 0) return;
    this.#hasTurnDue = true;
    this.#budget.wait("handshakes", () => {
      this.#hasTurnDue = false;
      this.#beginNext();
      this.#awaitTurn();
    });
  }

  #beginNext(): void {
    const [[address, list] = ["", undefined]] = this.#byAddress;
    if (list === undefined) return;
    this.#byAddress.delete(address);
    this.#byAddress.set(address, list);
    this.#budget.charge("handshakes", handshakeMs);
    this.#take(address, list, this.#isNewestFirst ? -1 : 0)?.();
  }

  #take(address: string, list: (() => void)[], at: number): (() => void) | undefined {
    if (list.length === 1) this.#byAddress.delete(address);
    if (--this.#count === 0) this.#isNewestFirst = false;
    return list.splice(at, 1)[0];
  }
}
