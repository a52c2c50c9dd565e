/**
 * The queue of Raft's writes to the WAL. One write is in progress at a time, and whatever arrives during it forms the next
 * one, up to a limit. A slow disk therefore makes batches larger and never delays a tick.
 *
 * Messages that require durable state (votes, append responses, this member's own acknowledgement) are attached to a write
 * as its `responses`. They are delivered only after its entries are synced to the WAL and added to `log`.
 */

import type { Entry, HardState, Message, Snapshot, SnapshotMetadata } from "@etcd-ts/raft";
import type { Clock } from "../env.js";
import { inLoopBytesMax } from "../storage/wal/wal.js";
import { type AppendWork, takeAppendWork, writesOf, writtenBytes } from "./append-work.js";
import type { DiskStall } from "./disk-stall.js";
import type { LoopInvariants } from "./invariants.js";
import { WritePlace } from "./write-place.js";

/** The log as raft reads it; the queue appends to it what the WAL has made durable. */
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

export interface WalQueueEvents {
  /** A snapshot received from the leader is persisted in the WAL and must replace the state machine's state. */
  snapshotPersisted(snapshot: Snapshot, installed: () => void): void;
  /** Entries are about to be written to the log. */
  writing(entries: readonly Entry[]): void;
  /** Entries are durable in the log; the times are monotonic milliseconds. */
  written(entries: readonly Entry[], beganMs: number, endedMs: number): void;
  /** The other work done for clients since the last call, as an equivalent number of reads. */
  otherWork(): number;
  /** Whether the member is writing a large file, whose syncs may delay a sync of the log. */
  isDiskBusy(): boolean;
  /** Sends the pending responses to clients now, without waiting for the end of the iteration. */
  flushResponses(): void;
}

export interface WalQueuePorts {
  readonly log: DurableLog;
  readonly writer: LogWriter;
  readonly clock: Clock;
  readonly events: WalQueueEvents;
  readonly stall: DiskStall;
  readonly invariants: LoopInvariants;
  deliver(responses: readonly Message[]): void;
  /** A write on another thread has ended, so the next one can start. */
  writeEnded(): void;
  fail(error: unknown): void;
}

export class WalQueue {
  readonly #ports: WalQueuePorts;
  readonly #place = new WritePlace();
  readonly #waiting: Message[] = [];
  #isWriting = false;
  #stopped = false;

  constructor(ports: WalQueuePorts) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(message: Message): void {
    this.#waiting.push(message);
    this.#ports.events.writing(message.entries);
  }

  /** The completion of a write in progress is ignored. */
  stop(): void {
    this.#stopped = true;
  }

  /** Leaves a new commit index to the WAL's next write. Returns true if nothing else had to be written. */
  noteCommit(): boolean {
    const message = this.#waiting[0];
    if (message === undefined || this.#isWriting || this.#waiting.length > 1) return false;
    if (message.entries.length > 0 || message.snapshot !== undefined || !this.#ports.writer.note(message)) return false;
    this.#finishWrite(takeAppendWork(this.#waiting));
    return true;
  }

  /** Performs the pending write on the event loop, if that is better while `reads` reads begin. Returns whether it did. */
  writeInLoop(reads: number): boolean {
    if (this.#isWriting || this.#waiting.length === 0) return false;
    if (!this.#ports.writer.canSaveNow || !this.#isLoopTheBetterPlace(reads)) return false;
    const { writer, clock, events, invariants } = this.#ports;
    const work = takeAppendWork(this.#waiting);
    // Responses that are ready, above all those of reads, should not wait for the disk.
    events.flushResponses();
    const startedAt = clock.now();
    const synced = writer.saveNow(work.hardState, work.entries);
    if (synced) {
      invariants.saved(work.hardState, work.entries);
      const endedAt = clock.now();
      this.#place.tookInLoop(endedAt - startedAt);
      events.written(work.entries, startedAt, endedAt);
    }
    this.#finishWrite(work);
    return true;
  }

  #isLoopTheBetterPlace(newReads: number): boolean {
    let bytes = 0;
    let count = 0;
    for (const message of this.#waiting) {
      if (message.snapshot !== undefined) return false;
      count += message.entries.length;
      for (const entry of message.entries) bytes += writtenBytes(entry);
    }
    if (bytes > inLoopBytesMax) return false;
    const reads = count === 0 ? 0 : newReads + this.#ports.events.otherWork();
    if (count > 0 && this.#ports.events.isDiskBusy()) return false;
    return this.#place.isLoop({ entries: count, bytes, reads });
  }

  /** Starts the next write on another thread, unless one is in progress. */
  startWrite(): void {
    if (this.#isWriting || this.#waiting.length === 0) return;
    this.#isWriting = true;
    this.#ports.stall.writeBegan();
    const work = takeAppendWork(this.#waiting);
    this.#write(work).then(
      () => {
        this.#isWriting = false;
        if (this.#stopped) return;
        try {
          this.#finishWrite(work);
        } catch (error) {
          this.#ports.fail(error);
        }
        this.#ports.writeEnded();
      },
      (error: unknown) => this.#ports.fail(error),
    );
  }

  async #write(work: AppendWork): Promise<void> {
    const { log, writer, clock, events, stall, invariants } = this.#ports;
    if (work.snapshot !== undefined) await writer.saveReceivedSnapshot(work.snapshot.metadata);
    for (const { hardState, entries } of writesOf(work)) {
      stall.writeBegan();
      const startedAt = clock.now();
      const synced = await writer.save(hardState, entries);
      if (!synced) continue;
      invariants.saved(hardState, entries);
      const endedAt = clock.now();
      this.#place.tookOnThread(endedAt - startedAt);
      events.written(entries, startedAt, endedAt);
    }
    stall.writeEnded();
    const snapshot = work.snapshot;
    if (snapshot === undefined || this.#stopped) return;
    invariants.installing(snapshot.metadata.index);
    log.applySnapshot(snapshot);
    await new Promise<void>((installed) => events.snapshotPersisted(snapshot, installed));
  }

  #finishWrite(work: AppendWork): void {
    this.#ports.invariants.responding(work);
    if (work.hardState !== undefined) this.#ports.log.setHardState(work.hardState);
    if (work.entries.length > 0) this.#ports.log.append(work.entries);
    const responses: Message[] = [];
    for (const message of work.messages) for (const response of message.responses) responses.push(response);
    this.#ports.deliver(responses);
  }
}
