/**
 * Keeps range responses within the response budget. The proxy reads from the members faster than a client may read from the
 * proxy, and learns the size of a response only when it has all of it. So a large response for which there is no room is
 * dropped and its range read again later, one at a time for each connection. That is safe: a range changes nothing.
 */

import type { PeerInfo, ServerCall } from "@etcd-ts/grpc";
import type { ResponseBudget } from "@etcd-ts/server/internal";

/** A smaller response is always passed on. */
const largeResponseBytes = 64 * 1024;

export class RangePacer {
  readonly #budget: ResponseBudget;
  /** The last repetition in line, by connection. */
  readonly #last = new WeakMap<PeerInfo, Promise<void>>();

  constructor(budget: ResponseBudget) {
    this.#budget = budget;
  }

  fits(call: ServerCall, responseBytes: number): boolean {
    return responseBytes < largeResponseBytes || this.#budget.hasRoomFor(call);
  }

  /**
   * Calls `repeat` when those before it are done and there is room. Resolves to false when the budget has refused it.
   * `signal` is aborted when the call is cancelled.
   */
  async inLine(call: ServerCall, signal: AbortSignal, repeat: () => Promise<unknown>): Promise<boolean> {
    const before = this.#last.get(call.peer);
    let leave = (): void => undefined;
    this.#last.set(
      call.peer,
      new Promise((resolve) => {
        leave = resolve;
      }),
    );
    try {
      await before;
      if (call.ended || !(await this.#room(call, signal))) return false;
      await repeat();
      return true;
    } finally {
      leave();
    }
  }

  #room(call: ServerCall, signal: AbortSignal): Promise<boolean> | boolean {
    if (this.#budget.hasRoomFor(call)) return true;
    return new Promise((resolve) => {
      signal.addEventListener("abort", () => resolve(false));
      this.#budget.waitForRoom(call, 0, { goOn: () => resolve(true), refuse: () => resolve(false) });
    });
  }
}
