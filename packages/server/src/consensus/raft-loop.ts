/**
 * The Raft loop: the only caller of this member's `RawNode`. It collects the input of one event-loop iteration, passes
 * it to Raft together, and carries out what Raft returns: it sends messages to peers at once, writes entries to the
 * WAL, and passes committed entries to the applier.
 *
 * Raft runs with asynchronous storage writes. Messages that require durable state (votes, append responses, this
 * member's own acknowledgement) are attached to a write as its `responses`, and are delivered when that write is
 * synced. Heartbeats and appends to followers are sent meanwhile. One write is in progress at a time, and whatever
 * arrives during it forms the next one, up to a limit. A slow disk therefore makes batches larger and never delays a
 * tick. disk-stall.ts handles a disk that hangs.
 *
 * The loop makes no consensus decisions. It guarantees this order:
 * 1. A batch's entries are synced to the WAL and added to `log` before its responses are delivered.
 * 2. A change of leader is announced before any read that the same Ready confirms.
 * 3. Committed entries reach the applier once, in order.
 */

import { assert } from "@etcd-ts/api";
import {
  type ConfChange,
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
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
  type Snapshot,
  type SnapshotMetadata,
  type SoftState,
  type StepRefusal,
} from "@etcd-ts/raft";
import type { Clock, Logger, Timer } from "../env.js";
import { boundProposal } from "../retries/peer-messages.js";
import { inLoopBytesMax } from "../storage/wal/wal.js";
import { type AppendWork, takeAppendWork, writeBytesMax, writesOf, writtenBytes } from "./append-work.js";
import { coalesce } from "./coalesce.js";
import { CommitNotices, unawaitedResponse } from "./commit-notices.js";
import { DiskStall } from "./disk-stall.js";
import { ForwardedProposals } from "./forwarded-proposals.js";
import { LoopInvariants } from "./invariants.js";
import { LogLostError } from "./log-lost-error.js";
import { Pacing, type PacingLimits, quietResponse } from "./pacing.js";
import { WritePlace } from "./write-place.js";

/** The log as raft reads it; the loop appends to it what the WAL has made durable. */
export interface DurableLog {
  append(entries: readonly Entry[]): void;
  setHardState(state: HardState): void;
  applySnapshot(snapshot: Snapshot): void;
}

/** The write-ahead log. */
export interface LogWriter {
  /**
   * Persists the entries, then the hard state. Resolves to true once they are synced, or to false if nothing needed a
   * sync. A rejection is final.
   */
  save(hardState: HardState | undefined, entries: readonly Entry[]): Promise<boolean>;
  /** Records a hard state in which only the commit index is new, without a write. Returns false if it needs one. */
  note(hardState: HardState): boolean;
  /** Whether `saveNow` may be called. */
  readonly canSaveNow: boolean;
  /** Like `save`, but blocks the event loop. Takes at most `inLoopBytesMax`. */
  saveNow(hardState: HardState | undefined, entries: readonly Entry[]): boolean;
  saveReceivedSnapshot(mark: SnapshotMetadata): Promise<void>;
}

export interface RaftLoopEvents {
  /** Leader or role changed. Called before the reads and entries of the same Ready. */
  softStateChanged(state: SoftState): void;
  readConfirmed(context: Uint8Array, index: number): void;
  /** The next entries to apply. `applied` must be called once, when all of them have been applied. */
  committed(entries: readonly Entry[], applied: () => void): void;
  /** A snapshot received from the leader is persisted in the WAL and must replace the state machine's state. */
  snapshotPersisted(snapshot: Snapshot, installed: () => void): void;
  send(messages: readonly Message[]): void;
  /** @internal Entries are about to be written to the log. */
  writing?(entries: readonly Entry[]): void;
  /** Entries are durable in the log; the times are monotonic milliseconds. */
  written(entries: readonly Entry[], beganMs: number, endedMs: number): void;
  /** Raft refused a proposal, or never saw it because there is no leader and this member's disk hangs. */
  proposalDropped(key: number, reason: "by raft" | "no leader"): void;
  /** Whether the leader has confirmed that it takes proposals that are bound to a term. */
  bindsProposals?(leader: NodeId): boolean;
  /** Called before proposals are forwarded to a leader without that support. Returns those that may be forwarded. */
  forwarding?(proposals: readonly PendingProposal[]): readonly PendingProposal[];
  /** This member leads, and is about to append these proposals of a member; returns those that it should. */
  appending?<Proposal extends Pick<Entry, "data">>(from: NodeId, proposals: readonly Proposal[]): readonly Proposal[];
  /** The member must stop: its log could not be written, or lacks entries that it has acknowledged. */
  failed(error: Error): void;
  /** Whether proposals should wait although a leader is known. `poke` must follow when that ends. */
  holdsProposals?(): boolean;
  /** Whether clients wait for what this member applies next, apart from linearizable reads, which the leader hears of. */
  isAwaited?(): boolean;
  /** Called first in each iteration, so that waiting reads can start a ReadIndex round. Returns their number. */
  beforeIteration(): number;
  /** Whether reads are waiting for a round that could start now. */
  wantsIteration(): boolean;
  /** The other work done for clients since the last call, as an equivalent number of reads. */
  otherWork(): number;
  /** Whether the member is writing a large file, whose syncs may delay a sync of the log. */
  isDiskBusy?(): boolean;
  /** Called last in each iteration, to send the responses that have become ready. */
  afterIteration(): void;
  /** Sends the pending responses to clients now, without waiting for the end of the iteration. */
  flushResponses(): void;
}

export interface RaftLoopOptions {
  readonly raft: RawNode;
  readonly log: DurableLog;
  readonly writer: LogWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly events: RaftLoopEvents;
  readonly electionTimeoutMs: number;
  readonly pacing: PacingLimits;
  /** Encoded bytes of proposals in one message to raft. */
  readonly proposalBatchBytesMax: number;
  /** See `LeadershipPorts.successor`. */
  readonly successor?: (ids: readonly bigint[]) => bigint | undefined;
}

/** A proposal that waits to be appended or forwarded, which needs a leader. The loop sets `term` and `isBound`. */
export interface PendingProposal {
  /** Must not change. */
  readonly data: Uint8Array;
  readonly key: number;
  /** The term in which it was appended or sent to the leader; 0 before that. */
  term: number;
  /** Whether it can be appended in that term only. */
  isBound: boolean;
}

/** A read that the chosen quorum has not confirmed after this long is sent to all voters. */
const askAllAfterMs = 5;
/**
 * Raft's output is taken at once when it has been given this much. The entries of one Ready are applied only after all of
 * them are written, and until then the WAL cannot be purged. A backlog or a burst of proposals could otherwise fill the disk.
 */
const readyBytesMax = writeBytesMax / 2;

export class RaftLoop {
  readonly #raft: RawNode;
  readonly #log: DurableLog;
  readonly #writer: LogWriter;
  readonly #clock: Clock;
  readonly #events: RaftLoopEvents;
  readonly #batchBytesMax: number;
  #proposals: PendingProposal[] = [];
  readonly #forwarded = new ForwardedProposals();
  /** Raft gives a transferee one election timeout, and an election may take another. */
  readonly #forwardedHoldMs: number;
  #isTransferring = false;
  #appendWork: Message[] = [];
  /** Committed entries that a follower applies only after it has started to write the entries that it received. */
  #applyWork: Message[] = [];
  #writing = false;
  /** Whether an iteration is scheduled, or is still processing Raft's output. */
  #isIterationPending = false;
  /** Whether proposals are waiting that a leader may be able to accept now. */
  #hasNewProposals = false;
  #stopped = false;
  #softState: SoftState = { lead: none, raftState: RaftState.follower };
  readonly #stall: DiskStall;
  readonly #pacing: Pacing;
  readonly #notices: CommitNotices;
  #askAllTimer: Timer | undefined;
  readonly #invariants: LoopInvariants;
  readonly #place = new WritePlace();
  /** The reads whose round began in this iteration. */
  #reads = 0;
  /** Of the entries that other members have sent since the last iteration. */
  #receivedBytes = 0;
  /** Whether other members wait for this one. */
  hasPeers = true;
  /** Whether clients wait for what it applies. */
  hasClients = true;

  constructor(options: RaftLoopOptions) {
    this.#raft = options.raft;
    this.#log = options.log;
    this.#writer = options.writer;
    this.#clock = options.clock;
    this.#events = options.events;
    this.#batchBytesMax = options.proposalBatchBytesMax;
    this.#forwardedHoldMs = 2 * options.electionTimeoutMs;
    this.#stall = new DiskStall(options);
    const { raft, clock } = options;
    this.#invariants = new LoopInvariants(raft.basicStatus().hardState);
    this.#pacing = new Pacing({ raft, clock, released: () => this.#pokeIfNeeded() }, options.pacing);
    this.#notices = new CommitNotices({ clock, send: (notices) => this.#send(notices) }, options.pacing);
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
    return this.#proposals.length;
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
    if (!this.#forwarded.isEmpty) this.#forwarded.dropExpired(this.#clock.now());
    if (this.#stall.beforeTick()) this.#raft.tick();
    this.#pokeIfNeeded();
  }

  campaign(): void {
    this.#raft.campaign();
    this.poke();
  }

  forgetLeader(): void {
    this.#raft.forgetLeader();
    this.poke();
  }

  sendHeld(): void {
    this.#pacing.sendHeld();
  }

  hastenElection(): void {
    this.#raft.hastenElection();
  }

  /** Takes a message of another member. It may run an iteration, so the loop's own messages use `#step`. */
  step(message: Message): void {
    this.#step(message);
    if (message.type !== MessageType.app && message.type !== MessageType.prop) return;
    for (const entry of message.entries) this.#receivedBytes += writtenBytes(entry);
    if (this.#receivedBytes >= readyBytesMax) this.#iterate();
  }

  #step(message: Message): void {
    if (this.#stopped) return;
    const isRequest = message.type === MessageType.prop || message.type === MessageType.readIndex;
    if (isRequest && this.isSuspended) return;
    if (this.isLeader && (isRequest || message.type === MessageType.heartbeatResp)) this.#pacing.heard(message);
    if (message.type === MessageType.prop) return this.#stepProposal(message);
    const { committed } = this.#raft;
    const refusal = this.#raft.step(message);
    if (message.type === MessageType.appResp && refusal === undefined) this.#acknowledged(message, committed);
    if (refusal !== undefined && isFatalRefusal(refusal)) this.#fail(new LogLostError(refusal.message));
    this.#pokeIfNeeded();
  }

  #acknowledged(response: Message, committedBefore: number): void {
    if (this.isLeader && this.#notices.acknowledged(response)) this.#pacing.heard(response);
    if (this.#raft.committed === committedBefore) return;
    this.#pacing.committed(response.from);
    this.#notices.committed();
  }

  /** Another member's proposals. A `logTerm` binds them to that term: they are appended here in it, or nowhere. */
  #stepProposal(message: Message): void {
    const { id, lead, term } = this.#raft;
    if (message.logTerm !== 0 && (lead !== id || term !== message.logTerm)) return;
    if (!this.#takesProposals || !this.#forwarded.isEmpty) {
      this.#forwarded.hold(message, this.#clock.now() + this.#forwardedHoldMs);
      return this.poke();
    }
    const entries =
      (lead === id ? this.#events.appending?.(message.from, message.entries) : undefined) ?? message.entries;
    if (entries.length > 0) this.#raft.step(entries === message.entries ? message : { ...message, entries });
    this.#notices.proposed(message.from);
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
    this.#proposals.push(proposal);
    this.#hasNewProposals = true;
    this.poke();
  }

  /** Withdraws a proposal. Returns false if Raft has already seen it. */
  withdraw(key: number): boolean {
    const at = this.#proposals.findIndex((proposal) => proposal.key === key);
    if (at >= 0) this.#proposals.splice(at, 1);
    return at >= 0;
  }

  proposeConfChange(change: ConfChange): StepRefusal | undefined {
    const refusal = this.#raft.proposeConfChange(change);
    this.poke();
    return refusal;
  }

  applyConfChange(change: ConfChange): ConfState {
    // The next quorum may need a paced follower.
    this.#pacing.release();
    this.#notices.reset();
    const state = this.#raft.applyConfChange(change);
    this.poke();
    return state;
  }

  transferLeader(to: NodeId): void {
    this.#pacing.release();
    // Earlier proposals, such as the revocation of an expired lease, are this leader's decisions, so they go first.
    this.#flushProposals(Number.POSITIVE_INFINITY);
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
    if (
      this.#raft.hasReady() ||
      this.#proposals.length > 0 ||
      !this.#forwarded.isEmpty ||
      this.#events.wantsIteration()
    )
      this.poke();
  }

  /** No iteration runs afterwards, and the completion of a write in progress is ignored. */
  stop(): void {
    this.#stopped = true;
    this.#pacing.end();
    this.#notices.reset();
    this.#askAllTimer?.cancel();
  }

  #iterate(): void {
    if (this.#stopped) return;
    this.#receivedBytes = 0;
    try {
      this.#reads = this.#events.beforeIteration();
      this.#hasNewProposals = false;
      while (this.#flushProposals(readyBytesMax)) this.#handleOutput();
      do this.#handleOutput();
      while (this.#noteCommit() || this.#writeInLoop() || this.#applyNext());
      // The loop above has also processed whatever Raft was given during this iteration.
      this.#isIterationPending = false;
      if (this.#hasNewProposals || this.#events.wantsIteration()) this.poke();
      this.#startWrite();
      this.#watchReadQuorum();
      this.#events.afterIteration();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Keeps a slow or failed follower from delaying reads until the next heartbeat. */
  #watchReadQuorum(): void {
    if (this.#raft.hasUnaskedVoters) {
      this.#askAllTimer ??= this.#clock.setTimer(askAllAfterMs, () => {
        this.#askAllTimer = undefined;
        this.#raft.askAllVoters();
        this.#pokeIfNeeded();
      });
    } else {
      this.#askAllTimer?.cancel();
      this.#askAllTimer = undefined;
    }
  }

  /** Returns true if it has stopped after `bytesMax`, and more proposals wait. */
  #flushProposals(bytesMax: number): boolean {
    if (this.isSuspended) {
      for (const { key } of this.#proposals.splice(0)) this.#events.proposalDropped(key, "no leader");
    }
    if (!this.#forwarded.isEmpty && this.#takesProposals) {
      for (const message of this.#forwarded.take(this.#clock.now())) this.#step(message);
    }
    if (this.#proposals.length === 0 || !this.#takesProposals) return false;
    let flushedBytes = 0;
    while (this.#proposals.length > 0 && flushedBytes < bytesMax) {
      let count = 0;
      let bytes = 0;
      for (const proposal of this.#proposals) {
        if (count > 0 && bytes + proposal.data.length > this.#batchBytesMax) break;
        bytes += proposal.data.length;
        count++;
      }
      this.#handOver(this.#proposals.splice(0, count));
      flushedBytes += bytes;
    }
    return this.#proposals.length > 0;
  }

  #handOver(batch: readonly PendingProposal[]): void {
    const { id, lead, term } = this.#raft;
    const events = this.#events;
    const isBound = lead === id || events.bindsProposals?.(lead) === true;
    for (const proposal of batch) {
      proposal.term = term;
      proposal.isBound = isBound;
    }
    if (isBound && lead !== id) return events.send([boundProposal({ from: id, to: lead }, term, batch)]);
    const taken = (isBound ? events.appending?.(id, batch) : events.forwarding?.(batch)) ?? batch;
    if (taken.length === 0 || this.#raft.proposeMany(taken) === undefined) return;
    for (const { key } of taken) events.proposalDropped(key, "by raft");
  }

  /** Reads Raft's current state, because a tick or a message may have deposed the leader since the last Ready. */
  get #takesProposals(): boolean {
    return this.#raft.lead !== none && !this.isTransferring && this.#events.holdsProposals?.() !== true;
  }

  #handleOutput(): void {
    while (this.#raft.hasReady()) this.#handle(this.#raft.ready());
  }

  #handle(ready: Ready): void {
    if (ready.softState !== undefined) {
      this.#softState = ready.softState;
      if (!this.isLeader) {
        this.#pacing.end();
        this.#notices.reset();
      }
      this.#events.softStateChanged(ready.softState);
      this.#hasNewProposals = this.#proposals.length > 0;
    }
    for (const read of ready.readStates) this.#events.readConfirmed(read.requestContext, read.index);
    const toPeers: Message[] = [];
    for (const message of ready.messages) {
      if (message.to === localAppendThread) this.#append(message);
      else if (message.to !== localApplyThread) toPeers.push(this.#withSign(message));
      else if ((this.isLeader || this.hasClients) && this.#applyWork.length === 0) this.#apply(message);
      else this.#applyWork.push(message);
    }
    if (toPeers.length > 0) this.#send(this.#notices.filter(coalesce(toPeers)));
  }

  #append(message: Message): void {
    this.#appendWork.push(message);
    this.#events.writing?.(message.entries);
  }

  /** Tells the leader which messages this follower can do without for a moment. */
  #withSign(message: Message): Message {
    if (message.type === MessageType.heartbeatResp && !this.hasClients) return quietResponse(message);
    const isAcknowledgement = message.type === MessageType.appResp && !message.reject;
    return isAcknowledgement && this.#events.isAwaited?.() === false ? unawaitedResponse(message) : message;
  }

  /** A suspended leader sends nothing, so that the other members elect a new one. */
  #send(messages: readonly Message[]): void {
    if (!this.isLeader || !this.isSuspended) this.#events.send(messages);
  }

  /**
   * Applies the next deferred entries, and returns false if there are none. A leader's clients wait for it to apply. Of
   * a follower without clients, only the acknowledgement is awaited, so it starts its write first and applies while
   * another thread performs it.
   */
  #applyNext(): boolean {
    const message = this.#applyWork.shift();
    if (message === undefined) return false;
    this.#startWrite();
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
    for (const response of responses) if (response.to !== self) toPeers.push(this.#withSign(response));
    // Send to peers first, because a leader is waiting for these responses.
    if (toPeers.length > 0) this.#events.send(coalesce(toPeers));
    for (const response of responses) if (response.to === self) this.#step(response);
  }

  /** Leaves a new commit index to the WAL's next write. Returns true if nothing else had to be written. */
  #noteCommit(): boolean {
    const message = this.#appendWork[0];
    if (message === undefined || this.#writing || this.#appendWork.length > 1) return false;
    if (message.entries.length > 0 || message.snapshot !== undefined || !this.#writer.note(message)) return false;
    this.#finishWrite(takeAppendWork(this.#appendWork));
    return true;
  }

  /** Performs the pending write on the event loop, if that is allowed. Returns whether it did. */
  #writeInLoop(): boolean {
    if (this.#writing || this.#appendWork.length === 0 || this.hasPeers) return false;
    if (!this.#writer.canSaveNow || !this.#isLoopTheBetterPlace()) return false;
    const work = takeAppendWork(this.#appendWork);
    // Responses that are ready, above all those of reads, should not wait for the disk.
    this.#events.flushResponses();
    const startedAt = this.#clock.now();
    const synced = this.#writer.saveNow(work.hardState, work.entries);
    if (synced) {
      this.#invariants.saved(work.hardState, work.entries);
      const endedAt = this.#clock.now();
      this.#place.tookInLoop(endedAt - startedAt);
      this.#events.written(work.entries, startedAt, endedAt);
    }
    this.#finishWrite(work);
    return true;
  }

  #isLoopTheBetterPlace(): boolean {
    let bytes = 0;
    let count = 0;
    for (const message of this.#appendWork) {
      if (message.snapshot !== undefined) return false;
      count += message.entries.length;
      for (const entry of message.entries) bytes += writtenBytes(entry);
    }
    if (bytes > inLoopBytesMax) return false;
    const reads = count === 0 ? 0 : this.#reads + this.#events.otherWork();
    if (count > 0 && this.#events.isDiskBusy?.() === true) return false;
    return this.#place.isLoop({ entries: count, bytes, reads });
  }

  #startWrite(): void {
    if (this.#writing || this.#appendWork.length === 0) return;
    this.#writing = true;
    this.#stall.writeBegan();
    const work = takeAppendWork(this.#appendWork);
    this.#write(work).then(
      () => {
        this.#writing = false;
        if (this.#stopped) return;
        try {
          this.#finishWrite(work);
        } catch (error) {
          this.#fail(error);
        }
        if (this.#appendWork.length > 0) this.poke();
        else this.#pokeIfNeeded();
      },
      (error: unknown) => this.#fail(error),
    );
  }

  async #write(work: AppendWork): Promise<void> {
    if (work.snapshot !== undefined) await this.#writer.saveReceivedSnapshot(work.snapshot.metadata);
    for (const { hardState, entries } of writesOf(work)) {
      this.#stall.writeBegan();
      const startedAt = this.#clock.now();
      const synced = await this.#writer.save(hardState, entries);
      if (!synced) continue;
      this.#invariants.saved(hardState, entries);
      const endedAt = this.#clock.now();
      this.#place.tookOnThread(endedAt - startedAt);
      this.#events.written(entries, startedAt, endedAt);
    }
    this.#stall.writeEnded();
    const snapshot = work.snapshot;
    if (snapshot === undefined || this.#stopped) return;
    this.#invariants.installing(snapshot.metadata.index);
    this.#log.applySnapshot(snapshot);
    await new Promise<void>((installed) => this.#events.snapshotPersisted(snapshot, installed));
  }

  #finishWrite(work: AppendWork): void {
    this.#invariants.responding(work);
    if (work.hardState !== undefined) this.#log.setHardState(work.hardState);
    if (work.entries.length > 0) this.#log.append(work.entries);
    const responses: Message[] = [];
    for (const message of work.messages) for (const response of message.responses) responses.push(response);
    this.#deliver(responses);
  }

  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.stop();
    this.#events.failed(error instanceof Error ? error : new Error(String(error)));
  }
}
