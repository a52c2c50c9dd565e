/**
 * Tracks each write from its proposal to its result: its id, its entry's bytes and its caller.
 *
 * The number of pending proposals is limited, and so is the lag of apply behind the commit index. Beyond either limit a
 * proposal is refused at once. A proposal that times out fails with "deadline exceeded" if Raft has not seen it.
 * Otherwise it fails with the likely reason, and may still be applied later. For a writer that awaits an election, the timeout
 * begins again when that ends.
 *
 * All entries that a new leader inherits are applied before its own first entry. A proposal that was bound to an
 * earlier term and has not been applied by then never will be, so it is proposed again (docs/internals/retries.md). Any
 * other proposal of an earlier term fails soon afterwards, because it can still arrive only if the old leader forwards
 * it.
 *
 * Source: etcd server/etcdserver/v3_server.go processInternalRaftRequestOnce.
 */

import type { WriteId } from "@etcd-ts/api";
import { encodeInternalRequest, type InternalField, sizeInternalRequest } from "@etcd-ts/api";
import type { ConfChange } from "@etcd-ts/raft";
import type { Outcome, Sender } from "@etcd-ts/store";
import { SlabAllocator } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import { deadlineExceeded, proposalDropped, type Refusal } from "../refusal.js";
import { type AppliedWrite, conflictOf } from "../retries/deduplicator.js";
import { forgotten, refusedEarlier, type WriteResult } from "../retries/results.js";
import { sizeInEntry, writeToEntry } from "../retries/write-id.js";
import { waitLimits } from "../scheduler/limits.js";
import type { ConfChangeOutcome } from "./applier.js";
import type { PendingProposal } from "./proposal-queue.js";
import type { RaftLoop } from "./raft-loop.js";
import type { RequestIds } from "./request-ids.js";
import { type Waiter, Waiters } from "./waiters.js";

/** The result of applying a proposal, or the reason why there is no result. */
export type ProposalOutcome = Outcome | { readonly kind: "failed"; readonly refusal: Refusal };
export type ProposalDone = (outcome: ProposalOutcome) => void;

/** A client's write with an id, which may be a repeat. */
export interface Attempt {
  readonly id: WriteId;
  /** Ends the call with the result of an earlier attempt. The proposal's outcome is then "skipped". */
  repeat(result: WriteResult): void;
}

/** The call for which a write is proposed. */
export interface Writer {
  readonly ended: boolean;
  readonly attempt?: Attempt | undefined;
  /** Whether only the call's own deadline limits its wait for a leader. */
  readonly awaitsElection?: boolean;
}

export interface ProposalPorts {
  readonly counts: { proposalsRepeated: number; writesDeduplicated: number };
  readonly clock: Clock;
  readonly ids: RequestIds;
  readonly loop: RaftLoop;
  readonly maxRequestBytes: number;
  readonly timeoutMs: number;
  /** How long a proposal may still be in flight after the first entry of a new leader has been applied. */
  readonly strayMs: number;
  /** Committed entries that are not applied yet. */
  applyLag(): number;
  /** Term of the entry applied last. */
  appliedTerm(): number;
  /** When the last entry was applied, in monotonic milliseconds. */
  appliedAtMs(): number;
  /** A proposal has its result, or failed to get one, `ms` after its request came. */
  ended(field: InternalField, ending: "result" | "failure", ms: number): void;
  /** Whether the leader, if there is one, can be expected to take a configuration change. */
  takesConfChanges(): boolean;
  /** Why a proposal that raft has taken had no result in time. */
  timeoutReason(startedAt: number): Refusal;
}

const slabBytes = 256 * 1024;

const skipped: Outcome = { kind: "skipped" };
const lostWithLeader: ProposalOutcome = { kind: "failed", refusal: "timeoutDueToLeaderFail" };

interface Proposal extends Waiter<ProposalOutcome>, PendingProposal {
  readonly field: InternalField;
  /** How many proposals this member had made, with this one. */
  readonly number: number;
  /** Undefined for the member's own proposals. */
  readonly writer: Writer | undefined;
  /**
   * False once the proposal may have been applied, and for one that this member made on its own authority as leader.
   */
  mayRepeat: boolean;
}

interface AwaitedConfChange extends Waiter<ConfChangeOutcome> {
  /** The term in which Raft accepted the change; undefined before that. */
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
  /** The members of `#confChanges` that Raft has not seen yet. */
  #pendingConfChanges: PendingConfChange[] = [];
  /** The proposals in `#waiting` that have a write id, by the name of that id. */
  readonly #named = new Map<string, Proposal[]>();
  readonly #slab = new SlabAllocator(slabBytes);
  /** The applied term at the last tick, and the time at which a tick first saw it. */
  #term = 0;
  #termSince = 0;
  /** The term of the entries that were applied last. */
  #progressTerm = 0;
  #lastNumber = 0;
  #appliedNumber = 0;
  #stopped = false;

  constructor(ports: ProposalPorts) {
    this.#ports = ports;
  }

  get count(): number {
    return this.#waiting.count;
  }

  /** See `WaitsPorts.proposals`. One that a later proposal has overtaken was lost, and says nothing about the leader now. */
  get progress(): { readonly last: number; readonly finished: number } {
    if (this.#waiting.count === 0) this.#appliedNumber = this.#lastNumber;
    return { last: this.#lastNumber, finished: this.#appliedNumber };
  }

  /** See `Consensus.propose`. */
  propose(
    field: InternalField,
    request: Uint8Array,
    sender: Sender,
    done: ProposalDone,
    startedAt: number = this.#ports.clock.now(),
    writer?: Writer,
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
    const id = writer?.attempt?.id;
    // The id does not count towards the size limit: a request that fits without one fits with one.
    const idSize = id === undefined ? 0 : sizeInEntry(id);
    const data = this.#slab.allocate(idSize + size);
    if (id !== undefined) writeToEntry(id, data);
    data.set(request, encodeInternalRequest(field, request.length, header, data, idSize));
    const proposal: Proposal = {
      data,
      key: suffix,
      term: 0,
      isBound: false,
      startedAt,
      done: id === undefined ? done : this.#leavingName(id.name, suffix, done),
      field,
      number: ++this.#lastNumber,
      writer,
      mayRepeat: writer !== undefined || !loop.isLeader,
    };
    this.#waiting.add(suffix, proposal);
    if (id !== undefined) this.#named.set(id.name, [...(this.#named.get(id.name) ?? []), proposal]);
    loop.propose(proposal);
  }

  #leavingName(name: string, key: number, done: ProposalDone): ProposalDone {
    return (outcome) => {
      const named = this.#named.get(name) ?? [];
      if (named.length <= 1) this.#named.delete(name);
      else
        this.#named.set(
          name,
          named.filter((other) => other.key !== key),
        );
      done(outcome);
    };
  }

  /**
   * Proposes a configuration change as soon as a leader accepts one. Waits without a timeout until it takes effect or
   * that leader has failed. Returns a function that cancels the wait.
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

  /**
   * Passes one change at a time to Raft, which replaces any further change with an empty entry until the first is
   * applied.
   */
  #handOverConfChange(): void {
    const first = this.#pendingConfChanges[0];
    if (first === undefined || !this.#ports.takesConfChanges()) return;
    const { loop } = this.#ports;
    if (loop.proposeConfChange(first.change) !== undefined) return;
    this.#pendingConfChanges.shift();
    const awaited = this.#confChanges.get(first.key);
    if (awaited !== undefined) awaited.term = loop.term;
  }

  /** Whether a caller on this member waits for the request with this id. */
  isAwaited(id: bigint): boolean {
    const key = this.#ports.ids.suffixOf(id);
    return key !== undefined && this.#waiting.get(key) !== undefined;
  }

  /** Delivers the result of a request, if it was proposed on this member. */
  settle(id: bigint, outcome: Outcome): void {
    const key = this.#ports.ids.suffixOf(id);
    const proposal = key === undefined ? undefined : this.#waiting.take(key);
    if (proposal === undefined) return;
    this.#ports.ended(proposal.field, "result", this.#ports.appliedAtMs() - proposal.startedAt);
    proposal.done(outcome);
  }

  /** The entry of a request is applied. Its result may be settled later. */
  entryApplied(id: bigint): void {
    const key = this.#waiting.count === 0 ? undefined : this.#ports.ids.suffixOf(id);
    const proposal = key === undefined ? undefined : this.#waiting.get(key);
    if (proposal === undefined) return;
    proposal.mayRepeat = false;
    this.#appliedNumber = Math.max(this.#appliedNumber, proposal.number);
  }

  /** Called when an entry of `term` has been applied. Proposes again what was certainly lost in an earlier term. */
  progressed(term: number): void {
    if (term === this.#progressTerm) return;
    this.#progressTerm = term;
    const isLost = (each: Proposal): boolean => each.mayRepeat && each.isBound && each.term < term;
    for (const proposal of this.#waiting.filter(isLost)) {
      if (proposal.writer?.ended === true) {
        this.#fail(proposal.key, lostWithLeader);
        continue;
      }
      proposal.term = 0;
      proposal.isBound = false;
      this.#ports.counts.proposalsRepeated++;
      this.#ports.loop.propose(proposal);
    }
  }

  /** A snapshot has replaced entries that this member never saw. Any proposal that has been sent may be among them. */
  snapshotInstalled(): void {
    for (const proposal of this.#waiting.filter(({ term }) => term > 0)) proposal.mayRepeat = false;
  }

  /**
   * Returns the proposals that may be forwarded to a leader that does not support safe retries. An attempt with a log
   * position may not, because the leader would have to check it for duplicates.
   */
  forwarding(proposals: readonly PendingProposal[]): readonly PendingProposal[] {
    if (this.#named.size === 0) return proposals;
    return proposals.filter(({ key }) => {
      if ((this.#waiting.get(key)?.writer?.attempt?.id.positionIndex ?? 0) === 0) return true;
      this.#repeat(key, forgotten);
      return false;
    });
  }

  awaitsName(name: string): boolean {
    return this.#named.has(name);
  }

  /** An entry with an id is applied: the other attempts with that name get its result. */
  settleByName(requestId: bigint, { id, outcome, result }: AppliedWrite): void {
    const named = this.#named.get(id.name);
    if (named === undefined) return;
    const ownKey = this.#ports.ids.suffixOf(requestId);
    for (const { key, term, writer } of named) {
      if (key === ownKey || writer?.attempt === undefined) continue;
      if (term === 0) this.#ports.loop.withdraw(key);
      // An entry that was refused for its token has not used up the id, so no request conflicts with it.
      const conflict = result === refusedEarlier ? undefined : conflictOf(writer.attempt.id, id);
      if (conflict !== undefined || outcome === undefined) this.#repeat(key, conflict ?? result);
      else if (this.#waiting.settle(key, outcome)) this.#ports.counts.writesDeduplicated++;
    }
  }

  /** The leader of `term` has not appended a request, whose client gets `result` instead. */
  repeat(id: bigint, term: number, result: WriteResult): void {
    const key = this.#ports.ids.suffixOf(id);
    // An earlier leader's response does not apply to a request that has been proposed again since.
    if (key !== undefined && this.#waiting.get(key)?.term === term) this.#repeat(key, result);
  }

  #repeat(key: number, result: WriteResult): void {
    const proposal = this.#waiting.take(key);
    if (proposal === undefined) return;
    this.#ports.counts.writesDeduplicated++;
    proposal.writer?.attempt?.repeat(result);
    proposal.done(skipped);
  }

  settleConfChange(id: bigint, outcome: ConfChangeOutcome): void {
    const key = this.#ports.ids.suffixOf(id);
    if (key !== undefined) this.#confChanges.settle(key, outcome);
  }

  /** Raft refused a proposal, or it was withdrawn before raft saw it. */
  dropped(key: number, reason: "by raft" | "no leader"): void {
    this.#fail(key, { kind: "failed", refusal: reason === "no leader" ? "noLeader" : proposalDropped });
  }

  #fail(key: number, outcome: ProposalOutcome): void {
    const proposal = this.#waiting.take(key);
    if (proposal === undefined) return;
    this.#ports.ended(proposal.field, "failure", this.#ports.clock.now() - proposal.startedAt);
    proposal.done(outcome);
  }

  /** To be called at every tick. `leaderlessAtMs`: when this member was last seen without a working leader. */
  tick(now: number, leaderlessAtMs: number = Number.NEGATIVE_INFINITY): void {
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
    const isLost = (proposal: Proposal): boolean => isSettled && proposal.term > 0 && proposal.term < term;
    const isOverdue = ({ startedAt, writer }: Proposal): boolean =>
      startedAt <= now - timeoutMs && (leaderlessAtMs <= now - timeoutMs || writer?.awaitsElection !== true);
    this.#waiting.end(
      (proposal) => isOverdue(proposal) || isLost(proposal),
      (_key, proposal) => {
        this.#ports.ended(proposal.field, "failure", now - proposal.startedAt);
        return isLost(proposal) ? lostWithLeader : { kind: "failed", refusal: this.#timeoutOf(proposal) };
      },
    );
  }

  #timeoutOf({ key, startedAt }: Proposal): Refusal {
    return this.#ports.loop.withdraw(key) ? deadlineExceeded : this.#ports.timeoutReason(startedAt);
  }

  /** Fails all pending and future proposals with "server stopped". */
  stop(): void {
    this.#stopped = true;
    this.#pendingConfChanges = [];
    this.#waiting.settleAll(() => ({ kind: "failed", refusal: "stopped" }));
    this.#confChanges.settleAll(() => ({ kind: "refused", reason: "stopped" }));
  }
}
