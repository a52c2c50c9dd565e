/**
 * Starts an election when the leader's process has died or the leader was removed, without waiting for the election timeout.
 *  A follower whose last connection with the leader closes holds its proposals and probes the leader's peer port. When
 *  the port has refused several probes in a row, and the follower has stayed connected to a quorum meanwhile, it
 *  forgets the leader and starts a pre-vote. That succeeds only if a quorum has given up on the leader, because Raft
 *  ignores the request on every member that has not. A leader that merely does not respond may be alive, and is left to
 *  the election timeout.
 *  The old leader may be alive behind a firewall that rejects connections. It then renews leases until its quorum check
 *  fails, for up to two election timeouts. An ordinary successor covers one of them by waiting and the other by
 *  extending all leases; one that is elected early must extend them by both. Its vote requests carry `earlyContext` as
 *  a promise to do so, and a member that has forgotten its leader early refuses its vote to a candidate without that
 *  context, such as a Go member, until Raft itself would have granted it.
 *  Everything here only drops messages or starts pre-votes, so Raft's safety does not depend on it. See
 *  docs/internals/consensus.md.
 */

import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import { type Message, MessageType, RaftState } from "@etcd-ts/raft";
import type { Clock, Logger } from "../env.js";

const probesPerHeartbeat = 4;
/** Refused probes in a row after which the leader is forgotten. A shorter interruption changes nothing. */
const refusalsMin = 4;
/** The first pre-votes follow each other closely, because the other members may forget the leader a little later. */
const quickCampaignsMax = 3;
/** Heartbeat intervals by which a leader's tick can be late before it notices. Source: etcd server.go isActive. */
const unnoticedHeartbeats = 3;

/** The context of vote requests in an early election. etcd-io/raft ignores every context but `transferContext`. */
const earlyContext = "CampaignFailover";
const transferContext = "CampaignTransfer";

export interface FastFailoverPorts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** The leader that Raft knows; 0n for none. */
  leader(): bigint;
  role(): RaftState;
  voters(): readonly bigint[];
  /** Monotonic milliseconds since when a stream with the peer has been open without a break; undefined while none is. */
  connectedSince(id: bigint): number | undefined;
  /** Connects to each of the peer's URLs, and reports whether all of them refused. */
  probe(id: bigint, done: (isRefused: boolean) => void): void;
  /** Positive when this member's log is more up to date than the one in the vote request, 0 when they are equal. */
  compareLog(request: Message): number;
  forgetLeader(): void;
  /** Starts a pre-vote, unless this member may not lead. */
  campaign(): void;
  /** `holdsProposals` has become false. */
  releaseProposals(): void;
}

/** The time from losing the last connection with the leader until a leader is heard, or the election timeout takes over. */
interface Outage {
  readonly leader: bigint;
  readonly sinceMs: number;
  /** Refused probes in a row. */
  refusals: number;
  hasForgottenLeader: boolean;
  /** Whether a member with a shorter log has asked for votes. */
  isPreferred: boolean;
  campaigns: number;
  campaignedAtMs: number;
  /** Until this time, another member's pre-vote has priority. */
  yieldsUntilMs: number;
}

export class FastFailover {
  readonly #ports: FastFailoverPorts;
  #outage: Outage | undefined;
  /** Until then Raft would ignore vote requests, had it not been told to forget the leader. */
  #guardsVotesUntilMs = Number.NEGATIVE_INFINITY;
  /** Until then a leader that was replaced early may renew leases. */
  #oldRenewalsUntilMs = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(ports: FastFailoverPorts) {
    this.#ports = ports;
  }

  /** Whether proposals should wait, because the leader is unlikely to receive them. */
  get holdsProposals(): boolean {
    return this.#outage !== undefined;
  }

  /** Milliseconds for which a leader that was replaced early may still renew leases; 0 when none can. */
  get oldRenewalsMs(): number {
    return Math.max(0, this.#oldRenewalsUntilMs - this.#ports.clock.now());
  }

  /** The last stream with a peer has closed. */
  peerDisconnected(id: bigint): void {
    if (this.#isStopped || id !== this.#ports.leader() || this.#outage?.leader === id) return;
    this.#outage = {
      leader: id,
      sinceMs: this.#ports.clock.now(),
      refusals: 0,
      hasForgottenLeader: false,
      isPreferred: false,
      campaigns: 0,
      campaignedAtMs: Number.NEGATIVE_INFINITY,
      yieldsUntilMs: Number.NEGATIVE_INFINITY,
    };
    this.#probe(this.#outage);
  }

  /** Raft has learnt of a leader, which may be this member. */
  leaderFound(): void {
    if (this.#outage?.leader !== this.#ports.leader()) this.#end();
  }

  stop(): void {
    this.#isStopped = true;
    this.#outage = undefined;
  }

  /** Inspects a message from another member. Returns false if Raft must not see it. */
  admits(message: Message): boolean {
    switch (message.type) {
      case MessageType.app:
      case MessageType.heartbeat:
        if (message.from === this.#outage?.leader) this.#end();
        return true;
      case MessageType.preVote:
        return this.#admitsPreVote(message);
      case MessageType.preVoteResp:
        return message.reject || this.#mayWinPreVote();
      case MessageType.vote:
        if (contextOf(message) === earlyContext) this.noteEarlyElection();
        return !this.#guardsVotes() || [earlyContext, transferContext].includes(contextOf(message));
      default:
        return true;
    }
  }

  /** Messages to other members, with the vote requests of an early election marked as such. */
  marked(messages: readonly Message[]): readonly Message[] {
    if (this.#outage?.hasForgottenLeader !== true) return messages;
    return messages.map((message) => {
      if (message.type !== MessageType.preVote && message.type !== MessageType.vote) return message;
      if (message.type === MessageType.vote) this.noteEarlyElection();
      return contextOf(message) === "" ? { ...message, context: bytesFromLatin1(earlyContext) } : message;
    });
  }

  #probe(outage: Outage): void {
    const { clock, heartbeatMs, electionTimeoutMs } = this.#ports;
    if (this.#outage !== outage) return;
    // A little longer than the election timeout, after which Go members begin to respond to pre-votes.
    const endsAtMs = outage.sinceMs + electionTimeoutMs + 2 * heartbeatMs;
    if (clock.now() >= endsAtMs) return this.#end();
    // A probe that gets no response may take longer than the outage lasts.
    const deadline = clock.setTimer(endsAtMs - clock.now(), () => {
      if (this.#outage === outage) this.#end();
    });
    this.#ports.probe(outage.leader, (isRefused) => {
      deadline.cancel();
      if (this.#outage !== outage) return;
      outage.refusals = isRefused ? outage.refusals + 1 : 0;
      if (this.#isLeaderGone(outage)) this.#elect(outage);
      clock.setTimer(heartbeatMs / probesPerHeartbeat, () => this.#probe(outage));
    });
  }

  #end(): void {
    if (this.#outage === undefined) return;
    this.#outage = undefined;
    this.#ports.releaseProposals();
  }

  #isLeaderGone(outage: Outage): boolean {
    if (outage.refusals < refusalsMin || this.#ports.connectedSince(outage.leader) !== undefined) return false;
    return this.#survivors(outage).length > this.#ports.voters().length / 2;
  }

  /**
   * The voters with which this member has stayed connected throughout the outage, and itself. When other connections
   * broke as well, the fault is more likely in the network or a shared proxy than in the leader.
   */
  #survivors({ sinceMs }: Outage): readonly bigint[] {
    const { memberId, connectedSince } = this.#ports;
    const hasStayed = (id: bigint): boolean => (connectedSince(id) ?? Number.POSITIVE_INFINITY) <= sinceMs;
    return this.#ports.voters().filter((id) => id === memberId || hasStayed(id));
  }

  #elect(outage: Outage): void {
    const { memberId, clock, logger, heartbeatMs, electionTimeoutMs } = this.#ports;
    if (!outage.hasForgottenLeader) {
      outage.hasForgottenLeader = true;
      this.#guardsVotesUntilMs = outage.sinceMs + electionTimeoutMs;
      const cause = this.#ports.voters().includes(outage.leader)
        ? "the leader's connections have closed and its peer port refuses"
        : "the leader was removed";
      logger.log("warn", `${cause}; starting an early election`, {
        "leader-member-id": outage.leader.toString(16),
      });
      // The only voter sends no vote request by which `marked` could note its election.
      if (this.#ports.voters().length === 1) this.noteEarlyElection();
      this.#ports.forgetLeader();
    }
    // Members do not know each other's logs until one requests votes, so they start one probe apart, in the order of
    // their ids.
    const position = outage.isPreferred ? 0 : 1 + this.#survivors(outage).filter((id) => id < memberId).length;
    if (outage.refusals < refusalsMin + position) return;
    if (outage.campaigns < quickCampaignsMax || clock.now() - outage.campaignedAtMs >= heartbeatMs) {
      this.#campaign(outage);
    }
  }

  #campaign(outage: Outage): void {
    const now = this.#ports.clock.now();
    // A candidate would discard the votes that are in flight.
    if (now < outage.yieldsUntilMs || this.#ports.role() === RaftState.candidate) return;
    outage.campaigns++;
    outage.campaignedAtMs = now;
    this.#ports.campaign();
  }

  #admitsPreVote(request: Message): boolean {
    const outage = this.#outage;
    const isEarly = contextOf(request) === earlyContext;
    if (outage === undefined || !isEarly) return !this.#guardsVotes() || isEarly;
    const { memberId, clock, heartbeatMs } = this.#ports;
    const order = this.#ports.compareLog(request);
    if (order > 0) outage.isPreferred = true;
    if (!outage.hasForgottenLeader) return true;
    if (!this.#isLeaderGone(outage)) return !this.#guardsVotes();
    // Two members that both won their pre-votes would split the votes and wait for an election timeout. The member with
    // the longer log has priority. If the logs are equal and both campaign at once, the lower id has.
    const winsTie = order === 0 && memberId < request.from && this.#ports.role() === RaftState.preCandidate;
    if (order > 0 || winsTie) this.#campaign(outage);
    else outage.yieldsUntilMs = clock.now() + heartbeatMs;
    return !winsTie;
  }

  #mayWinPreVote(): boolean {
    const outage = this.#outage;
    if (outage === undefined || !outage.hasForgottenLeader) return true;
    return this.#ports.clock.now() >= outage.yieldsUntilMs && (this.#isLeaderGone(outage) || !this.#guardsVotes());
  }

  #guardsVotes(): boolean {
    return this.#ports.clock.now() < this.#guardsVotesUntilMs;
  }

  /**
   * Every participant records an early election, because any of them may become leader before the old leader steps
   * down.
   */
  noteEarlyElection(): void {
    const { clock, heartbeatMs, electionTimeoutMs } = this.#ports;
    this.#oldRenewalsUntilMs = clock.now() + 2 * electionTimeoutMs + unnoticedHeartbeats * heartbeatMs;
  }
}

/** Whether a vote request asks the voters to disregard their leader. */
export function isTransferVote(request: Message): boolean {
  return contextOf(request) === transferContext;
}

/** The context of a vote request if it has the length of the known ones, which is the same for both. */
function contextOf({ context }: Message): string {
  return context === undefined || context.length !== earlyContext.length ? "" : latin1FromBytes(context);
}
