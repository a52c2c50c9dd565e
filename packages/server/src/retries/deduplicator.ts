/**
 * Keeps a write with an id from entering the log twice. On every member it records the results of applied entries, and on
 * the leader it checks proposals against those records and the entries that are not applied yet.
 *
 * See docs/internals/retries.md.
 */

import type { WriteId } from "@etcd-ts/api";
import type { Entry, RawNode } from "@etcd-ts/raft";
import { Budget, type Outcome } from "@etcd-ts/store";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { Repeat } from "./peer-messages.js";
import { forgotten, otherRequest, refusedEarlier, responseNotKept, resultOf, type WriteResult } from "./results.js";
import { writeIdOf } from "./write-id.js";
import { WriteRecords } from "./write-records.js";

/** A point in the log: an applied index, and the revision there. */
export interface Position {
  readonly index: number;
  readonly revision: number;
}

export interface DeduplicatorPorts {
  readonly log: Pick<RawNode, "committed" | "entriesAfter" | "lastIndex" | "term">;
  readonly recordBytesMax: number;
  readonly counts: Pick<MemberMetrics, "writeRecordBytes" | "writeRecordsEvicted">;
  appliedIndex(): number;
  /** Whether a member is known to ignore ids. */
  hasPeerWithoutSupport(): boolean;
}

/** An entry with an id, as those who wait for the same id see it. */
export interface AppliedWrite {
  readonly id: WriteId;
  /** It is undefined when only `result` can be handed on. */
  readonly outcome: Outcome | undefined;
  readonly result: WriteResult;
}

/** What the ranges of a transaction may cost when they are read only for its record. */
const recordedRangeUnits = 5000;
const unknownOutcome: Repeat = { ...forgotten, index: 0 };

export class Deduplicator {
  readonly #ports: DeduplicatorPorts;
  #records: WriteRecords;
  /** Nothing is known of the entries up to this index, nor of a history below this revision. */
  #since: Position;
  /** The id of the entry that is being applied, and what is left for its ranges. */
  #applying: WriteId | undefined;
  readonly #rangeBudget = new Budget(0);
  /**
   * The ids in the leader's log after the applied index, each with the index of its last entry; valid for one term. An id has several
   * entries when the earlier ones were refused for their token.
   */
  readonly #unapplied = new Map<string, number>();
  #scanned = { term: 0, index: 0 };

  constructor(ports: DeduplicatorPorts, since: Position) {
    this.#ports = ports;
    this.#records = new WriteRecords(ports.recordBytesMax);
    this.#since = since;
  }

  /** The id in the entry that is being applied. */
  get applying(): WriteId | undefined {
    return this.#applying;
  }

  /**
   * Call this before an entry is applied. It returns what the entry's ranges may cost if only the record needs them, or
   * undefined for an entry without an id.
   */
  begin(entry: Entry): Budget | undefined {
    this.#applying = writeIdOf(entry);
    if (this.#applying === undefined) return undefined;
    this.#rangeBudget.left = recordedRangeUnits;
    return this.#rangeBudget;
  }

  /** After it is applied, or skipped because the database has it. Undefined for an entry without an id. */
  end(index: number, outcome: Outcome, nowMs: number): AppliedWrite | undefined {
    const id = this.#applying;
    if (id === undefined) return undefined;
    this.#applying = undefined;
    if (this.#unapplied.get(id.name) === index) this.#unapplied.delete(id.name);
    const isWhole = outcome.kind !== "skipped" && !this.#rangeBudget.spent;
    const result = isWhole ? resultOf(outcome) : responseNotKept;
    // Another attempt may still be on its way, so its client must not hear that nothing was done.
    if (result === undefined) return { id, outcome: undefined, result: refusedEarlier };
    this.#ports.counts.writeRecordsEvicted += this.#records.add(id, index, result, nowMs);
    return { id, outcome: isWhole ? outcome : undefined, result };
  }

  /** What a repeat of a recorded write gets; undefined without a record. */
  recorded(id: WriteId): Repeat | undefined {
    const record = this.#records.get(id.name);
    if (record === undefined) return undefined;
    const conflict = conflictOf(id, record);
    return conflict === undefined ? record : { ...conflict, index: 0 };
  }

  /** Tells the leader whether a proposal is new, has an entry that is not applied yet, or gets a response without one. */
  check(id: WriteId): "new" | "unapplied" | Repeat {
    const recorded = this.recorded(id);
    if (recorded !== undefined) return recorded;
    const isScanned = this.#scan();
    if (this.#unapplied.has(id.name)) return "unapplied";
    return isScanned && (id.positionIndex === 0 || this.#remembersAllAfter(id)) ? "new" : unknownOutcome;
  }

  /** The index of the last entry with this name that `check` has found unapplied. */
  unappliedIndexOf(name: string): number | undefined {
    return this.#unapplied.get(name);
  }

  /** The entries up to `index` were not applied here. */
  skippedTo(index: number): void {
    if (index > this.#since.index) this.#since = { ...this.#since, index };
    this.#scanned = { term: 0, index: 0 };
  }

  /** The write with this id is in the database, which has applied `index`. `atMs` is monotonic. */
  remember(id: WriteId, index: number, atMs: number): void {
    if (this.#records.get(id.name) !== undefined) return;
    this.#ports.counts.writeRecordsEvicted += this.#records.add(id, index, responseNotKept, atMs);
  }

  /** A position below this revision may be from before a restore, whose log has other entries at the same indexes. */
  distrustBelow(revision: number): void {
    if (revision > this.#since.revision) this.#since = { ...this.#since, revision };
  }

  /** The database was wrong, and so may be the responses that were read from it. */
  forgetAll(): void {
    this.#records = new WriteRecords(this.#ports.recordBytesMax);
    this.skippedTo(this.#ports.appliedIndex());
  }

  /** The keys that programs have chosen count as new again. The SDK's own are never used twice. */
  forgetChosenKeys(): void {
    this.#records.dropWithoutPosition();
  }

  tick(nowMs: number): void {
    const { log, counts, hasPeerWithoutSupport } = this.#ports;
    this.#records.expire(nowMs);
    counts.writeRecordBytes = this.#records.bytes;
    if (this.#scanned.term !== log.term) this.#unapplied.clear();
    if (hasPeerWithoutSupport()) this.#since = { ...this.#since, index: Math.max(this.#since.index, log.committed) };
  }

  #remembersAllAfter({ name, positionIndex, positionRevision }: WriteId): boolean {
    const { log, hasPeerWithoutSupport } = this.#ports;
    if (hasPeerWithoutSupport() || positionIndex > log.lastIndex) return false;
    if (positionIndex < this.#since.index || positionRevision < this.#since.revision) return false;
    return positionIndex >= this.#records.forgottenIndex(name);
  }

  /** Reads each entry once in a term, in which a leader's log only grows. False when a snapshot has replaced some. */
  #scan(): boolean {
    const { log, appliedIndex } = this.#ports;
    if (this.#scanned.term !== log.term) {
      this.#scanned = { term: log.term, index: 0 };
      this.#unapplied.clear();
    }
    const after = Math.max(appliedIndex(), this.#scanned.index);
    if (after >= log.lastIndex) return true;
    const entries = log.entriesAfter(after);
    if (entries === "compacted") return false;
    for (const entry of entries) {
      const id = writeIdOf(entry);
      if (id !== undefined) this.#unapplied.set(id.name, entry.index);
    }
    this.#scanned.index = log.lastIndex;
    return true;
  }
}

/** What a request gets whose name is that of another write; undefined when it is the same write. */
export function conflictOf(
  id: WriteId,
  first: Pick<WriteId, "canonicalFingerprint" | "digest" | "fingerprint" | "user">,
): WriteResult | undefined {
  if (id.user !== first.user) return responseNotKept;
  // Releases before 1.3 make no digest.
  if (id.digest !== first.digest && id.digest !== 0 && first.digest !== 0) return otherRequest;
  // An id that release 1.0.0 has made has only the fingerprint of the bytes as they were sent.
  if (id.fingerprint === first.fingerprint) return undefined;
  const isSame = (id.canonicalFingerprint || id.fingerprint) === (first.canonicalFingerprint || first.fingerprint);
  return isSame ? undefined : otherRequest;
}
