/**
 * Keeps the only remaining voter from leading while a removed leader of Go etcd may still serve reads.
 *
 * Go's Raft confirms a read without asking anybody if the cluster has one voter, even if that voter is another member.
 * So such a leader serves its old state until its process ends. See docs/internals/consensus.md.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import type { Clock, Logger } from "../env.js";

/** Go etcd stops so long after it has applied its own removal. Source: etcd server.go, stopWithDelay. */
const goStopDelayMs = 1000;

export interface DepartingLeaderPorts {
  readonly memberId: bigint;
  readonly clock: Pick<Clock, "now">;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  voters(): readonly bigint[];
  /** Whether a peer has shown that it runs etcd-ts. */
  isOurs(id: bigint): boolean;
  /** See `FastFailoverPorts`. */
  probe(id: bigint, done: (isRefused: boolean) => void): void;
  campaign(): void;
}

export class DepartingLeader {
  readonly #ports: DepartingLeaderPorts;
  /** The last leader that this member has heard. Raft forgets it after an election timeout. */
  #leader = 0n;
  #wait: { untilMs: number; isProbing: boolean } | undefined;

  constructor(ports: DepartingLeaderPorts) {
    this.#ports = ports;
  }

  get holdsElection(): boolean {
    return this.#wait !== undefined;
  }

  /** Inspects a message of another member. */
  received({ type, from }: Message): void {
    if (type === MessageType.app || type === MessageType.heartbeat) this.#leader = from;
  }

  /** This member has applied a removal while it did not lead. The transport must still know the removed member. */
  removed(id: bigint): void {
    const { memberId, clock, logger, electionTimeoutMs, voters, isOurs } = this.#ports;
    if (id !== this.#leader || voters().some((voter) => voter !== memberId) || isOurs(id)) return;
    // The election timeout allows for a leader that applies its removal later than this member.
    this.#wait = { untilMs: clock.now() + goStopDelayMs + electionTimeoutMs, isProbing: false };
    logger.log("info", "waiting for the removed leader to stop, because it may still serve reads", {
      "leader-member-id": id.toString(16),
    });
  }

  tick(): void {
    const wait = this.#wait;
    if (wait === undefined) return;
    if (this.#ports.clock.now() >= wait.untilMs) {
      this.#wait = undefined;
      return this.#ports.campaign();
    }
    if (wait.isProbing) return;
    wait.isProbing = true;
    this.#ports.probe(this.#leader, (isRefused) => {
      wait.isProbing = false;
      if (isRefused) wait.untilMs = Number.NEGATIVE_INFINITY;
    });
  }
}
