/**
 * Handles a hung disk. Ticks and heartbeats do not need the disk, so a leader that can no longer write would otherwise
 * stay leader forever while its own clients get no response.
 *
 * A leader whose append has not been synced for an election timeout transfers leadership to the active voter with the
 * longest log. Raft gives the transferee an election timeout, and proposals wait meanwhile. If the transfer has not
 * succeeded by then, the leader is suspended: it sends nothing, so the others elect a new leader and its own quorum
 * check makes it step down. A stalled member that is not the leader does not tick, and therefore does not campaign. All
 * of this ends when the write completes.
 *
 * If this disk has lately completed such a slow write, and the others commit slowly too, a successor would do no better.
 * The leader then waits for up to three election timeouts.
 *
 * The only voter of a cluster just waits for its disk, because no other member can take over.
 *
 * On a busy machine the disk may be fine while this process gets no CPU time. The write has then completed long before
 * a late tick, but the loop learns that only after the tick, and another member on the same machine would do no better.
 * A late tick therefore counts for no more time than the longest valid tick interval.
 */

import { none, RaftState, type RawNode } from "@etcd-ts/raft";
import type { Clock, Logger } from "../env.js";
import { advantage } from "./waits.js";

/**
 * An election timeout has at least this many ticks, or the configuration is refused. Source: etcd config.go Validate.
 */
const ticksPerElectionMin = 5;
/** Election timeouts for which a leader waits while the disks are slow alike, and for which a slow commit is remembered. */
const slowAlikeTimeouts = 3;
/** Election timeouts for which a slow write is remembered. */
const slowWriteTimeouts = 60;

export interface DiskStallOptions {
  readonly raft: Pick<RawNode, "basicStatus" | "status" | "transferLeader">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  /** See `LeadershipPorts.successor`. */
  readonly successor: (ids: readonly bigint[]) => bigint | undefined;
  /** Called when a transfer begins. */
  readonly handingOver: () => void;
  /** The age of the leader's oldest uncommitted entry. Followers that are a quorum commit without the leader's disk. */
  readonly commitWaitMs: () => number;
}

export class DiskStall {
  readonly #raft: DiskStallOptions["raft"];
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #electionTimeoutMs: number;
  readonly #successor: DiskStallOptions["successor"];
  readonly #handingOver: DiskStallOptions["handingOver"];
  readonly #commitWaitMs: DiskStallOptions["commitWaitMs"];
  /**
   * How long the current write has lasted while the event loop was running; undefined while nothing is being written.
   */
  #unsyncedMs: number | undefined;
  #countedUntil = 0;
  /** The part of that time that does not count, because the disks were slow alike. */
  #excusedMs = 0;
  /** When a write last ended that had taken an election timeout. */
  #slowWriteAtMs = Number.NEGATIVE_INFINITY;
  #slowCommitAtMs = Number.NEGATIVE_INFINITY;
  #isSuspended = false;
  #isHandingOver = false;

  constructor(options: DiskStallOptions) {
    this.#raft = options.raft;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#electionTimeoutMs = options.electionTimeoutMs;
    this.#successor = options.successor;
    this.#handingOver = options.handingOver;
    this.#commitWaitMs = options.commitWaitMs;
  }

  /** Whether a disk stall has left this member neither acting as leader nor knowing another leader. */
  get isSuspended(): boolean {
    return this.#isSuspended && this.#isLeaderless;
  }

  /** Whether a leadership transfer caused by a stall is in progress. Raft accepts no proposals meanwhile. */
  get isHandingOver(): boolean {
    this.#isHandingOver &&= this.#raft.basicStatus().leadTransferee !== none;
    return this.#isHandingOver;
  }

  writeBegan(): void {
    this.#unsyncedMs = 0;
    this.#excusedMs = 0;
    this.#countedUntil = this.#clock.now();
  }

  writeEnded(): void {
    if ((this.#unsyncedMs ?? 0) >= this.#electionTimeoutMs) this.#slowWriteAtMs = this.#clock.now();
    this.#unsyncedMs = undefined;
    if (!this.#isSuspended) return;
    this.#isSuspended = false;
    this.#logger.log("info", "WAL writes have resumed");
  }

  /** To be called before each tick of raft; false when the tick must be left out. */
  beforeTick(): boolean {
    const now = this.#clock.now();
    if (advantage * this.#commitWaitMs() >= this.#electionTimeoutMs) this.#slowCommitAtMs = now;
    if (this.#unsyncedMs === undefined) return true;
    this.#unsyncedMs += Math.min(now - this.#countedUntil, this.#electionTimeoutMs / ticksPerElectionMin);
    this.#countedUntil = now;
    const unsyncedMs = this.#unsyncedMs;
    if (unsyncedMs < this.#electionTimeoutMs) return true;
    const { softState, leadTransferee } = this.#raft.basicStatus();
    const isLeader = softState.raftState === RaftState.leader;
    if (this.#isSuspended) return isLeader;
    const { confState, progress } = this.#raft.status();
    if (confState.voters.length <= 1) return true;
    if (isLeader && leadTransferee === none && this.#isSlowAlike(now, unsyncedMs)) {
      this.#excusedMs = unsyncedMs - this.#electionTimeoutMs;
    } else if (unsyncedMs - this.#excusedMs >= 2 * this.#electionTimeoutMs) this.#suspend(unsyncedMs);
    else if (isLeader && leadTransferee === none) this.#handOver(unsyncedMs, progress);
    return isLeader;
  }

  #isSlowAlike(nowMs: number, unsyncedMs: number): boolean {
    const limitMs = slowAlikeTimeouts * this.#electionTimeoutMs;
    const isSlowDisk = nowMs - this.#slowWriteAtMs < slowWriteTimeouts * this.#electionTimeoutMs;
    return isSlowDisk && nowMs - this.#slowCommitAtMs < limitMs && unsyncedMs < limitMs;
  }

  /** A suspended leader sends nothing, so it counts as leaderless too. */
  get #isLeaderless(): boolean {
    const { id, softState } = this.#raft.basicStatus();
    return softState.lead === none || softState.lead === id;
  }

  #suspend(unsyncedMs: number): void {
    this.#isSuspended = true;
    this.#logger.log("warn", "a WAL write is still stalled; neither leading nor campaigning", {
      "unsynced-for-ms": Math.round(unsyncedMs),
    });
  }

  #handOver(unsyncedMs: number, progress: ReturnType<RawNode["status"]>["progress"]): void {
    const self = this.#raft.basicStatus().id;
    const ids = progress
      .filter(({ id, isLearner, recentActive }) => id !== self && !isLearner && recentActive)
      .sort((a, b) => b.match - a.match)
      .map(({ id }) => id);
    const best = this.#successor(ids) ?? ids[0];
    if (best === undefined) return;
    this.#logger.log("warn", "a WAL write has stalled for an election timeout; transferring leadership", {
      "unsynced-for-ms": Math.round(unsyncedMs),
      "transferee-member-id": best.toString(16),
    });
    this.#isHandingOver = true;
    this.#handingOver();
    this.#raft.transferLeader(best);
  }
}
