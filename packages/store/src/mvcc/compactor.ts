/**
 * The physical work of compactions, after they were accepted: a first-in first-out queue of jobs, each done in slices
 * between entries. The index knows which revisions die, so a job costs what it removes. Only a job that must record
 * etcd's compaction hash reads all rows, before it deletes any. Source: server/storage/mvcc/kvstore_compaction.go.
 *
 * A crash or `abort` leaves the job unfinished: `meta/finishedCompactRev` is not written, and boot runs it again.
 */

import { bytesFromLatin1 } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import { Budget, type Task } from "../budget.js";
import type { Fetches } from "../fetches.js";
import { type Crc32c, type HashCache, hashRowsTask, type KeyValueHash } from "./hash.js";
import type { KeyIndex } from "./key-index.js";
import type { OperationCounts } from "./operation-counts.js";
import type { Pins } from "./pins.js";
import { encodeRevisionKey, type RevisionKey } from "./revision-key.js";

/** Row of `meta`: the last accepted compaction. */
export const scheduledCompactKey: Uint8Array = bytesFromLatin1("scheduledCompactRev");
/** Row of `meta`: the last finished compaction. */
export const finishedCompactKey: Uint8Array = bytesFromLatin1("finishedCompactRev");

/** Signals that queued work has finished or was aborted. */
export class Completion {
  #done = false;
  #callbacks: (() => void)[] = [];

  get done(): boolean {
    return this.#done;
  }

  /** Calls back once the work has ended; at once when it has. */
  onDone(callback: () => void): void {
    if (this.#done) callback();
    else this.#callbacks.push(callback);
  }

  complete(): void {
    if (this.#done) return;
    this.#done = true;
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    for (const callback of callbacks) callback();
  }
}

/** One compaction. Without `work`, it only waits for the jobs ahead of it. */
interface Job {
  readonly completion: Completion;
  readonly work: Work | undefined;
}

interface Work {
  readonly revision: number;
  /** The hash that is still to be computed. */
  hashing: Task<KeyValueHash> | undefined;
  hash: KeyValueHash | undefined;
  hasBegun: boolean;
  /** For how many rows the step before has fetched, instead of deleting them. */
  fetchedRows: number | undefined;
}

/** What a step may hash, for each row that it might delete: by default 1 MiB, or 4000 small rows. */
const hashUnitsPerRow = 4;

interface CompactorPorts {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly pins: Pins;
  readonly hashes: HashCache;
  readonly crc32c: Crc32c;
  readonly counts: OperationCounts;
}

export class Compactor {
  readonly #ports: CompactorPorts;
  readonly #jobs: Job[] = [];
  readonly #hashBudget = new Budget(0);
  /** Completions of the jobs that have ended since `complete` was last called. */
  #ended: Completion[] = [];
  /** No row of this revision or a later one has been deleted, and the index has them all. */
  intactRevision = -1;

  constructor(ports: CompactorPorts) {
    this.#ports = ports;
  }

  /** Queues the work of a compaction. With `hashedFrom`, the previous compact revision, it also records a hash. */
  add(revision: number, hashedFrom: number | undefined): Completion {
    const completion = new Completion();
    const hashing = hashedFrom === undefined ? undefined : this.#hashTask(hashedFrom, revision);
    this.#jobs.push({
      completion,
      work: { revision, hashing, hash: undefined, hasBegun: false, fetchedRows: undefined },
    });
    return completion;
  }

  /** Gives up the hashes of the queued jobs, so that they end sooner. */
  skipHashes(): void {
    for (const { work } of this.#jobs) if (work !== undefined) work.hashing = undefined;
  }

  /** Returns a completion for all the work that is queued now, and adds no work. */
  addBarrier(): Completion {
    const completion = new Completion();
    this.#jobs.push({ completion, work: undefined });
    return completion;
  }

  get pending(): boolean {
    return this.#jobs.length > 0;
  }

  /** The revision of the compaction whose first rows the next step would delete. */
  get nextDeletion(): number | undefined {
    const work = this.#jobs[0]?.work;
    const isNext = work !== undefined && work.hashing === undefined && work.revision > this.intactRevision;
    return isNext ? work.revision : undefined;
  }

  /** What the next step works on. */
  get nextStep(): "index" | "rows" {
    return this.#jobs[0]?.work?.hasBegun === false ? "index" : "rows";
  }

  /**
   * Does about `rowsMax` keys or rows of work; true when more remains. Does nothing while a reader in slices began
   * before the compaction. What it writes belongs to the next `sealEntry`; `complete` is to be called then.
   * With `fetches`, a step may only fetch its rows, and the next one should wait for that.
   */
  step(rowsMax: number, fetches?: Fetches): boolean {
    const job = this.#jobs[0];
    if (job === undefined) return false;
    if (job.work === undefined || this.#stepWork(job.work, rowsMax, fetches)) {
      this.#jobs.shift();
      this.#ended.push(job.completion);
    }
    return this.#jobs.length > 0;
  }

  /** To be called once the writes of the finished jobs are sealed. Notifies their waiters. */
  complete(): void {
    const ended = this.#ended;
    if (ended.length === 0) return;
    this.#ended = [];
    for (const completion of ended) completion.complete();
  }

  /** Gives up all jobs, since the database is closed or replaced. */
  abort(): void {
    this.complete();
    for (const job of this.#jobs.splice(0)) job.completion.complete();
  }

  /** True when the job has ended. */
  #stepWork(work: Work, rowsMax: number, fetches: Fetches | undefined): boolean {
    const { backend, hashes, index, pins, counts } = this.#ports;
    if (pins.blocks(work.revision)) return false;
    if (index.changes !== undefined && index.changes.compactableRevision < work.revision) return false;
    const isFirstStep = !work.hasBegun;
    work.hasBegun = true;
    if (work.hashing !== undefined) {
      this.#hashBudget.left = rowsMax * hashUnitsPerRow;
      const step = work.hashing.next();
      if (step.done !== true) return false;
      work.hashing = undefined;
      work.hash = step.value;
      return false;
    }
    const { fetchedRows } = work;
    work.fetchedRows = undefined;
    if (fetchedRows === undefined && fetches !== undefined && backend.isCold?.() === true) {
      // The commit reads each row's block. From the disk it would read them one by one, while writes wait behind it.
      index.peekHistory(work.revision, rowsMax, (main, sub) => backend.fetchRecords?.(main, sub, 1, fetches));
      if (fetches.pending > 0) {
        work.fetchedRows = rowsMax;
        return false;
      }
    }
    // etcd reports the pauses of a job's first step and of its later steps as two metrics, so every job has at least
    // two steps.
    if (this.#deleteRows(work.revision, Math.min(rowsMax, fetchedRows ?? rowsMax)) || isFirstStep) return false;
    backend.put("meta", finishedCompactKey, encodeRevisionKey(work.revision, 0));
    if (work.hash !== undefined) hashes.add(work.hash);
    counts.compactions++;
    counts.compactedRevision = work.revision;
    return true;
  }

  /** True when more remain. */
  #deleteRows(revision: number, rowsMax: number): boolean {
    const { backend, index, counts } = this.#ports;
    this.intactRevision = Math.max(this.intactRevision, revision);
    const dead: RevisionKey[] = [];
    const isMoreLeft = index.dropHistory(revision, rowsMax, (main, sub, tombstone) =>
      dead.push({ main, sub, tombstone }),
    );
    dead.sort((left, right) => left.main - right.main || left.sub - right.sub);
    for (const { main, sub, tombstone } of dead) backend.deleteRecord(main, sub, tombstone);
    counts.compactedRows += dead.length;
    return isMoreLeft;
  }

  *#hashTask(compactRevision: number, hashRevision: number): Task<KeyValueHash> {
    const keepsAny = yield* this.#ports.index.keepsAnyTask(hashRevision, this.#hashBudget);
    return yield* hashRowsTask(this.#ports, { compactRevision, hashRevision, keepsAny }, this.#hashBudget);
  }
}
