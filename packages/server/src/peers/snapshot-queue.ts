/**
 * Decides when the leader's snapshots begin, so that learners cannot take its disk, its network and its places for
 * readers of the database (storage/snapshot/readers.ts) from the voters.
 *
 * A voter's snapshot begins at once. Learners get theirs one at a time, in the order in which Raft asked, and none
 * begins while a voter gets one. Nothing is kept for a learner while it waits. See docs/internals/replicas.md.
 */

import type { Clock, Timer } from "../env.js";

/** A snapshot that Raft has asked for. */
export interface SnapshotRequest {
  readonly to: bigint;
  /**
   * What the receiver is now. A `silent learner` does not respond to heartbeats. A request is `obsolete` when Raft no
   * longer waits for it.
   */
  receiver(): "voter" | "learner" | "silent learner" | "obsolete";
  begin(): Transfer;
}

export interface Transfer {
  /** Resolves to whether the snapshot has arrived. Never rejects. */
  readonly ended: Promise<boolean>;
  /** When the receiver last took a piece. It is undefined until the database is ready to be sent. */
  progressedAtMs(): number | undefined;
  abandon(reason: string): void;
}

/** The failures of a learner's transfers since the last one that succeeded. */
interface Failures {
  readonly count: number;
  /** How many of them were abandoned. */
  readonly stalls: number;
  readonly retryAtMs: number;
}

interface Running {
  readonly request: SnapshotRequest;
  readonly transfer: Transfer;
  readonly beganMs: number;
  isAbandoned: boolean;
}

const checkIntervalMs = 100;
/** It doubles with each stall of the same learner, so that a link that needs longer for one piece still finishes. */
const stallMsMin = 30_000;
/** Raft asks again at once, and each attempt makes the database commit. */
const retryMsMin = 100;
const retryMsMax = 10_000;

export class SnapshotQueue {
  readonly #clock: Clock;
  /** At most one request for each learner. The order of insertion is the order of the queue. */
  readonly #waiting = new Map<bigint, SnapshotRequest>();
  readonly #failures = new Map<bigint, Failures>();
  #toLearner: Running | undefined;
  #toVoters = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(request: SnapshotRequest): void {
    this.#waiting.delete(request.to);
    if (request.receiver() === "voter") return this.#sendToVoter(request);
    this.#waiting.set(request.to, request);
    this.#check();
  }

  /** Forgets the requests that wait. */
  stop(): void {
    this.#waiting.clear();
    this.#timer?.cancel();
  }

  #check(): void {
    this.#timer?.cancel();
    const next = this.#nextLearner();
    if (next !== undefined && this.#toLearner !== undefined) this.#abandonIfStalled(this.#toLearner);
    else if (next !== undefined && this.#toVoters === 0) this.#sendToLearner(next);
    if (this.#waiting.size > 0) this.#timer = this.#clock.setTimer(checkIntervalMs, () => this.#check());
  }

  /** Also takes out the requests that are obsolete, and begins those whose receiver has become a voter. */
  #nextLearner(): SnapshotRequest | undefined {
    let next: SnapshotRequest | undefined;
    for (const [id, request] of this.#waiting) {
      const receiver = request.receiver();
      if (receiver === "obsolete" || receiver === "voter") this.#waiting.delete(id);
      if (receiver === "voter") this.#sendToVoter(request);
      if (receiver === "learner" && this.#clock.now() >= (this.#failures.get(id)?.retryAtMs ?? 0)) next ??= request;
    }
    return next;
  }

  #sendToVoter(request: SnapshotRequest): void {
    this.#toVoters++;
    void request.begin().ended.then(() => {
      this.#toVoters--;
      // After a failure the voter's next request may come before the timer.
      this.#check();
    });
  }

  #sendToLearner(request: SnapshotRequest): void {
    this.#waiting.delete(request.to);
    const running = { request, transfer: request.begin(), beganMs: this.#clock.now(), isAbandoned: false };
    this.#toLearner = running;
    void running.transfer.ended.then((hasArrived) => {
      this.#toLearner = undefined;
      if (hasArrived) this.#failures.delete(request.to);
      else this.#noteFailure(running);
    });
  }

  /** A transfer may also stand still for as long as it has run, because a large database takes long to sync. */
  #abandonIfStalled(running: Running): void {
    const progressedAtMs = running.transfer.progressedAtMs();
    if (progressedAtMs === undefined || running.isAbandoned) return;
    const stalls = this.#failures.get(running.request.to)?.stalls ?? 0;
    const limitMs = Math.max(stallMsMin * 2 ** stalls, progressedAtMs - running.beganMs);
    if (this.#clock.now() - progressedAtMs < limitMs) return;
    running.isAbandoned = true;
    running.transfer.abandon(`the learner has taken nothing for ${Math.round(limitMs)} ms, and another one waits`);
  }

  #noteFailure({ request, isAbandoned }: Running): void {
    const { count = 0, stalls = 0 } = this.#failures.get(request.to) ?? {};
    const retryAtMs = this.#clock.now() + Math.min(retryMsMin * 2 ** count, retryMsMax);
    this.#failures.set(request.to, { count: count + 1, stalls: stalls + Number(isAbandoned), retryAtMs });
  }
}
