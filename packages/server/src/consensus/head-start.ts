/**
 * A member that starts has heard no leader for as long as it was down: it need not wait a whole election timeout more.
 * Once a quorum can be reached, the member of it with the lowest id asks at once whether it would be elected, which
 * disturbs no leader: who hears one does not answer. Who refuses, as its own log is longer, asks next. When that leads to
 * nothing, each stands for election after a few ticks without a leader, a number by chance, as ever.
 *
 * Source: etcd server/etcdserver/server.go adjustTicks, which waits for two other members, skips most of the first
 * timeout, and leaves the rest to raft: a second in the worst case.
 */

import { formatDuration } from "@etcd-ts/cli/go-values";
import type { Logger, Random } from "../env.js";

/** In which a leader that is there is heard. Source: etcd adjustTicks. */
const ticksMin = 2;
/** Of the election timeout: over so much of it members that start together are spread. */
const spread = 0.3;

export interface HeadStartPorts {
  readonly logger: Logger;
  readonly random: Random;
  readonly memberId: bigint;
  readonly electionTicks: number;
  readonly heartbeatMs: number;
  /** Whether an election begins with a question that changes nothing: `--pre-vote`. */
  readonly preVote: boolean;
  hasLeader(): boolean;
  voters(): readonly bigint[];
  isActive(id: bigint): boolean;
  /** Stands for election; false when raft does not let it yet. */
  campaign(): boolean;
}

export class HeadStart {
  readonly #ports: HeadStartPorts;
  /** Ticks until it stands in any case; undefined before a quorum was reached. */
  #ticksLeft: number | undefined;
  #hasAsked = false;
  /** Before the member runs, and once there is a leader or this member stands. */
  #isOver = true;

  constructor(ports: HeadStartPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#isOver = false;
    this.peersChanged();
  }

  ticked(): void {
    if (this.#isOver) return;
    if (this.#ports.hasLeader()) this.#isOver = true;
    else if (this.#ticksLeft === undefined) this.peersChanged();
    else if (--this.#ticksLeft <= 0) this.#isOver = this.#ports.campaign();
  }

  /** Another member may be reachable now. */
  peersChanged(): void {
    if (this.#isOver || this.#ticksLeft !== undefined || this.#ports.hasLeader()) return;
    const { memberId } = this.#ports;
    const voters = this.#ports.voters();
    const reached = voters.filter((id) => id === memberId || this.#ports.isActive(id));
    if (!voters.includes(memberId) || reached.length <= voters.length / 2) return;
    this.#ticksLeft = this.#begin();
    if (reached.every((id) => memberId <= id)) this.#ask();
  }

  /** Another member asked for votes, and this one's log is the longer one. */
  preferred(): void {
    if (this.#ticksLeft !== undefined && !this.#isOver && !this.#ports.hasLeader()) this.#ask();
  }

  #ask(): void {
    if (this.#hasAsked || !this.#ports.preVote) return;
    this.#hasAsked = true;
    this.#ports.campaign();
  }

  #begin(): number {
    const { memberId, electionTicks, heartbeatMs, logger, random } = this.#ports;
    const ticks = ticksMin + random.integer(Math.max(1, Math.round(electionTicks * spread)));
    const skipped = Math.max(0, electionTicks - ticks);
    logger.log("info", "initialized peer connections; fast-forwarding election ticks", {
      "local-member-id": memberId.toString(16),
      "forward-ticks": skipped,
      "forward-duration": formatDuration(skipped * heartbeatMs),
      "election-ticks": electionTicks,
      "election-timeout": formatDuration(electionTicks * heartbeatMs),
    });
    return ticks;
  }
}
