/**
 * A commit notice is an append without entries, by which a leader announces a new commit index. While writes keep coming,
 * a follower at which nobody waits for that index gets it with the next append instead, which saves both members a
 * wake-up. To Raft that is a slow network, so it cannot affect safety. See docs/internals/peer-messages.md.
 */

import { createMessage, type Message, MessageType, type NodeId } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";
import type { PacingLimits } from "./pacing.js";

/** The `rejectHint` of an acknowledgement from a follower at which nobody waits. Raft reads that field only in a rejection. */
const unawaitedSign = 1;

export function unawaitedResponse({ type, from, to, term, index }: Message): Message {
  return createMessage({ type, from, to, term, index, rejectHint: unawaitedSign });
}

export interface CommitNoticePorts {
  readonly clock: Pick<Clock, "now" | "setTimer">;
  /** Sends notices that no append has replaced in time. */
  send(messages: readonly Message[]): void;
}

export class CommitNotices {
  readonly #ports: CommitNoticePorts;
  readonly #heldMsMax: number;
  /** The followers whose last acknowledgement said that nobody waits there. */
  readonly #unawaited = new Set<NodeId>();
  readonly #held = new Map<NodeId, Message>();
  #timer: Timer | undefined;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the next messages announce a commit that followed closely on the one before. */
  #mayHold = false;

  constructor(ports: CommitNoticePorts, { heldMsMax }: PacingLimits) {
    this.#ports = ports;
    this.#heldMsMax = heldMsMax;
  }

  /**
   * Called with each response to an append. Returns true if somebody has begun to wait at that follower. Go members and
   * earlier releases never set the sign.
   */
  acknowledged({ from, reject, rejectHint }: Message): boolean {
    if (!reject && rejectHint === unawaitedSign) {
      this.#unawaited.add(from);
      return false;
    }
    if (this.#held.has(from)) this.#sendHeld();
    return this.#unawaited.delete(from);
  }

  /** A follower has forwarded a proposal, whose client waits there. Its acknowledgements say so from now on. */
  proposed(from: NodeId): void {
    this.#unawaited.delete(from);
  }

  /** The commit index has risen. An occasional write is announced at once, because no append is likely to follow it. */
  committed(): void {
    const nowMs = this.#ports.clock.now();
    this.#mayHold = nowMs - this.#committedAtMs < 2 * this.#heldMsMax;
    this.#committedAtMs = nowMs;
  }

  /** Returns what is to be sent now in place of `messages`. */
  filter(messages: readonly Message[]): readonly Message[] {
    const sent: Message[] = [];
    for (const message of messages) {
      const { type, to } = message;
      if (type !== MessageType.app) {
        // A follower that asked for a read index, or that is to take over, needs the commit index now.
        const notice = type === MessageType.heartbeat ? undefined : this.#take(to);
        if (notice !== undefined) sent.push(notice);
        sent.push(message);
      } else if (this.#mayHold && message.entries.length === 0 && this.#unawaited.has(to)) {
        this.#held.set(to, message);
      } else {
        this.#take(to);
        sent.push(message);
      }
    }
    this.#mayHold = false;
    if (this.#held.size === 0) this.#stopTimer();
    else this.#timer ??= this.#ports.clock.setTimer(this.#heldMsMax, () => this.#sendHeld());
    return sent;
  }

  /** Sends what is held and forgets the followers. Called when they may have changed, and when leadership ends. */
  reset(): void {
    this.#sendHeld();
    this.#unawaited.clear();
  }

  #take(to: NodeId): Message | undefined {
    const notice = this.#held.get(to);
    this.#held.delete(to);
    return notice;
  }

  #sendHeld(): void {
    const notices = [...this.#held.values()];
    this.#held.clear();
    this.#stopTimer();
    if (notices.length > 0) this.#ports.send(notices);
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
