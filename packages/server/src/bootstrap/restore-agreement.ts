/**
 * Members are restored one by one, so they agree on their jump when they first meet, before Raft runs. The agreement is
 * single-decree Paxos among the members that have the same state, and its votes are kept in `member/pending-restore`.
 * Source: Lamport, "Paxos Made Simple", section 2.2.
 */

import type { RestoreRecord } from "@etcd-ts/store";
import type { Env } from "../env.js";
import { foundingTerm } from "../storage/founding-term.js";
import { type PendingRestore, writePendingRestore } from "../storage/pending-restore.js";
import { jumpFrom } from "../storage/revision-jump.js";

/** Without `ballot` it only asks for the status. With `record` too, it asks to accept that. */
export interface RestoreRequest {
  readonly clusterId: string;
  readonly state: string;
  readonly ballot?: number;
  readonly record?: RestoreRecord;
}

export type RestoreStatus = Pick<
  PendingRestore,
  "accepted" | "clusterId" | "highestRevision" | "memberId" | "promised" | "state"
> & {
  readonly timeMs: number;
  readonly decided?: RestoreRecord | undefined;
};

/** Sends a request to all voters, this member included. It resolves when a majority fits or all have responded, with those that fit. */
export type AskMajority = (
  request: RestoreRequest,
  fits: (status: RestoreStatus) => boolean,
) => Promise<readonly RestoreStatus[]>;

export class RestoreAgreement {
  readonly #env: Pick<Env, "clock" | "disk">;
  readonly #memberDirectory: string;
  #pending: PendingRestore;
  #decided: RestoreRecord | undefined;
  #hasWithdrawn = false;
  /** A vote is durable before the next request is looked at. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(env: Pick<Env, "clock" | "disk">, memberDirectory: string, pending: PendingRestore) {
    this.#env = env;
    this.#memberDirectory = memberDirectory;
    this.#pending = pending;
  }

  get pending(): PendingRestore {
    return this.#pending;
  }

  get quorum(): number {
    return Math.floor(this.#pending.voters.length / 2) + 1;
  }

  /** Undefined once this member has withdrawn. Rejects with `DiskError`. */
  respond(request: RestoreRequest): Promise<RestoreStatus | undefined> {
    return this.#inTurn(async () => {
      if (this.#hasWithdrawn) return undefined;
      await this.#vote(request);
      const { accepted, clusterId, highestRevision, memberId, promised, state } = this.#pending;
      const now = { timeMs: this.#env.clock.wallTime(), decided: this.#decided };
      return { accepted, clusterId, highestRevision, memberId, promised, state, ...now };
    });
  }

  /** One attempt. `seen` has the latest statuses of a majority. Undefined if another proposal or a silent member has got in the way. */
  async propose(seen: readonly RestoreStatus[], ask: AskMajority): Promise<RestoreRecord | undefined> {
    const { clusterId, state, voters, memberId } = this.#pending;
    const round = Math.floor(Math.max(...seen.map(({ promised }) => promised)) / voters.length) + 1;
    // No two members use the same ballot.
    const ballot = round * voters.length + voters.findIndex(({ id }) => id === memberId);
    const promises = await ask({ clusterId, state, ballot }, ({ promised }) => promised === ballot);
    if (promises.length < this.quorum) return undefined;
    const [latest] = promises.flatMap(({ accepted }) => accepted ?? []).sort((a, b) => b.ballot - a.ballot);
    const record = latest?.record ?? this.#newRecord(promises);
    const votes = await ask({ clusterId, state, ballot, record }, ({ accepted }) => accepted?.ballot === ballot);
    return votes.length < this.quorum ? undefined : record;
  }

  /** From now on the status tells the result, and no vote is written. */
  decide(record: RestoreRecord): Promise<void> {
    return this.#inTurn(async () => {
      this.#decided = record;
    });
  }

  /** Ends this member's part, unless `mayWithdraw` refuses after all votes are durable. Returns whether it has ended. */
  withdraw(mayWithdraw: (pending: PendingRestore) => boolean = () => true): Promise<boolean> {
    return this.#inTurn(async () => {
      this.#hasWithdrawn ||= mayWithdraw(this.#pending);
      return this.#hasWithdrawn;
    });
  }

  async #vote({ clusterId, state, ballot, record }: RestoreRequest): Promise<void> {
    const own = this.#pending;
    if (clusterId !== own.clusterId || state !== own.state || this.#decided !== undefined) return;
    if (ballot === undefined || ballot < own.promised) return;
    const next = { ...own, promised: ballot, accepted: record === undefined ? own.accepted : { ballot, record } };
    await writePendingRestore(this.#env.disk, this.#memberDirectory, next);
    this.#pending = next;
  }

  #newRecord(promises: readonly RestoreStatus[]): RestoreRecord {
    const { state, voters, isExact } = this.#pending;
    const clocksMs = promises.map(({ timeMs }) => timeMs);
    const revision = Math.max(...promises.map(({ highestRevision }) => highestRevision));
    const next = jumpFrom({ index: voters.length, term: foundingTerm, revision }, clocksMs);
    const record = { state, timeMs: Math.floor(Math.max(...clocksMs)), ...next };
    // Any gap in the index gives a late voter a snapshot.
    return isExact ? { ...record, index: voters.length + 1, revision: 0 } : record;
  }

  #inTurn<Result>(step: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(step);
    this.#queue = Promise.allSettled([result]);
    return result;
  }
}
