/**
 * Linearizable reads. Readers are batched, and one round of Raft's ReadIndex per batch confirms that the state which
 * they will read includes every write acknowledged before they began.
 *
 * A reader joins the batch whose round has not started yet, so a confirmation never covers a reader that arrived after
 * its request. A round starts once the previous one is confirmed or has failed. Each request carries a fresh id, and
 * only a response to an id of the current round counts, because an old response may predate the readers (etcd issue
 * 20418). A change of leader always takes precedence over a confirmation that arrives together with it.
 *
 * Source: etcd server/etcdserver/v3_server.go linearizableReadLoop.
 */

import type { Reason } from "@etcd-ts/api";
import type { Clock } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";

export type ReadDone = (refusal: Reason | undefined) => void;

export interface ReadIndexPorts {
  readonly clock: Clock;
  /** Hands a context of 8 bytes to raft's ReadIndex. The response, if any, comes back through `confirmed`. */
  requestReadIndex(context: Uint8Array): void;
  nextRequestId(): bigint;
  appliedIndex(): number;
  readonly counts: Pick<MemberMetrics, "readIndexesFailed" | "slowReadIndexes">;
}

export interface ReadIndexLimits {
  /** A round without a response fails after this long. */
  readonly timeoutMs: number;
  /** A round repeats its request, with a fresh id, each time this long passes without a response. */
  readonly retryMs: number;
  /** The most readers that may wait. Further ones are refused with "too many requests". */
  readonly readersMax: number;
}

interface Round {
  readonly readers: ReadDone[];
  readonly ids: Set<bigint>;
  readonly startedAt: number;
  askedAt: number;
}

/** Readers whose index is confirmed and not yet applied, in index order. */
interface Confirmed {
  readonly index: number;
  readonly readers: readonly ReadDone[];
}

export class ReadIndexLoop {
  readonly #ports: ReadIndexPorts;
  readonly #limits: ReadIndexLimits;
  #next: ReadDone[] = [];
  /** The readers that do not wait for apply. */
  readonly #confirmers = new Set<ReadDone>();
  #round: Round | undefined;
  readonly #confirmed: Confirmed[] = [];
  #waiting = 0;
  #stopped = false;

  constructor(ports: ReadIndexPorts, limits: ReadIndexLimits) {
    this.#ports = ports;
    this.#limits = limits;
  }

  /** Joins the next batch. `done` gets a refusal, or undefined once a read of the local state is linearizable. */
  read(done: ReadDone): void {
    if (this.#stopped) return done("stopped");
    if (this.#waiting >= this.#limits.readersMax) return done("requestTooManyRequests");
    this.#waiting++;
    this.#next.push(done);
  }

  /** As `read`, but `done` is called as soon as a quorum has confirmed the leader, however far apply is behind. */
  confirm(done: ReadDone): void {
    const reader: ReadDone = (refusal) => {
      this.#confirmers.delete(reader);
      done(refusal);
    };
    this.#confirmers.add(reader);
    this.read(reader);
  }

  /** Whether a batch is waiting for its round to start. The Raft loop then calls `startRound` in its next iteration. */
  get wantsRound(): boolean {
    return this.#round === undefined && this.#next.length > 0;
  }

  /** When the round that waits for its confirmation began. */
  get waitingSinceMs(): number | undefined {
    return this.#round?.startedAt;
  }

  /** Returns how many readers the round has; 0 without one. */
  startRound(): number {
    if (!this.wantsRound) return 0;
    const readers = this.#next;
    this.#next = [];
    const now = this.#ports.clock.now();
    this.#round = { readers, ids: new Set(), startedAt: now, askedAt: now };
    this.#ask(this.#round);
    return readers.length;
  }

  /** Raft's response. `context` is the one given to `requestReadIndex`. */
  confirmed(context: Uint8Array, index: number): void {
    const round = this.#round;
    if (round === undefined || context.length !== 8) return;
    if (!round.ids.has(new DataView(context.buffer, context.byteOffset, 8).getBigUint64(0))) {
      this.#ports.counts.slowReadIndexes++;
      return;
    }
    this.#endRound(round);
    let { readers } = round;
    if (this.#confirmers.size > 0) {
      const confirmers = readers.filter((reader) => this.#confirmers.has(reader));
      readers = readers.filter((reader) => !this.#confirmers.has(reader));
      this.#release(confirmers, undefined);
    }
    this.#confirmed.push({ index, readers });
    this.applied(this.#ports.appliedIndex());
  }

  /** To be called, before any confirmation of the same Ready, whenever the leader this member knows has changed. */
  leaderChanged(): void {
    const round = this.#round;
    if (round === undefined) return;
    this.#ports.counts.readIndexesFailed++;
    // Repeat the request to the new leader instead of failing the readers: Go's client does not retry a read-only
    // transaction.
    round.ids.clear();
    round.askedAt = this.#ports.clock.now();
    this.#ask(round);
  }

  /**
   * A new leader serves ReadIndex only after its first commit, so the request is repeated as soon as that is applied.
   */
  firstCommitInTerm(): void {
    if (this.#round !== undefined) this.#ask(this.#round);
  }

  /**
   * To be called at every tick, to repeat the request or time out. A timer per round would cost more than the round.
   */
  tick(): void {
    const round = this.#round;
    if (round === undefined) return;
    const now = this.#ports.clock.now();
    if (now - round.startedAt >= this.#limits.timeoutMs) {
      this.#ports.counts.slowReadIndexes++;
      return this.#fail("timeout");
    }
    if (now - round.askedAt < this.#limits.retryMs) return;
    round.askedAt = now;
    this.#ask(round);
  }

  /** Releases the readers whose index is reached. */
  applied(index: number): void {
    while (this.#confirmed[0] !== undefined && this.#confirmed[0].index <= index) {
      const batch = this.#confirmed.shift();
      if (batch !== undefined) this.#release(batch.readers, undefined);
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#fail("stopped");
    const next = this.#next;
    this.#next = [];
    this.#release(next, "stopped");
    for (const batch of this.#confirmed.splice(0)) this.#release(batch.readers, "stopped");
  }

  #ask(round: Round): void {
    const id = this.#ports.nextRequestId();
    round.ids.add(id);
    const context = new Uint8Array(8);
    new DataView(context.buffer).setBigUint64(0, id);
    this.#ports.requestReadIndex(context);
  }

  #fail(reason: Reason): void {
    const round = this.#round;
    if (round === undefined) return;
    this.#endRound(round);
    this.#release(round.readers, reason);
  }

  #endRound(round: Round): void {
    if (this.#round === round) this.#round = undefined;
  }

  #release(readers: readonly ReadDone[], refusal: Reason | undefined): void {
    this.#waiting -= readers.length;
    for (const done of readers) done(refusal);
  }
}
