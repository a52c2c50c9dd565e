/**
 * Decides which of Raft's messages go to the other members now, which go later, and which are left out. To Raft all of that
 * is a slow or lossy network, so it cannot affect safety. See docs/internals/peer-messages.md.
 */

import { type Message, MessageType, type RawNode } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";
import { coalesce } from "./coalesce.js";
import type { DiskStall } from "./disk-stall.js";
import { Pacing, type PacingLimits } from "./pacing.js";
import { withQuietMark } from "./quiet.js";

export interface PeerTrafficEvents {
  send(messages: readonly Message[]): void;
  /** See quiet.ts. */
  isQuiet(): boolean;
}

export interface PeerTrafficPorts {
  readonly raft: RawNode;
  readonly clock: Pick<Clock, "now" | "setTimer">;
  readonly events: PeerTrafficEvents;
  readonly stall: Pick<DiskStall, "isSuspended">;
  readonly pacing: PacingLimits;
  isLeader(): boolean;
  /** Raft may have messages to send. */
  released(): void;
}

/** A read that the chosen quorum has not confirmed after this long is sent to all voters. */
const askAllAfterMs = 5;

export class PeerTraffic {
  readonly pacing: Pacing;
  readonly #ports: PeerTrafficPorts;
  #askAllTimer: Timer | undefined;

  constructor(ports: PeerTrafficPorts) {
    this.#ports = ports;
    this.pacing = new Pacing({ ...ports, send: (notices) => this.#send(notices) }, ports.pacing);
  }

  /** Tells the leader which messages this follower can do without for a moment. */
  marked(message: Message): Message {
    return message.type === MessageType.appResp && this.#ports.events.isQuiet() ? withQuietMark(message) : message;
  }

  /** Sends the messages of a Ready. */
  send(messages: readonly Message[]): void {
    this.#send(this.pacing.filter(coalesce(messages)));
  }

  /** Sends the responses that have waited for a write. */
  respond(responses: readonly Message[]): void {
    this.#ports.events.send(coalesce(responses));
  }

  /** Called with each response to an append, after Raft has taken it. */
  acknowledged(response: Message, committedBefore: number): void {
    if (!this.#ports.isLeader()) return;
    this.pacing.acknowledged(response);
    if (this.#ports.raft.committed > committedBefore) this.pacing.committed(response.from);
  }

  /** Keeps a slow or failed follower from delaying reads until the next heartbeat. */
  watchReadQuorum(): void {
    if (this.#ports.raft.hasUnaskedVoters) {
      this.#askAllTimer ??= this.#ports.clock.setTimer(askAllAfterMs, () => {
        this.#askAllTimer = undefined;
        this.#ports.raft.askAllVoters();
        this.#ports.released();
      });
    } else {
      this.#askAllTimer?.cancel();
      this.#askAllTimer = undefined;
    }
  }

  stop(): void {
    this.pacing.reset();
    this.#askAllTimer?.cancel();
  }

  /** A suspended leader sends nothing, so that the other members elect a new one. */
  #send(messages: readonly Message[]): void {
    if (!this.#ports.isLeader() || !this.#ports.stall.isSuspended) this.#ports.events.send(messages);
  }
}
