/**
 * The node loop: the only caller of this member's `RawNode`. It gathers what arrived during a loop turn, lets raft
 * decide on all of it at once, and carries out what raft returns: messages to peers at once, log writes through the
 * WAL, committed entries to the applier.
 *
 * Raft runs with asynchronous storage writes: what must be durable before it is said (votes, append answers, this
 * member's own acknowledgement) travels as the `responses` of a write and is delivered when that write is synced, while
 * heartbeats and appends to followers go out meanwhile. One write is under way at a time; what comes in during it
 * becomes the next one, up to a limit. So a slow disk makes batches larger and never delays a tick; what happens when
 * it hangs is told in disk-stall.ts.
 *
 * Nothing here decides; order is what it guarantees:
 * 1. a batch's entries are in the WAL, synced, and in `log` before its responses are delivered;
 * 2. a change of leader is announced before any read confirmed in the same Ready;
 * 3. committed entries reach the applier in order, once.
 */

import { assert } from "@etcd-ts/api";
import {
  type ConfChange,
  type ConfState,
  type Entry,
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
import type { Clock, Logger } from "../env.js";
import { boundProposal } from "../retries/peer-messages.js";
import { inLoopBytesMax } from "../storage/wal/wal.js";
import { type AppendWork, takeAppendWork, writesOf, writtenBytes } from "./append-work.js";
import { DiskStall } from "./disk-stall.js";
import { ForwardedProposals } from "./forwarded-proposals.js";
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
   * Persists entries, then the hard state; resolves when what needs it is synced, to false when nothing did. Rejects
   * once, for good.
   */
  save(hardState: HardState | undefined, entries: readonly Entry[]): Promise<boolean>;
  /** Takes note of a hard state whose commit index alone is new: it needs no write of its own. False if it does. */
  note(hardState: HardState): boolean;
  /** Whether `saveNow` may be called. */
  readonly canSaveNow: boolean;
  /** The same within the loop turn, for at most `inLoopBytesMax`. */
  saveNow(hardState: HardState | undefined, entries: readonly Entry[]): boolean;
  saveReceivedSnapshot(mark: SnapshotMetadata): Promise<void>;
}

export interface RaftLoopEvents {
  /** Leader or role changed. Called before the reads and entries of the same Ready. */
  softStateChanged(state: SoftState): void;
  readConfirmed(context: Uint8Array, index: number): void;
  /** Entries to apply, after those of the call before; `applied` must be called once when all of them are. */
  committed(entries: readonly Entry[], applied: () => void): void;
  /** A snapshot received from the leader is persisted in the WAL and must replace the state machine's state. */
  snapshotPersisted(snapshot: Snapshot, installed: () => void): void;
  send(messages: readonly Message[]): void;
  /** @internal Entries are about to be written to the log. */
  writing?(entries: readonly Entry[]): void;
  /** Entries are durable in the log; the times are monotonic milliseconds. */
  written(entries: readonly Entry[], beganMs: number, endedMs: number): void;
  /** Raft refused a proposal, or never saw it, since nobody leads and this member's disk hangs. */
  proposalDropped(key: number, reason: "by raft" | "no leader"): void;
  /** Whether the leader has confirmed that it takes proposals that are bound to a term. */
  bindsProposals?(leader: NodeId): boolean;
  /** Proposals are about to go to a leader that does not; returns those that may. */
  forwarding?(proposals: readonly PendingProposal[]): readonly PendingProposal[];
  /** This member leads, and is about to append these proposals of a member; returns those that it should. */
  appending?<Proposal extends Pick<Entry, "data">>(from: NodeId, proposals: readonly Proposal[]): readonly Proposal[];
  /** The member cannot go on: its log could not be written, or is not what the cluster relies on. */
  failed(error: Error): void;
  /** Whether proposals should wait although a leader is known. `poke` must follow when that ends. */
  holdsProposals?(): boolean;
  /** Before each turn's decisions: reads that wait for a round ask for it here; returns how many. */
  beforeIteration(): number;
  /** Whether reads wait for a round that could be asked for now. */
  wantsIteration(): boolean;
  /** What else the loop did for clients since it was asked last, counted in reads. */
  otherWork(): number;
  /** Whether the member writes a large file, for whose syncs a sync of the log may have to wait. */
  isDiskBusy?(): boolean;
  /** After them: what the turn made ready for clients leaves now. */
  afterIteration(): void;
  /** What is ready for clients is to leave now, and not wait for the rest of the turn. */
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
}

/** A proposal on its way to the log; without a leader it waits. The loop fills in how it left. */
export interface PendingProposal {
  /** Must not change. */
  readonly data: Uint8Array;
  readonly key: number;
  /** The term in which it was appended or sent to the leader; 0 before that. */
  term: number;
  /** Whether it can be appended in that term only. */
  isBound: boolean;
}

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
  /** What a follower applies once it has acknowledged what it was sent. */
  #applyWork: Message[] = [];
  #writing = false;
  /** A turn is to come, or is still deciding. */
  #isIterationPending = false;
  /** Something waits for a leader that may be there now. */
  #hasNewProposals = false;
  #stopped = false;
  #softState: SoftState = { lead: none, raftState: RaftState.follower };
  readonly #stall: DiskStall;
  readonly #pacing: Pacing;
  readonly #place = new WritePlace();
  /** Reads that have joined this turn. */
  #reads = 0;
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
    this.#pacing = new Pacing({ raft, clock, released: () => this.#pokeIfNeeded() }, options.pacing);
  }

  get softState(): SoftState {
    return this.#softState;
  }

  get isLeader(): boolean {
    return this.#softState.raftState === RaftState.leader;
  }

  /** Of this member, which is the leader's if it knows one. */
  get term(): number {
    return this.#raft.term;
  }

  get pendingProposals(): number {
    return this.#proposals.length;
  }

  /** The disk hangs and nobody leads: what is proposed now would only wait. */
  get isSuspended(): boolean {
    return this.#stall.isSuspended;
  }

  /** Whether this member has asked another to take over, which has not yet. Proposals wait meanwhile. */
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

  step(message: Message): void {
    if (this.#stopped) return;
    const isRequest = message.type === MessageType.prop || message.type === MessageType.readIndex;
    if (isRequest && this.isSuspended) return;
    if (this.isLeader && (isRequest || message.type === MessageType.heartbeatResp)) this.#pacing.heard(message);
    if (message.type === MessageType.prop) return this.#stepProposal(message);
    const { committed } = this.#raft;
    const refusal = this.#raft.step(message);
    if (message.type === MessageType.appResp && this.#raft.committed > committed) this.#pacing.committed(message.from);
    if (refusal !== undefined && isFatalRefusal(refusal)) this.#fail(new LogLostError(refusal.message));
    this.#pokeIfNeeded();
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
    this.#pokeIfNeeded();
  }

  /**
   * Hands raft a snapshot of the leader whose database is here; true when raft takes it, and will have it installed.
   */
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
   * Hands an entry's data to raft as soon as a leader is known; `proposalDropped` is called with the key when raft
   * refuses it. The caller bounds how many it has under way, and withdraws what it gives up.
   */
  propose(proposal: PendingProposal): void {
    this.#proposals.push(proposal);
    this.#hasNewProposals = true;
    this.poke();
  }

  /** Takes a proposal back that raft has not seen; false when raft has it. */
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
    // The next quorum may need a spare.
    this.#pacing.release();
    const state = this.#raft.applyConfChange(change);
    this.poke();
    return state;
  }

  transferLeader(to: NodeId): void {
    this.#pacing.release();
    // What was proposed before, such as the revocation of an expired lease, was decided by this leader.
    this.#flushProposals();
    this.#raft.transferLeader(to);
    this.#isTransferring = true;
    this.poke();
  }

  reportUnreachable(id: NodeId): void {
    this.#raft.reportUnreachable(id);
    this.poke();
  }

  reportSnapshot(id: NodeId, outcome: "finish" | "failure"): void {
    this.#raft.reportSnapshot(id, outcome);
    this.poke();
  }

  /** Makes sure that a turn runs after the events of this loop turn. */
  poke(): void {
    if (this.#isIterationPending || this.#stopped) return;
    this.#isIterationPending = true;
    this.#clock.defer(() => this.#iterate());
  }

  /** Most ticks, and most acknowledgements beyond a quorum's, leave nothing to decide. */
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

  /** No turn runs after this; a write under way ends without effect. */
  stop(): void {
    this.#stopped = true;
    this.#pacing.end();
  }

  #iterate(): void {
    if (this.#stopped) return;
    try {
      this.#reads = this.#events.beforeIteration();
      this.#hasNewProposals = false;
      this.#flushProposals();
      do {
        while (this.#raft.hasReady()) this.#handle(this.#raft.ready());
      } while (this.#noteCommit() || this.#writeInLoop() || this.#applyNext());
      // What raft was told meanwhile has been decided on.
      this.#isIterationPending = false;
      if (this.#hasNewProposals || this.#events.wantsIteration()) this.poke();
      this.#startWrite();
      this.#events.afterIteration();
    } catch (error) {
      this.#fail(error instanceof Error ? error : new Error(String(error)));
    }
  }

  #flushProposals(): void {
    if (this.isSuspended) {
      for (const { key } of this.#proposals.splice(0)) this.#events.proposalDropped(key, "no leader");
    }
    if (!this.#forwarded.isEmpty && this.#takesProposals) {
      for (const message of this.#forwarded.take(this.#clock.now())) this.step(message);
    }
    if (this.#proposals.length === 0 || !this.#takesProposals) return;
    while (this.#proposals.length > 0) {
      let count = 0;
      let bytes = 0;
      for (const proposal of this.#proposals) {
        if (count > 0 && bytes + proposal.data.length > this.#batchBytesMax) break;
        bytes += proposal.data.length;
        count++;
      }
      this.#handOver(this.#proposals.splice(0, count));
    }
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

  /** By raft's own word: the last Ready may speak of a leader that a tick or a message of this turn has ended. */
  get #takesProposals(): boolean {
    return this.#raft.lead !== none && !this.isTransferring && this.#events.holdsProposals?.() !== true;
  }

  #handle(ready: Ready): void {
    if (ready.softState !== undefined) {
      this.#softState = ready.softState;
      if (!this.isLeader) this.#pacing.end();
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
    if (toPeers.length > 0) this.#send(toPeers);
  }

  #append(message: Message): void {
    this.#appendWork.push(message);
    this.#events.writing?.(message.entries);
  }

  #withSign(message: Message): Message {
    return message.type === MessageType.heartbeatResp && !this.hasClients ? quietResponse(message) : message;
  }

  /** A suspended leader says nothing, so that the others look for another one. */
  #send(messages: readonly Message[]): void {
    if (!this.isLeader || !this.isSuspended) this.#events.send(messages);
  }

  /**
   * A leader's clients wait for it to apply; what waits for a follower is its acknowledgement. So a follower without clients
   * applies what is committed after its write, or while another thread does that. True when there was something.
   */
  #applyNext(): boolean {
    const message = this.#applyWork.shift();
    if (message === undefined) return false;
    this.#startWrite();
    this.#apply(message);
    return true;
  }

  #apply(message: Message): void {
    this.#events.committed(message.entries, () => {
      // A lone writer is on its way with the next write while raft does its books.
      if (this.hasPeers && message.entries.length === 1) this.#events.flushResponses();
      this.#deliver(message.responses);
    });
  }

  #deliver(responses: readonly Message[]): void {
    if (this.#stopped) return;
    const toPeers: Message[] = [];
    const self = this.#raft.id;
    for (const response of responses) if (response.to !== self) toPeers.push(response);
    // These first: a leader waits for them.
    if (toPeers.length > 0) this.#events.send(toPeers);
    for (const response of responses) if (response.to === self) this.step(response);
  }

  /** The commit index alone waits in the log for the next write; true when that was all there was to write. */
  #noteCommit(): boolean {
    const message = this.#appendWork[0];
    if (message === undefined || this.#writing || this.#appendWork.length > 1) return false;
    if (message.entries.length > 0 || message.snapshot !== undefined || !this.#writer.note(message)) return false;
    this.#finishWrite(takeAppendWork(this.#appendWork));
    return true;
  }

  /** Writes what waits within this turn, if that is allowed; true when something was written. */
  #writeInLoop(): boolean {
    if (this.#writing || this.#appendWork.length === 0 || this.hasPeers) return false;
    if (!this.#writer.canSaveNow || !this.#isLoopTheBetterPlace()) return false;
    const work = takeAppendWork(this.#appendWork);
    // Reads above all should not wait for the disk.
    this.#events.flushResponses();
    const startedAt = this.#clock.now();
    const synced = this.#writer.saveNow(work.hardState, work.entries);
    if (synced) {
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
        this.#finishWrite(work);
        this.poke();
      },
      (error: unknown) => this.#fail(error instanceof Error ? error : new Error(String(error))),
    );
  }

  async #write(work: AppendWork): Promise<void> {
    if (work.snapshot !== undefined) await this.#writer.saveReceivedSnapshot(work.snapshot.metadata);
    for (const { hardState, entries } of writesOf(work)) {
      this.#stall.writeBegan();
      const startedAt = this.#clock.now();
      const synced = await this.#writer.save(hardState, entries);
      if (!synced) continue;
      const endedAt = this.#clock.now();
      this.#place.tookOnThread(endedAt - startedAt);
      this.#events.written(entries, startedAt, endedAt);
    }
    this.#stall.writeEnded();
    const snapshot = work.snapshot;
    if (snapshot === undefined || this.#stopped) return;
    this.#log.applySnapshot(snapshot);
    await new Promise<void>((installed) => this.#events.snapshotPersisted(snapshot, installed));
  }

  #finishWrite(work: AppendWork): void {
    if (work.hardState !== undefined) this.#log.setHardState(work.hardState);
    if (work.entries.length > 0) this.#log.append(work.entries);
    for (const message of work.messages) this.#deliver(message.responses);
  }

  #fail(error: Error): void {
    if (this.#stopped) return;
    this.stop();
    this.#events.failed(error);
  }
}
