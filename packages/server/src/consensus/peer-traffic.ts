/**
 * Decides which of Raft's messages go to the other members now, which go later, and which are left out. To Raft all of that
 * is a slow or lossy network, so it cannot affect safety. See docs/internals/peer-messages.md.
 */

import { type Message, MessageType, type NodeId, type RawNode } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";
import { coalesce } from "./coalesce.js";
import { CommitNotices, unawaitedResponse } from "./commit-notices.js";
import type { DiskStall } from "./disk-stall.js";
import { Pacing, type PacingLimits, quietResponse } from "./pacing.js";

export interface PeerTrafficEvents {
  send(messages: readonly Message[]): void;
  /** Whether clients wait for what this member applies next, apart from linearizable reads, which the leader hears of. */
  isAwaited?(): boolean;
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
  readonly #ports: PeerTrafficPorts;
  readonly #pacing: Pacing;
  readonly #notices: CommitNotices;
  #askAllTimer: Timer | undefined;

  constructor(ports: PeerTrafficPorts) {
    this.#ports = ports;
    this.#pacing = new Pacing(ports, ports.pacing);
    this.#notices = new CommitNotices({ clock: ports.clock, send: (notices) => this.#send(notices) }, ports.pacing);
  }

  /** Tells the leader which messages this follower can do without for a moment. */
  marked(message: Message, hasClients: boolean): Message {
    if (message.type === MessageType.heartbeatResp && !hasClients) return quietResponse(message);
    const isAcknowledgement = message.type === MessageType.appResp && !message.reject;
    return isAcknowledgement && this.#ports.events.isAwaited?.() === false ? unawaitedResponse(message) : message;
  }

  /** Sends the messages of a Ready. */
  send(messages: readonly Message[]): void {
    this.#send(this.#notices.filter(coalesce(messages)));
  }

  /** Sends the responses that have waited for a write. */
  respond(responses: readonly Message[]): void {
    this.#ports.events.send(coalesce(responses));
  }

  /** Called with a follower's request or heartbeat response, before Raft gets it. */
  heard(message: Message): void {
    if (this.#ports.isLeader()) this.#pacing.heard(message);
  }

  proposed(from: NodeId): void {
    this.#notices.proposed(from);
  }

  /** Called with each response to an append, after Raft has taken it. */
  acknowledged(response: Message, committedBefore: number): void {
    if (this.#ports.isLeader() && this.#notices.acknowledged(response)) this.#pacing.heard(response);
    if (this.#ports.raft.committed === committedBefore) return;
    this.#pacing.committed(response.from);
    this.#notices.committed();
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

  sendHeld(): void {
    this.#pacing.sendHeld();
  }

  release(): void {
    this.#pacing.release();
  }

  /** The next quorum may need a paced follower. */
  beforeConfChange(): void {
    this.#pacing.release();
    this.#notices.reset();
  }

  leadershipEnded(): void {
    this.#pacing.end();
    this.#notices.reset();
  }

  stop(): void {
    this.leadershipEnded();
    this.#askAllTimer?.cancel();
  }

  /** A suspended leader sends nothing, so that the other members elect a new one. */
  #send(messages: readonly Message[]): void {
    if (!this.#ports.isLeader() || !this.#ports.stall.isSuspended) this.#ports.events.send(messages);
  }
}
