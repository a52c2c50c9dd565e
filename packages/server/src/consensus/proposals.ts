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
 * Apply refuses a write, without any effect, if users or roles have changed since it was proposed. If its credentials
 * still identify somebody, it is proposed again as that caller.
 *
 * Source: etcd server/etcdserver/v3_server.go processInternalRaftRequestOnce.
 */

import type { Reason, WriteId } from "@etcd-ts/api";
import { encodeInternalRequest, type InternalField, sizeInternalRequest } from "@etcd-ts/api";
import type { Outcome, Sender } from "@etcd-ts/store";
import { SlabAllocator } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import { deadlineExceeded, proposalDropped, type Refusal } from "../refusal.js";
import { type AppliedWrite, conflictOf } from "../retries/deduplicator.js";
import { forgotten, refusedEarlier, type WriteResult } from "../retries/results.js";
import { sizeInEntry, writeToEntry } from "../retries/write-id.js";
import { waitLimits } from "../scheduler/limits.js";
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
  readonly timeoutMs?: number | undefined;
  /** The sender with which a write is proposed again after users or roles have changed; undefined if there is none. */
  readonly renewedSender?: Sender | undefined;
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
  /** Why a proposal that raft has taken had no result in time. */
  timeoutReason(startedAt: number): Refusal;
}

const slabBytes = 256 * 1024;

const skipped: Outcome = { kind: "skipped" };
const lostWithLeader: ProposalOutcome = { kind: "failed", refusal: "timeoutDueToLeaderFail" };

interface Proposal extends Waiter<ProposalOutcome>, PendingProposal {
  readonly field: InternalField;
  /** The request lies in `data` at this offset, and has this size. */
  readonly requestAt: number;
  readonly requestSize: number;
  readonly sender: Sender;
  readonly callerDone: ProposalDone;
  /** When its request came. `startedAt` begins anew when it is proposed for a renewed sender. */
  readonly arrivedAt: number;
  /** How many proposals this member had made, with this one. */
  readonly number: number;
  /** Undefined for the member's own proposals. */
  readonly writer: Writer | undefined;
  /**
   * False once the proposal may have been applied, and for one that this member made on its own authority as leader.
   */
  mayRepeat: boolean;
  /** When it was last sent, if it has the write id of an entry that was refused. */
  sentAgainAt?: number;
}

/** The user is empty in a write that was proposed before authentication was enabled. */
function isOutdatedSender(reason: Reason): boolean {
  return reason === "authOldRevision" || reason === "userEmpty";
}

export class Proposals {
  readonly #ports: ProposalPorts;
  readonly #waiting = new Waiters<ProposalOutcome, Proposal>(waitLimits.proposals);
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
    arrivedAt: number = startedAt,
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
    const requestAt = encodeInternalRequest(field, request.length, header, data, idSize);
    data.set(request, requestAt);
    const proposal: Proposal = {
      data,
      key: suffix,
      term: 0,
      isBound: false,
      startedAt,
      arrivedAt,
      done: id === undefined ? done : this.#leavingName(id.name, suffix, done),
      callerDone: done,
      field,
      requestAt,
      requestSize: request.length,
      sender,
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
      this.#leaveName(name, key);
      done(outcome);
    };
  }

  #leaveName(name: string, key: number): void {
    const others = (this.#named.get(name) ?? []).filter((other) => other.key !== key);
    if (others.length === 0) this.#named.delete(name);
    else this.#named.set(name, others);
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
    if (outcome.kind === "refused" && isOutdatedSender(outcome.reason)) {
      const sender = this.#renewedSenderOf(proposal);
      // A JWT keeps the auth revision at which it was issued, so its refusal stands.
      if (sender !== undefined && sender.authRevision > proposal.sender.authRevision)
        return this.#proposeAgain(proposal, sender);
    }
    this.#ports.ended(proposal.field, "result", this.#ports.appliedAtMs() - proposal.arrivedAt);
    proposal.done(outcome);
  }

  /** Undefined if the write may not be proposed again. */
  #renewedSenderOf({ writer, arrivedAt }: Proposal): Sender | undefined {
    const { clock, timeoutMs } = this.#ports;
    if (writer === undefined || writer.ended) return undefined;
    return writer.timeoutMs === undefined && clock.now() - arrivedAt >= timeoutMs ? undefined : writer.renewedSender;
  }

  /** For a proposal that has certainly had no effect, and no longer waits. */
  #proposeAgain(proposal: Proposal, sender: Sender): void {
    const { writer, data, requestAt, arrivedAt } = proposal;
    if (writer?.attempt !== undefined) this.#leaveName(writer.attempt.id.name, proposal.key);
    const request = data.subarray(requestAt, requestAt + proposal.requestSize);
    this.propose(proposal.field, request, sender, proposal.callerDone, this.#ports.clock.now(), writer, arrivedAt);
    const again = writer?.attempt && this.#named.get(writer.attempt.id.name)?.find((each) => each.writer === writer);
    if (again !== undefined) again.sentAgainAt = again.startedAt;
  }

  /**
   * A leader of release 1.5 that has not applied the refused entry yet drops the next one with its write id, and says nothing.
   * The id keeps a copy from being applied twice.
   */
  #resendUnanswered(now: number): void {
    const { loop, strayMs } = this.#ports;
    for (const proposal of this.#waiting.filter(({ sentAgainAt = now }) => now - sentAgainAt >= strayMs)) {
      proposal.sentAgainAt = now;
      if (proposal.mayRepeat) loop.resend(proposal);
    }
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
    const proposal = key === undefined ? undefined : this.#waiting.get(key);
    if (proposal?.term !== term) return;
    // The leader has only not applied an earlier attempt yet.
    const sender = result.refusal === refusedEarlier.refusal ? this.#renewedSenderOf(proposal) : undefined;
    if (sender === undefined) return this.#repeat(proposal.key, result);
    this.#waiting.forget(proposal.key);
    this.#proposeAgain(proposal, sender);
  }

  #repeat(key: number, result: WriteResult): void {
    const proposal = this.#waiting.take(key);
    if (proposal === undefined) return;
    this.#ports.counts.writesDeduplicated++;
    proposal.writer?.attempt?.repeat(result);
    proposal.done(skipped);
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
    const { timeoutMs, strayMs } = this.#ports;
    const term = this.#ports.appliedTerm();
    if (term !== this.#term) {
      this.#term = term;
      this.#termSince = now;
    }
    if (this.#waiting.count === 0) return;
    this.#resendUnanswered(now);
    const isSettled = now - this.#termSince >= strayMs;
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
    this.#waiting.settleAll(() => ({ kind: "failed", refusal: "stopped" }));
  }
}
