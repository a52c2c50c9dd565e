/**
 * Measures at each tick how long this member has waited for the leader, and for its own disk, apply and event loop.
 * `member/takeover.ts` compares the two.
 */

import { type Message, MessageType, type RawNode } from "@etcd-ts/raft";
import { writtenBytes } from "./append-work.js";
import type { Applier } from "./applier.js";
import { Backlog } from "./backlog.js";

/** A leader is replaced only if another member could serve this many times faster. */
export const advantage = 4;

/** So many writes to the WAL are remembered, for so many election timeouts after the last. */
const recentWrites = { count: 3, timeouts: 60 };

/**
 * A renewal on a dead connection is repeated after two election timeouts. If its wait counted much sooner, the followers
 * would replace a healthy leader just before that.
 */
const overdueRenewalTimeouts = 1.5;

export interface WaitSample {
  /** Milliseconds since the tick before. */
  readonly idleMs: number;
  /** Of a follower's oldest proposal, read, renewal or expected heartbeat. For a leader it is how long it keeps everybody waiting. */
  readonly waitMs: number;
  /** The longest delay that this member has caused itself. */
  readonly delayMs: number;
  /** Milliseconds since the last message of the leader. */
  readonly silenceMs: number;
  /** Of the entries that the leader has sent since the tick before. */
  readonly receivedBytes: number;
}

export interface WaitsPorts {
  readonly raft: Pick<RawNode, "committed" | "id" | "lastIndex" | "lead" | "stableIndex" | "term">;
  readonly applier: Pick<Applier, "appliedAtMs" | "index">;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** The numbers of this member's last proposal, and of the last one that it no longer waits for. */
  proposals(): { readonly last: number; readonly finished: number };
  /** When the read that waits for its confirmation began. */
  readingSinceMs(): number | undefined;
  /** See `RenewalWaits.batchesSinceMs`. */
  renewingSinceMs(): number | undefined;
  /** Whether apply has to wait for a commit of the database. */
  isCongested(): boolean;
  /** Counts the further slices of large entries and of long reads. */
  longWorkSlices(): number;
}

export class Waits {
  latest: WaitSample = { idleMs: 0, waitMs: 0, delayMs: 0, silenceMs: 0, receivedBytes: 0 };
  /** When a tick was last late beside a large entry or a long read. Its clients would delay a successor as well. */
  overworkedAtMs: number = Number.NEGATIVE_INFINITY;
  /** For how long a follower's renewals had had no response at the last tick. It is 0 until they are overdue. */
  renewalWaitMs = 0;
  /** The age of the oldest uncommitted entry. It is 0 unless this member leads. */
  commitWaitMs = 0;
  /** The last tick that saw a new proposal of this follower. */
  proposedAtMs: number = Number.NEGATIVE_INFINITY;
  readonly #ports: WaitsPorts;
  readonly #proposed = new Backlog();
  readonly #uncommitted = new Backlog();
  readonly #unwritten = new Backlog();
  readonly #unapplied = new Backlog();
  readonly #writesMs: number[] = [];
  #writtenAtMs = 0;
  #lastProposal = 0;
  #longWorkSlices = 0;
  #term = -1;
  #termSinceMs = 0;
  #heardAtMs = 0;
  /** The next three are of the time since the last tick. */
  #hasHeard = false;
  #receivedBytes = 0;
  #writeMsMax = 0;

  constructor(ports: WaitsPorts) {
    this.#ports = ports;
  }

  /** Call this after Raft has handled the message. */
  received({ type, from, entries }: Message): void {
    if ((type !== MessageType.heartbeat && type !== MessageType.app) || from !== this.#ports.raft.lead) return;
    this.#hasHeard = true;
    for (const entry of entries) this.#receivedBytes += writtenBytes(entry);
  }

  /** A write to the WAL has taken so long. */
  written(ms: number): void {
    this.#writeMsMax = Math.max(this.#writeMsMax, ms);
    if (this.#writesMs.push(ms) > recentWrites.count) this.#writesMs.shift();
  }

  /** The times of the last writes to the WAL. It is undefined if they are too few or too old to judge the disk. */
  recentWritesMs(nowMs: number): readonly number[] | undefined {
    const isRecent = nowMs - this.#writtenAtMs < recentWrites.timeouts * this.#ports.electionTimeoutMs;
    return isRecent && this.#writesMs.length === recentWrites.count ? this.#writesMs : undefined;
  }

  tick(nowMs: number, idleMs: number): void {
    const { raft, applier, heartbeatMs } = this.#ports;
    if (raft.term !== this.#term) this.#beginTerm(nowMs);
    if (this.#hasHeard) this.#heardAtMs = nowMs;
    if (this.#writeMsMax > 0) this.#writtenAtMs = nowMs;
    const slices = this.#ports.longWorkSlices();
    if (slices !== this.#longWorkSlices && idleMs > 1.5 * heartbeatMs) this.overworkedAtMs = nowMs;
    this.#longWorkSlices = slices;
    const unwrittenMs = this.#unwritten.sample({ last: raft.lastIndex, finished: raft.stableIndex }, nowMs);
    const unappliedMs = this.#unapplied.sample({ last: raft.committed, finished: applier.index }, nowMs);
    const leads = raft.lead === raft.id;
    this.commitWaitMs = leads ? this.#uncommitted.sample({ last: raft.lastIndex, finished: raft.committed }, nowMs) : 0;
    const renewalMs = this.#waitInTerm(this.#ports.renewingSinceMs(), nowMs);
    this.renewalWaitMs = renewalMs >= overdueRenewalTimeouts * this.#ports.electionTimeoutMs ? renewalMs : 0;
    this.latest = {
      idleMs,
      waitMs: leads ? this.#waitAsLeader(nowMs, unappliedMs) : this.#waitAsFollower(nowMs),
      delayMs: Math.max(unwrittenMs, this.#writeMsMax, unappliedMs, idleMs - heartbeatMs),
      silenceMs: nowMs - this.#heardAtMs,
      receivedBytes: this.#receivedBytes,
    };
    this.#hasHeard = false;
    this.#receivedBytes = 0;
    this.#writeMsMax = 0;
  }

  /** The new leader is not to blame for earlier waits, and may replace entries. */
  #beginTerm(nowMs: number): void {
    this.#term = this.#ports.raft.term;
    this.#termSinceMs = nowMs;
    this.#heardAtMs = nowMs;
    for (const backlog of [this.#proposed, this.#uncommitted, this.#unwritten]) backlog.clear();
  }

  #waitInTerm(sinceMs: number | undefined, nowMs: number): number {
    return nowMs - Math.max(sinceMs ?? nowMs, this.#termSinceMs);
  }

  #waitAsFollower(nowMs: number): number {
    const proposals = this.#ports.proposals();
    if (proposals.last !== this.#lastProposal) this.proposedAtMs = nowMs;
    this.#lastProposal = proposals.last;
    const readMs = this.#waitInTerm(this.#ports.readingSinceMs(), nowMs);
    // The next heartbeat may have been due at any time since the tick that saw the last one.
    const silenceMs = nowMs - this.#heardAtMs + (this.#hasHeard ? 0 : this.#ports.heartbeatMs / 2);
    return Math.max(this.#proposed.sample(proposals, nowMs), readMs, this.renewalWaitMs, silenceMs);
  }

  /** Leases wait for the leader's apply. It does not count while it works, since a successor would have the same work. */
  #waitAsLeader(nowMs: number, unappliedMs: number): number {
    const { raft, applier, electionTimeoutMs, isCongested } = this.#ports;
    if (unappliedMs < electionTimeoutMs) return this.commitWaitMs;
    const awaitsDisk =
      isCongested() || applier.index >= raft.stableIndex || nowMs - applier.appliedAtMs > electionTimeoutMs;
    return Math.max(this.commitWaitMs, awaitsDisk ? unappliedMs : 0);
  }
}
