/**
 * Lets a learner notice that it has lost its leader. A voter notices by campaigning. A learner never campaigns, so Raft
 * alone would name the last leader for ever.
 *
 * This changes no election: after an election timeout of silence, Raft responds to vote requests with or without a leader.
 */

import { type Message, MessageType } from "@etcd-ts/raft";

/** An election takes up to two election timeouts, unless the votes are split. */
const isolationTimeouts = 3;

export interface LeaderSilencePorts {
  readonly electionTicks: number;
  isVoter(): boolean;
  /** The leader that Raft knows; 0n for none. */
  leader(): bigint;
  forgetLeader(): void;
}

export class LeaderSilence {
  readonly #ports: LeaderSilencePorts;
  /** Ticks are skipped while the event loop is blocked, so a pause of this member is not mistaken for silence. */
  #ticks = 0;

  constructor(ports: LeaderSilencePorts) {
    this.#ports = ports;
  }

  /** Whether this member has no vote, and has heard from no leader for an election timeout. */
  get isCutOff(): boolean {
    return this.#ticks > this.#ports.electionTicks && !this.#ports.isVoter();
  }

  /** Whether this member has been cut off for longer than an ordinary election explains. */
  get isIsolated(): boolean {
    return this.#ticks > isolationTimeouts * this.#ports.electionTicks && this.isCutOff;
  }

  /** Call this after Raft has handled the message. Raft does not follow a sender whose term is over. */
  received({ type, from }: Message): void {
    if ((type === MessageType.heartbeat || type === MessageType.app) && from === this.#ports.leader()) this.#ticks = 0;
  }

  tick(): void {
    this.#ticks++;
    if (this.isCutOff && this.#ports.leader() !== 0n) this.#ports.forgetLeader();
  }
}
