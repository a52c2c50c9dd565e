/**
 * What clients ask to be written, on its way to the log and back: an id, the entry's bytes, and who waits for the
 * result.
 *
 * There is a limit on how many wait, and on how far apply may be behind what is committed; beyond either a proposal is
 * refused at once. One that has no result in time fails: with the client's deadline if raft has not seen it, else with
 * the likely reason, and then it may still be applied.
 *
 * What was sent to a leader that failed fails sooner: what its successor has of it is applied before the successor's own
 * first entry. After that only what is still on its way can come, passed on by the old leader.
 *
 * Source: etcd server/etcdserver/v3_server.go processInternalRaftRequestOnce.
 */

import { encodeInternalRequest, type InternalField, sizeInternalRequest } from "@etcd-ts/api";
import type { ConfChange } from "@etcd-ts/raft";
import type { Outcome, Sender } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import { deadlineExceeded, proposalDropped, type Refusal } from "../refusal.js";
import { waitLimits } from "../scheduler/limits.js";
import type { ConfChangeOutcome } from "./applier.js";
import type { RaftLoop } from "./raft-loop.js";
import type { RequestIds } from "./request-ids.js";
import { SlabAllocator } from "./slab.js";
import { type Waiter, Waiters } from "./waiters.js";

/** The result of a proposal: what apply made of it, or why it never came to that. */
export type ProposalOutcome = Outcome | { readonly kind: "failed"; readonly refusal: Refusal };
export type ProposalDone = (outcome: ProposalOutcome) => void;

export interface ProposalPorts {
  readonly clock: Clock;
  readonly ids: RequestIds;
  readonly loop: RaftLoop;
  readonly maxRequestBytes: number;
  readonly timeoutMs: number;
  /** How long a proposal may still be on its way when the first entry of a new leader has been applied. */
  readonly strayMs: number;
  /** Committed entries that are not applied yet. */
  applyLag(): number;
  /** Term of the entry applied last. */
  appliedTerm(): number;
  /** When the entry applied last was: monotonic milliseconds. */
  appliedAtMs(): number;
  /** A proposal has its result, or failed to get one, `ms` after its request came. */
  ended(field: InternalField, ending: "result" | "failure", ms: number): void;
  /** Whether the leader, if there is one, can be expected to take a configuration change. */
  takesConfChanges(): boolean;
  /** Why a proposal that raft has taken had no result in time. */
  timeoutReason(startedAt: number): Refusal;
}

const slabBytes = 256 * 1024;

interface Proposal extends Waiter<ProposalOutcome> {
  readonly field: InternalField;
}

interface AwaitedConfChange extends Waiter<ConfChangeOutcome> {
  /** In which raft took it; undefined before that. */
  term: number | undefined;
}

interface PendingConfChange {
  readonly key: number;
  readonly change: ConfChange;
}

export class Proposals {
  readonly #ports: ProposalPorts;
  readonly #waiting = new Waiters<ProposalOutcome, Proposal>(waitLimits.proposals);
  readonly #confChanges = new Waiters<ConfChangeOutcome, AwaitedConfChange>(waitLimits.confChanges);
  /** Those of `#confChanges` that raft has not seen. */
  #pendingConfChanges: PendingConfChange[] = [];
  readonly #slab = new SlabAllocator(slabBytes);
  /** The term that was applied at the last tick, and since when it is. */
  #term = 0;
  #termSince = 0;
  #stopped = false;

  constructor(ports: ProposalPorts) {
    this.#ports = ports;
  }

  get count(): number {
    return this.#waiting.count;
  }

  /** See `Consensus.propose`. */
  propose(
    field: InternalField,
    request: Uint8Array,
    sender: Sender,
    done: ProposalDone,
    startedAt: number = this.#ports.clock.now(),
  ): void {
    const { loop, ids } = this.#ports;
    if (this.#stopped) return done({ kind: "failed", refusal: "stopped" });
    if (loop.isSuspended) return done({ kind: "failed", refusal: "noLeader" });
    if (this.#waiting.full || this.#ports.applyLag() > waitLimits.unappliedEntries) {
      return done({ kind: "failed", refusal: "requestTooManyRequests" });
    }
    const suffix = ids.nextSuffix();
    const { username, authRevision } = sender;
    const header = { id: ids.full(suffix), username, authRevision };
    const size = sizeInternalRequest(field, request.length, header);
    if (size > this.#ports.maxRequestBytes) return done({ kind: "failed", refusal: "requestTooLarge" });
    const data = this.#slab.allocate(size);
    data.set(request, encodeInternalRequest(field, request.length, header, data, 0));
    this.#waiting.add(suffix, { startedAt, done, field });
    loop.propose(data, suffix);
  }

  /**
   * Proposes a configuration change, as soon as there is a leader that takes it, and waits until it is in force or that
   * leader has failed, however long that takes: returns a function that gives up.
   */
  proposeConfChange(change: Omit<ConfChange, "id">, done: (outcome: ConfChangeOutcome) => void): () => void {
    const { loop, ids, clock } = this.#ports;
    if (loop.isSuspended || this.#confChanges.full) {
      done({ kind: "refused", reason: loop.isSuspended ? "noLeader" : "requestTooManyRequests" });
      return () => {};
    }
    const key = ids.nextSuffix();
    this.#confChanges.add(key, { startedAt: clock.now(), done, term: undefined });
    this.#pendingConfChanges.push({ key, change: { ...change, id: ids.full(key) } });
    if (this.#pendingConfChanges.length === 1) this.#handOverConfChange();
    return () => {
      this.#confChanges.forget(key);
      this.#pendingConfChanges = this.#pendingConfChanges.filter((pending) => pending.key !== key);
    };
  }

  /** One at a time: until that one is applied, raft puts an empty entry in place of another. */
  #handOverConfChange(): void {
    const first = this.#pendingConfChanges[0];
    if (first === undefined || !this.#ports.takesConfChanges()) return;
    const { loop } = this.#ports;
    if (loop.proposeConfChange(first.change) !== undefined) return;
    this.#pendingConfChanges.shift();
    const awaited = this.#confChanges.get(first.key);
    if (awaited !== undefined) awaited.term = loop.term;
  }

  /** Whether somebody here waits for the request with this id. */
  isAwaited(id: bigint): boolean {
    const key = this.#ports.ids.suffixOf(id);
    return key !== undefined && this.#waiting.get(key) !== undefined;
  }

  /** The result of a request, whoever made it. */
  settle(id: bigint, outcome: Outcome): void {
    const key = this.#ports.ids.suffixOf(id);
    const proposal = key === undefined ? undefined : this.#waiting.take(key);
    if (proposal === undefined) return;
    this.#ports.ended(proposal.field, "result", this.#ports.appliedAtMs() - proposal.startedAt);
    proposal.done(outcome);
  }

  settleConfChange(id: bigint, outcome: ConfChangeOutcome): void {
    const key = this.#ports.ids.suffixOf(id);
    if (key !== undefined) this.#confChanges.settle(key, outcome);
  }

  /** Raft refused a proposal, or it was taken back before raft saw it. */
  dropped(key: number, reason: "by raft" | "no leader"): void {
    const proposal = this.#waiting.take(key);
    if (proposal === undefined) return;
    this.#ports.ended(proposal.field, "failure", this.#ports.clock.now() - proposal.startedAt);
    proposal.done({ kind: "failed", refusal: reason === "no leader" ? "noLeader" : proposalDropped });
  }

  /** To be called at every tick. */
  tick(now: number): void {
    const { loop, timeoutMs, strayMs } = this.#ports;
    if (loop.isSuspended) {
      for (const { key } of this.#pendingConfChanges.splice(0)) {
        this.#confChanges.settle(key, { kind: "refused", reason: "noLeader" });
      }
    }
    this.#handOverConfChange();
    const term = this.#ports.appliedTerm();
    if (term !== this.#term) {
      this.#term = term;
      this.#termSince = now;
    }
    if (this.#waiting.count === 0 && this.#confChanges.count === 0) return;
    const isSettled = now - this.#termSince >= strayMs;
    this.#confChanges.end(
      (change) => isSettled && change.term !== undefined && change.term < term,
      () => ({ kind: "refused", reason: "timeoutDueToLeaderFail" }),
    );
    const lastLost = isSettled ? loop.lastTakenBefore(term) : 0;
    this.#waiting.end(
      ({ startedAt }, key) => startedAt <= now - timeoutMs || key <= lastLost,
      (key, { startedAt, field }) => {
        this.#ports.ended(field, "failure", now - startedAt);
        return { kind: "failed", refusal: this.#failureOf(key, startedAt, lastLost) };
      },
    );
  }

  #failureOf(key: number, startedAt: number, lastLost: number): Refusal {
    if (key <= lastLost) return "timeoutDueToLeaderFail";
    return this.#ports.loop.withdraw(key) ? deadlineExceeded : this.#ports.timeoutReason(startedAt);
  }

  /** Whoever waits, and whoever comes, gets "server stopped". */
  stop(): void {
    this.#stopped = true;
    this.#pendingConfChanges = [];
    this.#waiting.settleAll(() => ({ kind: "failed", refusal: "stopped" }));
    this.#confChanges.settleAll(() => ({ kind: "refused", reason: "stopped" }));
  }
}
