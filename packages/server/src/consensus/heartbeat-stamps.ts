/**
 * Tells a leader when it sent the heartbeat that a follower responds to. The response itself may have been delayed until
 * another member leads.
 *
 * Every follower, also one of Go etcd, returns a heartbeat's context unchanged. The leader appends its clock to the context
 * of one heartbeat per tick and follower, and removes it again before Raft sees the response.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import type { Clock } from "../env.js";

/** Raft's own context is absent or has this length. */
const raftContextBytes = 8;
const stampBytes = 6;

export class HeartbeatStamps {
  readonly #clock: Pick<Clock, "now">;
  #isDue = false;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Call this before Raft's tick. The heartbeats of reads between two ticks need no stamp. */
  ticked(): void {
    this.#isDue = true;
  }

  stamped(messages: readonly Message[]): readonly Message[] {
    if (!this.#isDue || !messages.some(({ type }) => type === MessageType.heartbeat)) return messages;
    this.#isDue = false;
    const nowMs = Math.floor(this.#clock.now());
    return messages.map((message) => {
      if (message.type !== MessageType.heartbeat) return message;
      const start = message.context?.length ?? 0;
      const context = new Uint8Array(start + stampBytes);
      if (message.context !== undefined) context.set(message.context);
      for (let i = 0; i < stampBytes; i++) context[start + i] = Math.floor(nowMs / 256 ** i) % 256;
      return { ...message, context };
    });
  }
}

/** Splits a heartbeat response into what Raft expects, and the monotonic time of its heartbeat if that had a stamp. */
export function unstamped(response: Message): { readonly response: Message; readonly sentAtMs?: number } {
  const { context } = response;
  const start = (context?.length ?? 0) - stampBytes;
  if (context === undefined || (start !== 0 && start !== raftContextBytes)) return { response };
  const sentAtMs = context.subarray(start).reduceRight((sum, byte) => sum * 256 + byte, 0);
  return { response: { ...response, context: start === 0 ? undefined : context.subarray(0, start) }, sentAtMs };
}
