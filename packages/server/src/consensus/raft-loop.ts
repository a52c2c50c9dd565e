/**
 * The Raft loop: it drives this member's `RawNode`. It collects the input of one event-loop iteration, passes
 * it to Raft together, and distributes what Raft returns: messages to peer-traffic.ts, new entries to wal-queue.ts, and
 * committed entries to the applier. Proposals wait in proposal-queue.ts, and disk-stall.ts handles a disk that hangs.
 *
 * The loop makes no consensus decisions. It guarantees this order:
 * 1. A change of leader is announced before any read that the same Ready confirms.
 * 2. Committed entries reach the applier once, in order.
 */

import { assert } from "@etcd-ts/api";
import {
  type ConfChange,
  type ConfState,
  type Entry,
  EntryType,
  isFatalRefusal,
  localAppendThread,
  localApplyThread,
  type Message,
  MessageType,
  type NodeId,
  none,
  RaftState,
  type RawNode,
  type Ready,
  type SoftState,
  type StepRefusal,
} from "@etcd-ts/raft";
import type { Clock, Logger } from "../env.js";
import { writeBytesMax, writtenBytes } from "./append-work.js";
import { DiskStall } from "./disk-stall.js";
import { LoopInvariants } from "./invariants.js";
import { LogLostError } from "./log-lost-error.js";
import type { PacingLimits } from "./pacing.js";
import { PeerTraffic, type PeerTrafficEvents } from "./peer-traffic.js";
import { type PendingProposal, ProposalQueue, type ProposalQueueEvents } from "./proposal-queue.js";
import { type DurableLog, type LogWriter, WalQueue, type WalQueueEvents } from "./wal-queue.js";

export interface RaftLoopEvents extends ProposalQueueEvents, WalQueueEvents, PeerTrafficEvents {
  /** Leader or role changed. Called before the reads and entries of the same Ready. */
  softStateChanged(state: SoftState): void;
  readConfirmed(context: Uint8Array, index: number): void;
  /** The next entries to apply. `applied` must be called once, when all of them have been applied. */
  committed(entries: readonly Entry[], applied: () => void): void;
  /** The member must stop: its log could not be written, or lacks entries that it has acknowledged. */
  failed(error: Error): void;
  /** Called first in each iteration, so that waiting reads can start a ReadIndex round. Returns their number. */
  beforeIteration(): number;
  /** While this is true the member does not campaign, and Raft's election timeout does not run. */
  holdsElection(): boolean;
  /** Whether reads are waiting for a round that could start now. */
  wantsIteration(): boolean;
  /** Called last in each iteration, to send the responses that have become ready. */
  afterIteration(): void;
}

export interface RaftLoopOptions {
  readonly raft: RawNode;
  readonly log: DurableLog;
  readonly writer: LogWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly events: RaftLoopEvents;
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly pacing: PacingLimits;
  /** Encoded bytes of proposals in one message to raft. */
  readonly proposalBatchBytesMax: number;
  /** See `LeadershipPorts.successor`. */
  readonly successor: (ids: readonly bigint[]) => bigint | undefined;
  /** See `DiskStallOptions`. */
  readonly handingOver: () => void;
  readonly commitWaitMs: () => number;
}

/**
 * Raft's output is taken at once when it has been given this much. The entries of one Ready are applied only after all of
 * them are written, and until then the WAL cannot be purged. A backlog or a burst of proposals could otherwise fill the disk.
 */
const readyBytesMax = writeBytesMax / 2;

export class RaftLoop {
  readonly #raft: RawNode;
  readonly #clock: Clock;
  readonly #events: RaftLoopEvents;
  readonly #stall: DiskStall;
  readonly #invariants: LoopInvariants;
  readonly #proposals: ProposalQueue;
  readonly #writes: WalQueue;
  readonly #traffic: PeerTraffic;
  #isTransferring = false;
  /** Committed entries that a follower applies only after it has started to write the entries that it received. */
  #applyWork: Message[] = [];
  /** Whether an iteration is scheduled, or is still processing Raft's output. */
  #isIterationPending = false;
  /** Whether proposals are waiting that a leader may be able to accept now. */
  #hasNewProposals = false;
  #stopped = false;
  #softState: SoftState = { lead: none, raftState: RaftState.follower };
  /** Of the entries that other members have sent since the last iteration. */
  #receivedBytes = 0;
  /** Whether other members wait for this one. */
  hasPeers = true;

  constructor(options: RaftLoopOptions) {
    this.#raft = options.raft;
    this.#clock = options.clock;
    this.#events = options.events;
    this.#stall = new DiskStall(options);
    this.#invariants = new LoopInvariants(options.raft.basicStatus().hardState);
    const shared = { ...options, stall: this.#stall, invariants: this.#invariants };
    this.#proposals = new ProposalQueue({
      ...shared,
      isTransferring: () => this.isTransferring,
      step: (message) => this.#step(message),
    });
    this.#writes = new WalQueue({
      ...shared,
      deliver: (responses) => this.#deliver(responses),
      writeEnded: () => (this.#writes.isEmpty ? this.#pokeIfNeeded() : this.poke()),
      fail: (error) => this.fail(error),
    });
    this.#traffic = new PeerTraffic({ ...shared, isLeader: () => this.isLeader, released: () => this.#pokeIfNeeded() });
  }

  get softState(): SoftState {
    return this.#softState;
  }

  get isLeader(): boolean {
    return this.#softState.raftState === RaftState.leader;
  }

  /** This member's term, which is also the leader's if it knows one. */
  get term(): number {
    return this.#raft.term;
  }

  get pendingProposals(): number {
    return this.#proposals.ownCount;
  }

  /** Whether the disk hangs and there is no leader, so that a new proposal could only wait. */
  get isSuspended(): boolean {
    return this.#stall.isSuspended;
  }

  /** Whether a leadership transfer from this member is in progress. Proposals wait meanwhile. */
  get isTransferring(): boolean {
    this.#isTransferring &&= this.#raft.basicStatus().leadTransferee !== none;
    return this.#isTransferring || this.#stall.isHandingOver;
  }

  tick(): void {
    if (this.#stopped) return;
    this.#proposals.tick();
    if (this.#stall.beforeTick() && !this.#events.holdsElection()) this.#raft.tick();
    this.#pokeIfNeeded();
  }

  campaign(): void {
    if (this.#events.holdsElection()) return;
    this.#raft.campaign();
    this.poke();
  }

  campaignAtOnce(): void {
    this.#raft.campaignAtOnce();
    this.poke();
  }

  forgetLeader(): void {
    this.#raft.forgetLeader();
    this.poke();
  }

  sendHeld(): void {
    this.#traffic.pacing.sendHeld();
  }

  /** Has a leader send the entries and the commit index that it holds back, in the next iteration at the latest. */
  stopPacing(): void {
    this.#traffic.pacing.release();
    this.#traffic.pacing.reset();
  }

  hastenElection(): void {
    this.#raft.hastenElection();
  }

  /** Takes a message of another member. It may run an iteration, so the loop's own messages use `#step`. */
  step(message: Message): void {
    const asksForLead = message.type === MessageType.transferLeader && this.isLeader && message.term === this.term;
    if (asksForLead && !this.#stopped) return this.transferLeader(message.from);
    this.#step(message);
    if (message.type !== MessageType.app && message.type !== MessageType.prop) return;
    for (const entry of message.entries) this.#receivedBytes += writtenBytes(entry);
    if (this.#receivedBytes >= readyBytesMax) this.#iterate();
  }

  #step(message: Message): void {
    if (this.#stopped) return;
    const isRequest = message.type === MessageType.prop || message.type === MessageType.readIndex;
    // Followers ask for a read index again, but send a proposal again only in a new term.
    if (message.type === MessageType.readIndex && this.isSuspended) return;
    if (isRequest) this.#traffic.pacing.requested(message);
    if (message.type === MessageType.prop) {
      this.#proposals.receive(message);
      return this.#pokeIfNeeded();
    }
    const { committed } = this.#raft;
    const refusal = this.#raft.step(message);
    if (message.type === MessageType.appResp && refusal === undefined) this.#traffic.acknowledged(message, committed);
    if (refusal !== undefined && isFatalRefusal(refusal)) this.fail(new LogLostError(refusal.message));
    this.#pokeIfNeeded();
  }

  /** Passes a leader's snapshot to Raft once its database has been received. Returns true if Raft will install it. */
  offerSnapshot(message: Message): boolean {
    assert(!this.#raft.hasPendingSnapshot, "one snapshot at a time");
    this.step(message);
    return this.#raft.hasPendingSnapshot;
  }

  readIndex(context: Uint8Array): void {
    this.#raft.readIndex(context);
    this.poke();
  }

  /**
   * Passes a proposal to Raft as soon as a leader is known. `proposalDropped` is called with its key if Raft refuses
   * it. The caller limits the number of pending proposals, and withdraws those that it abandons.
   */
  propose(proposal: PendingProposal): void {
    this.#proposals.add(proposal);
    this.#hasNewProposals = true;
    this.poke();
  }

  /** Withdraws a proposal. Returns false if Raft has already seen it. */
  withdraw(key: number): boolean {
    return this.#proposals.withdraw(key);
  }

  /** See `ProposalQueue.resend`. */
  resend(proposal: PendingProposal): void {
    this.#proposals.resend(proposal);
  }

  get hasUnappliedConfChange(): boolean {
    return this.#raft.hasUnappliedConfChange;
  }

  proposeConfChange(change: ConfChange, following: readonly Uint8Array[] = []): StepRefusal | undefined {
    const refusal = this.#raft.proposeConfChange(change, following);
    this.poke();
    return refusal;
  }

  applyConfChange(change: ConfChange): ConfState {
    // The next quorum may need a paced follower.
    this.stopPacing();
    const state = this.#raft.applyConfChange(change);
    this.poke();
    return state;
  }

  /** On a follower, `to` is the member itself, which asks the leader for leadership. */
  transferLeader(to: NodeId): void {
    this.#traffic.pacing.release();
    // Earlier proposals, such as the revocation of an expired lease, are this leader's decisions, so they go first.
    this.#proposals.flush(Number.POSITIVE_INFINITY);
    this.#raft.transferLeader(to);
    this.#isTransferring = true;
    this.poke();
  }

  reportUnreachable(id: NodeId): void {
    this.#raft.reportUnreachable(id);
    this.poke();
  }

  reportSnapshot(id: NodeId, outcome: "finish" | "failure", index?: number): void {
    this.#raft.reportSnapshot(id, outcome, index);
    this.poke();
  }

  /** Schedules an iteration, which runs after the events that the event loop is handling now. */
  poke(): void {
    if (this.#isIterationPending || this.#stopped) return;
    this.#isIterationPending = true;
    this.#clock.defer(() => this.#iterate());
  }

  /** Most ticks, and most acknowledgements beyond a quorum's, give Raft nothing to do and need no iteration. */
  #pokeIfNeeded(): void {
    if (this.#isIterationPending) return;
    if (this.#raft.hasReady() || !this.#proposals.isEmpty || this.#events.wantsIteration()) this.poke();
  }

  /** No iteration runs afterwards, and the completion of a write in progress is ignored. */
  stop(): void {
    this.#stopped = true;
    this.#writes.stop();
    this.#traffic.stop();
  }

  #iterate(): void {
    if (this.#stopped) return;
    this.#receivedBytes = 0;
    try {
      const reads = this.#events.beforeIteration();
      this.#hasNewProposals = false;
      while (this.#proposals.flush(readyBytesMax)) this.#handleOutput();
      do this.#handleOutput();
      while (this.#writes.noteCommit() || (!this.hasPeers && this.#writes.writeInLoop(reads)) || this.#applyNext());
      // The loop above has also processed whatever Raft was given during this iteration.
      this.#isIterationPending = false;
      if (this.#hasNewProposals || this.#events.wantsIteration()) this.poke();
      this.#writes.startWrite();
      this.#traffic.watchReadQuorum();
      this.#events.afterIteration();
    } catch (error) {
      this.fail(error);
    }
  }

  #handleOutput(): void {
    while (this.#raft.hasReady()) this.#handle(this.#raft.ready());
  }

  #handle(ready: Ready): void {
    if (ready.softState !== undefined) {
      this.#softState = ready.softState;
      if (!this.isLeader) this.#traffic.pacing.reset();
      this.#events.softStateChanged(ready.softState);
      this.#hasNewProposals = this.#proposals.ownCount > 0;
    }
    for (const read of ready.readStates) this.#events.readConfirmed(read.requestContext, read.index);
    const toPeers: Message[] = [];
    for (const message of ready.messages) {
      if (message.to === localAppendThread) this.#writes.add(message);
      else if (message.to !== localApplyThread) toPeers.push(this.#traffic.marked(message));
      else if (this.#applyWork.length === 0 && (this.isLeader || !this.#events.isQuiet())) this.#apply(message);
      else this.#applyWork.push(message);
    }
    if (toPeers.length > 0) this.#traffic.send(toPeers);
  }

  /**
   * Applies the next deferred entries, and returns false if there are none. A leader's clients wait for it to apply. Of
   * a quiet follower, only the acknowledgement is awaited, so it starts its write first and applies while
   * another thread performs it.
   */
  #applyNext(): boolean {
    const message = this.#applyWork.shift();
    if (message === undefined) return false;
    this.#writes.startWrite();
    this.#apply(message);
    return true;
  }

  #apply(message: Message): void {
    this.#invariants.committing(message.entries, this.#raft.committed);
    // A leader drops a configuration change until Raft knows that the one before it is applied, and that one's client
    // may send it as soon as it has its response. So Raft is told without waiting for the rest of the batch.
    const { entries, responses } = message;
    const cut = this.isLeader ? entries.findLastIndex(({ type }) => type !== EntryType.normal) + 1 : 0;
    if (cut === 0 || cut === entries.length) return this.#passOn(message);
    for (const part of [entries.slice(0, cut), entries.slice(cut)]) {
      this.#passOn({ entries: part, responses: responses.map((response) => ({ ...response, entries: part })) });
    }
  }

  #passOn(message: Pick<Message, "entries" | "responses">): void {
    this.#events.committed(message.entries, () => {
      // Flush the response before Raft's bookkeeping, so that a sequential client can send its next write sooner.
      if (this.hasPeers && message.entries.length === 1) this.#events.flushResponses();
      this.#deliver(message.responses);
    });
  }

  #deliver(responses: readonly Message[]): void {
    if (this.#stopped) return;
    const toPeers: Message[] = [];
    const self = this.#raft.id;
    for (const response of responses) if (response.to !== self) toPeers.push(this.#traffic.marked(response));
    // Send to peers first, because a leader is waiting for these responses.
    if (toPeers.length > 0) this.#traffic.respond(toPeers);
    for (const response of responses) if (response.to === self) this.#step(response);
  }

  /** Stops the loop and the member, unless they have stopped already. */
  fail(error: unknown): void {
    if (this.#stopped) return;
    this.stop();
    this.#events.failed(error instanceof Error ? error : new Error(String(error)));
  }
}
