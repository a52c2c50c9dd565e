/**
 * Tracks the leader that this member knows. It notifies listeners of changes, transfers leadership, confirms that this
 * member is still the leader, and explains why a proposal timed out.
 *
 * Source: etcd server/etcdserver/server.go MoveLeader, TransferLeadership; v3_server.go.
 */

import type { Message, SoftState } from "@etcd-ts/raft";
import type { Lessor, Membership } from "@etcd-ts/store";
import type { Clock, Logger } from "../env.js";
import { plainStatusOf, type Refusal } from "../refusal.js";
import type { RaftLoop } from "./raft-loop.js";
import type { ReadDone } from "./read-index.js";

export interface LeadershipPorts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly loop: RaftLoop;
  readonly membership: Membership;
  readonly lessor: Lessor;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** Monotonic milliseconds since when another member is reachable; undefined while it is not. */
  activeSince(id: bigint): number | undefined;
  /** Chooses the voter to hand over to now. It is the first of `ids`, unless an equally good one has a higher priority. */
  successor(ids: readonly bigint[]): bigint | undefined;
  /** Milliseconds for which a leader that was replaced early may still renew leases; see `FastFailover`. */
  oldRenewalsMs(): number;
  /** Milliseconds since this member's last tick. */
  tickIdleMs(): number;
  linearizableRead(done: ReadDone): void;
  /** Like `linearizableRead`, but does not wait for apply. */
  askQuorum(done: ReadDone): void;
  /** Called when this member leads others and has sent them no heartbeat for two intervals. */
  heartbeatsLate(): void;
  /** Called when this member hears of a new leader, before the listeners are. */
  leaderFound(): void;
}

/** The member to which leadership is being transferred before this one stops. */
interface Successor {
  readonly id: bigint;
  /** Stops waiting for the transfer. */
  giveUp(why: Refusal): void;
}

const successorGone: Refusal = { code: 14, message: "the transferee went away before it led" };

/** Source: etcd ErrTimeoutLeaderTransfer, which etcd maps to no gRPC code. */
const transferTimeout: Refusal = { code: 2, message: "etcdserver: request timed out, leader transfer took too long" };

export class Leadership {
  readonly #ports: LeadershipPorts;
  readonly #leaderListeners = new Set<() => void>();
  readonly #termListeners = new Set<() => void>();
  #softState: SoftState = { lead: 0n, raftState: 0 };
  #forwardedAtMs = Number.NEGATIVE_INFINITY;
  /** When this member last became leader. */
  #ledSince: number | undefined;
  /** The term of the last leader that this member knew, its id, and when it lost that leader. */
  #leaderTerm = 0;
  #lostLeader = 0n;
  #lostLeaderAt = Number.NEGATIVE_INFINITY;
  /** Ticks that came late, which may mean that another member was elected meanwhile. */
  #lateTicks = 0;
  /**
   * The value of `#lateTicks` at the start of the last request by which a quorum confirmed this member's leadership.
   */
  #confirmedLateTicks = 0;
  /** When each follower last responded to a heartbeat of this term. */
  readonly #respondedAt = new Map<bigint, number>();
  /** When the latest heartbeat of this term that each follower has responded to was sent. */
  readonly #followedAt = new Map<bigint, number>();
  /** The value of `leader` that the listeners were last told of. */
  #announcedLeader = 0n;
  /** Until this time, the heartbeat responses that were last counted show that a quorum follows this member. */
  #quorumHeardUntil = Number.NEGATIVE_INFINITY;
  #successor: Successor | undefined;

  constructor(ports: LeadershipPorts) {
    this.#ports = ports;
  }

  /** 0n while none is known. */
  get leader(): bigint {
    const { loop } = this.#ports;
    return loop.isSuspended ? 0n : loop.softState.lead;
  }

  get isLeader(): boolean {
    const { loop } = this.#ports;
    return loop.isLeader && !loop.isSuspended;
  }

  /**
   * Whether the leader has just given way to a candidate, as in a transfer, or was removed, so that a request can wait
   * for the next leader.
   */
  get isChangingLeader(): boolean {
    const { clock, loop, electionTimeoutMs } = this.#ports;
    if (loop.isSuspended || loop.softState.lead !== 0n) return false;
    if (loop.term <= this.#leaderTerm && !this.#ports.membership.isRemoved(this.#lostLeader)) return false;
    return clock.now() - this.#lostLeaderAt < electionTimeoutMs;
  }

  get isTransferring(): boolean {
    return this.#ports.loop.isTransferring;
  }

  /** What a new leader adds to every lease, so that it outlasts the renewals which its predecessor can still grant. */
  get leaseExtensionMs(): number {
    return Math.max(this.#ports.electionTimeoutMs, this.#ports.oldRenewalsMs());
  }

  /** Calls `listener` whenever the known leader changes. Returns a function that removes the listener. */
  onLeaderChange(listener: () => void): () => void {
    this.#leaderListeners.add(listener);
    return () => this.#leaderListeners.delete(listener);
  }

  /** Calls `listener` when the first entry of a leader's term has been applied. Returns a function that removes it. */
  onTermBegan(listener: () => void): () => void {
    this.#termListeners.add(listener);
    return () => this.#termListeners.delete(listener);
  }

  /** Hands leadership to another voter. Calls `done` when that voter leads, or with the reason why it does not. */
  moveLeader(to: bigint, done: (refusal: Refusal | undefined) => void): void {
    const { memberId, logger, membership, requestTimeoutMs } = this.#ports;
    if (!this.isLeader) return done("notLeader");
    const target = membership.member(to);
    if (target === undefined || target.isLearner) return done("badLeaderTransferee");
    if (to === memberId) return done(undefined);
    logger.log("info", "leadership transfer starting", {
      "current-leader-member-id": memberId.toString(16),
      "transferee-member-id": to.toString(16),
    });
    this.#handOver(to, requestTimeoutMs, done);
  }

  /** Transfers leadership to `to` and waits for the result. Returns a function that ends the wait early. */
  #handOver(
    to: bigint,
    timeoutMs: number,
    done: (refusal: Refusal | undefined) => void,
  ): (refusal: Refusal | undefined) => void {
    const { clock, loop } = this.#ports;
    let isOver = false;
    const end = (refusal: Refusal | undefined): void => {
      if (isOver) return;
      isOver = true;
      stopListening();
      deadline.cancel();
      delay?.cancel();
      done(refusal);
    };
    // The successor may extend leases by no more than an election timeout, which is too little after an early election.
    const delayMs = this.leaseExtensionMs - this.#ports.electionTimeoutMs;
    const begin = (): void => {
      if (this.isLeader) loop.transferLeader(to);
      else end("notLeader");
    };
    const delay = delayMs > 0 ? clock.setTimer(delayMs, begin) : undefined;
    const deadline = clock.setTimer(delayMs + timeoutMs, () => end(transferTimeout));
    const stopListening = this.onLeaderChange(() => {
      if (this.leader === to) end(undefined);
    });
    if (delay === undefined) begin();
    return end;
  }

  /**
   * A leader that is stopping transfers leadership to the voter that has been connected longest, or to a preferred one,
   * so that the others need not wait for an election. If that voter disconnects meanwhile, as when a whole cluster is
   * stopped, the next one is tried. Raft gives each an election timeout.
   */
  async transferBeforeStop(): Promise<void> {
    const { logger, electionTimeoutMs } = this.#ports;
    const asked = new Set<bigint>();
    while (this.isLeader) {
      const ids = this.#connectedVoters().filter((id) => !asked.has(id));
      const id = this.#ports.successor(ids) ?? ids[0];
      if (id === undefined) return;
      asked.add(id);
      const refusal = await new Promise<Refusal | undefined>((resolve) => {
        this.#successor = { id, giveUp: this.#handOver(id, electionTimeoutMs, resolve) };
      });
      this.#successor = undefined;
      logger.log(refusal === undefined ? "info" : "warn", "leadership transfer before stopping", {
        "transferee-member-id": id.toString(16),
        ...(refusal === undefined ? {} : { error: plainStatusOf(refusal).message }),
      });
    }
  }

  /**
   * The first step of a shutdown. A leader hands over, and passes on what followers sent before they learnt of that. A
   * busy follower may learn of it late, so the leader stays longer if followers have been forwarding writes.
   */
  async resign(): Promise<void> {
    const { clock, heartbeatMs, electionTimeoutMs } = this.#ports;
    if (!this.isLeader) return;
    await this.transferBeforeStop();
    if (this.isLeader) return;
    const hasWriters = clock.now() - this.#forwardedAtMs < electionTimeoutMs;
    await new Promise<void>((resolve) => void clock.setTimer(hasWriters ? electionTimeoutMs : heartbeatMs, resolve));
  }

  /** Another member has forwarded a proposal. */
  proposalForwarded(): void {
    this.#forwardedAtMs = this.#ports.clock.now();
  }

  /** The other voters that are connected, the one that has been so longest first. */
  #connectedVoters(): readonly bigint[] {
    const { memberId, membership, activeSince } = this.#ports;
    const ids = membership.voters().map(({ id }) => id);
    const connected = ids.filter((id) => id !== memberId && activeSince(id) !== undefined);
    return connected.sort((a, b) => (activeSince(a) ?? 0) - (activeSince(b) ?? 0));
  }

  /** Raft's role or leader changed. */
  softStateChanged(state: SoftState): void {
    const { clock, logger, lessor } = this.#ports;
    const previous = this.#softState;
    this.#softState = state;
    this.#respondedAt.clear();
    this.#followedAt.clear();
    this.#quorumHeardUntil = Number.NEGATIVE_INFINITY;
    if (!this.isLeader) lessor.demote();
    if (state.lead === previous.lead) return;
    if (this.#ports.loop.isLeader) this.#ledSince = clock.now();
    this.#lostLeader = previous.lead;
    if (state.lead === 0n) this.#lostLeaderAt = clock.now();
    else this.#leaderTerm = this.#ports.loop.term;
    logger.log("info", this.#reportedLeader(previous.lead, state.lead));
    if (state.lead !== 0n) this.#ports.leaderFound();
    this.#announceLeader();
  }

  #announceLeader(): void {
    this.#announcedLeader = this.leader;
    for (const listener of this.#leaderListeners) listener();
  }

  /** Source: etcd-io/raft node.go. */
  #reportedLeader(from: bigint, to: bigint): string {
    const { memberId, loop } = this.#ports;
    const [self, before, now] = [memberId, from, to].map((id) => id.toString(16));
    const change =
      from === 0n
        ? `elected leader ${now}`
        : to === 0n
          ? `lost leader ${before}`
          : `changed leader from ${before} to ${now}`;
    return `raft.node: ${self} ${change} at term ${loop.term}`;
  }

  /** The first entry of a leader's term was applied. */
  termBegan(): void {
    for (const listener of this.#termListeners) listener();
  }

  /** A response to a heartbeat has arrived. `sentAtMs` is the heartbeat's stamp, if it had one. */
  followerResponded({ from, term }: Message, sentAtMs: number | undefined): void {
    const { clock, loop, membership } = this.#ports;
    if (term !== loop.term) return;
    if (!this.#respondedAt.has(from) && membership.member(from) === undefined) return;
    const nowMs = clock.now();
    this.#respondedAt.set(from, nowMs);
    if (sentAtMs !== undefined && sentAtMs <= nowMs) this.#followedAt.set(from, sentAtMs);
  }

  /** Whether a follower or learner has responded to a heartbeat of this leader within an election timeout. */
  hasHeardFrom(id: bigint): boolean {
    const { clock, electionTimeoutMs } = this.#ports;
    return clock.now() - (this.#respondedAt.get(id) ?? Number.NEGATIVE_INFINITY) < electionTimeoutMs;
  }

  /** To be called at each tick; `idleMs` have passed since the one before. */
  ticked(idleMs: number): void {
    if (this.#isLate(idleMs)) this.#lateTicks++;
    // A suspension begins and ends without a change in Raft.
    if (this.leader !== this.#announcedLeader) this.#announceLeader();
    const successor = this.#successor;
    if (successor !== undefined && this.#ports.activeSince(successor.id) === undefined) successor.giveUp(successorGone);
    if (idleMs > 2 * this.#ports.heartbeatMs) this.#reportLateHeartbeats(idleMs);
  }

  /** Source: etcd server/etcdserver/raft.go processMessages. */
  #reportLateHeartbeats(idleMs: number): void {
    const { logger, membership, heartbeatMs } = this.#ports;
    if (!this.isLeader || membership.members().length <= 1) return;
    this.#ports.heartbeatsLate();
    logger.log("warn", "leader failed to send out heartbeat on time; took too long, leader is overloaded", {
      "heartbeat-interval": `${heartbeatMs}ms`,
      "exceeded-duration": `${Math.round(idleMs - 2 * heartbeatMs)}ms`,
    });
  }

  /**
   * Reports whether this member is still the leader. It responds at once if it has heard from a quorum recently and no
   * tick has been late since a quorum last confirmed it. Otherwise it requests a confirmation from a quorum. Checking
   * only the last tick is not enough: after a pause, one tick may run before the caller and hide the pause (etcd issue
   * 15247).
   */
  confirm(done: (leads: boolean) => void): void {
    if (!this.isLeader) return done(false);
    const ticksInTime = this.#lateTicks === this.#confirmedLateTicks && !this.#isLate(this.#ports.tickIdleMs());
    if (ticksInTime && this.#hearsQuorum()) return done(true);
    this.#confirmBy(this.#ports.askQuorum, done);
  }

  /**
   * Whether a quorum has responded to heartbeats that were sent within half an election timeout, which is well within what
   * a successor adds to leases.
   */
  #hearsQuorum(): boolean {
    const { memberId, clock, membership, electionTimeoutMs } = this.#ports;
    const now = clock.now();
    if (now < this.#quorumHeardUntil) return true;
    const never = -Number.MAX_VALUE;
    const times = membership.voters().map(({ id }) => (id === memberId ? now : (this.#followedAt.get(id) ?? never)));
    const heardAt = times.sort((a, b) => b - a)[Math.floor(times.length / 2)] ?? never;
    this.#quorumHeardUntil = heardAt + electionTimeoutMs / 2;
    return now < this.#quorumHeardUntil;
  }

  /** Always requests a confirmation from a quorum, and waits until the committed entries are applied. */
  confirmByQuorum(done: (leads: boolean) => void): void {
    this.#confirmBy(this.#ports.linearizableRead, done);
  }

  #confirmBy(ask: (done: ReadDone) => void, done: (leads: boolean) => void): void {
    if (!this.isLeader) return done(false);
    const lateTicks = this.#lateTicks;
    ask((refusal) => {
      const leads = refusal === undefined && this.isLeader;
      if (leads) this.#confirmedLateTicks = Math.max(this.#confirmedLateTicks, lateTicks);
      done(leads);
    });
  }

  #isLate(idleMs: number): boolean {
    return idleMs >= 3 * this.#ports.heartbeatMs;
  }

  /**
   * Why a proposal made at `startedAt` has no result yet. Source: etcd server/etcdserver/v3_server.go
   * parseProposeCtxErr.
   */
  timeoutReason(startedAt: number): Refusal {
    const led = this.#ledSince;
    if (led !== undefined && startedAt > led - 2 * this.#ports.electionTimeoutMs && startedAt < led)
      return "timeoutDueToLeaderFail";
    if (this.leader !== 0n && !this.#isConnectedSince(startedAt)) return "timeoutDueToConnectionLost";
    return "timeout";
  }

  /** Whether this member has been connected since then: to a quorum when it leads, otherwise to the leader. */
  #isConnectedSince(since: number): boolean {
    const isConnected = (id: bigint): boolean => {
      const activeSince = id === this.#ports.memberId ? 0 : this.#ports.activeSince(id);
      return activeSince !== undefined && activeSince < since;
    };
    if (!this.isLeader) return isConnected(this.leader);
    const voters = this.#ports.membership.voters();
    return voters.filter(({ id }) => isConnected(id)).length > voters.length / 2;
  }
}
