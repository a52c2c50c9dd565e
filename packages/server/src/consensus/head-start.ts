/**
 * Shortens the first election after a start. A starting member has heard from no leader while it was down, so it need
 * not wait another full election timeout. Once a quorum is reachable, its member with the lowest id starts a pre-vote
 * at once. That cannot disturb a leader, because members that hear from one ignore the request. A member that rejects
 * the request because its own log is longer starts the next pre-vote. If no leader results, each member campaigns after
 * a small random number of ticks.
 *
 * Source: etcd server/etcdserver/server.go adjustTicks, which waits for two other members, skips most of the first
 * timeout, and leaves the rest to Raft. That takes a second in the worst case.
 */

import { formatDuration } from "@etcd-ts/cli/go-values";
import type { Logger, Random } from "../env.js";

/** Enough ticks to hear from an existing leader. Source: etcd adjustTicks. */
const ticksMin = 2;
/** The campaigns of members that start together are spread over this fraction of the election timeout. */
const spread = 0.3;

export interface HeadStartPorts {
  readonly logger: Logger;
  readonly random: Random;
  readonly memberId: bigint;
  readonly electionTicks: number;
  readonly heartbeatMs: number;
  /** Whether an election begins with a pre-vote, which changes no state (`--pre-vote`). */
  readonly preVote: boolean;
  hasLeader(): boolean;
  voters(): readonly bigint[];
  isActive(id: bigint): boolean;
  /** Starts a campaign. Returns false if Raft does not allow one yet. */
  campaign(): boolean;
}

export class HeadStart {
  readonly #ports: HeadStartPorts;
  /** Ticks until this member campaigns in any case; undefined until a quorum is reachable. */
  #ticksLeft: number | undefined;
  #hasAsked = false;
  /** True before `start`, and once there is a leader or this member has campaigned. */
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

  /** Called when a member with a shorter log than this one's has requested votes. */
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
