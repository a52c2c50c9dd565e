/**
 * Proposals of other members that arrive while this one cannot give them to a leader, as during a leadership transfer.
 * Raft would drop them silently, and their clients would wait for a timeout. No log has them yet, so passing each on
 * once cannot apply it twice; one that is bound to a term is kept only in case that term continues. Beyond the limits
 * they are dropped as Raft would have.
 */

import type { Message } from "@etcd-ts/raft";
import { waitLimits } from "../scheduler/limits.js";

export class ForwardedProposals {
  #held: { readonly message: Message; readonly bytes: number; readonly untilMs: number }[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** `untilMs` is monotonic. */
  hold(message: Message, untilMs: number): void {
    const bytes = message.entries.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
    if (this.#held.length >= waitLimits.forwardedMessages || this.#bytes + bytes > waitLimits.forwardedBytes) return;
    this.#held.push({ message, bytes, untilMs });
    this.#bytes += bytes;
  }

  dropExpired(nowMs: number): void {
    this.#held = this.#held.filter(({ untilMs }) => untilMs > nowMs);
    this.#bytes = this.#held.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Removes and returns those whose time has not passed, in the order of their arrival. */
  take(nowMs: number): readonly Message[] {
    this.dropExpired(nowMs);
    this.#bytes = 0;
    return this.#held.splice(0).map(({ message }) => message);
  }
}
