/**
 * One uninterrupted run of changes from one member into one history.
 *
 * Shippers of one cluster need not exclude each other. They read only entries that are committed and applied, so a deposed leader
 * that still ships writes files that overlap its successor's and agree with them.
 */

import type { Position, Proof, StateChange } from "@etcd-ts/api/backuppb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import type { NamedFile } from "../backup-file.js";
import { notHashed } from "../changes-file.js";
import { BackupError } from "../error.js";
import { rm } from "../files.js";
import type { Pacer } from "../pacer.js";
import { extendedState, ProofBuilder } from "../proof.js";
import type { Repository } from "../repository.js";
import type { SourceMember } from "../source-member.js";
import { type Advance, type ChangeSource, PolledSource } from "./change-source.js";
import { Merger, writeScratchChanges } from "./merger.js";
import type { RecordBuffer } from "./record-buffer.js";
import type { Remover } from "./remover.js";
import { checkRecords, replayedCountMax } from "./takeover.js";

export interface ShipmentOptions {
  readonly remover: Remover;
  readonly member: SourceMember;
  readonly source: ChangeSource;
  readonly repository: Repository;
  readonly directory: string;
  readonly history: string;
  /** Says where the history ends. */
  readonly position: Position;
  readonly proof: Proof;
  readonly timeoutMs: number;
  readonly mergedFiles: number;
  /** It is running, has the revisions after `position`, and is the shipment's from now on. */
  readonly buffer: RecordBuffer;
}

/** A local file with all changes that the member had applied at `readAt`. */
export interface Prepared {
  readonly file: NamedFile;
  readonly end: Position;
  readonly proof: Proof;
  readonly readAt: number;
}

/** How many revisions that were shipped already a member without a journal is asked for again. */
const overlapCount = 64;

export class Shipment {
  readonly history: string;
  readonly merger: Merger;
  readonly #options: ShipmentOptions;
  readonly #buffer: RecordBuffer;
  #position: Position;
  #proof: Proof;
  #prepared: Prepared | undefined;

  constructor(options: ShipmentOptions) {
    this.history = options.history;
    this.merger = new Merger(options.repository, options.remover, options.mergedFiles);
    this.#options = options;
    this.#position = options.position;
    this.#buffer = options.buffer;
    this.#proof = options.proof;
  }

  /** Returns the position of the last stored file. */
  get position(): Position {
    return this.#position;
  }

  /** Returns the proof of the last stored file. */
  get proof(): Proof {
    return this.#proof;
  }

  /** Whether a file is waiting that could not be stored. */
  get hasPrepared(): boolean {
    return this.#prepared !== undefined;
  }

  /** Reads from the member; undefined when nothing is new. A file that could not be stored is returned again. */
  async prepare(pacer: Pacer): Promise<Prepared | undefined> {
    if (this.#prepared !== undefined) return this.#prepared;
    const { member, source, directory, history, timeoutMs } = this.#options;
    const previous = this.#position;
    const readAt = Date.now();
    const advance = await source.after(previous);
    if (advance === undefined) return undefined;
    const { end, uncertainties } = advance;
    // The file's time is after the reading, so that nothing in the file is later than its time.
    const timestamps = [...advance.timestamps, { timeMs: Date.now(), position: end, isLate: false }];
    await this.#buffer.reach(end.revision, timeoutMs, pacer);
    const { clusterId, memberId } = member.source;
    const origin = { clusterId, history, memberId, journalId: source.journalId };
    const header = { ...origin, previous, end, hash: 0, hashCompactRevision: notHashed, uncertainties, timestamps };
    const proof = await this.#proofAt(advance, pacer);
    const file = await writeScratchChanges(
      directory,
      { ...header, proof, keyedProof: undefined, firstTimestamp: advance.firstTimestamp },
      await this.#changesOf(advance, pacer),
      (visit) => this.#buffer.each(previous.revision, end.revision, pacer, visit),
    );
    await this.#buffer.release(end.revision);
    this.#prepared = { file, end, proof, readAt };
    return this.#prepared;
  }

  /** Writes to the store, and may be repeated after a failure. */
  async store({ file: local, end, proof }: Prepared, pacer: Pacer): Promise<NamedFile> {
    const stored = await this.#options.repository.upload(local, pacer.signal);
    this.#prepared = undefined;
    this.#position = end;
    this.#proof = proof;
    await this.merger.add({ local, stored });
    return stored;
  }

  async close(): Promise<void> {
    await this.#buffer.close();
    await this.merger.clear();
    if (this.#prepared !== undefined) await rm(this.#prepared.file.path, { force: true });
  }

  async #proofAt({ changes, end }: Advance, pacer: Pacer): Promise<Proof> {
    const builder = ProofBuilder.after(this.#proof);
    await this.#buffer.each(this.#position.revision, end.revision, pacer, (record) => void builder.add(record));
    if (this.#options.source.journalId === 0n) return this.#confirmed(builder.finish(end.revision, undefined), pacer);
    const entries = { after: this.#position.index, last: end.index };
    return builder.finish(end.revision, extendedState(this.#proof, entries, changes));
  }

  /** A watch reconnects unnoticed, also to a member that has started again with other data. Go etcd has no journal to tell. */
  async #confirmed(proof: Proof, pacer: Pacer): Promise<Proof> {
    const since = Math.max(this.#position.revision - overlapCount, proof.revision - replayedCountMax);
    if ((await checkRecords({ member: this.#options.member }, proof, since, pacer)).isMatching) return proof;
    throw new BackupError("the member was replaced");
  }

  async #changesOf({ changes, end }: Advance, pacer: Pacer): Promise<readonly StateChange[]> {
    const { source } = this.#options;
    if (!(source instanceof PolledSource)) return changes;
    const leases = new Map<bigint, number>();
    await this.#buffer.each(this.#position.revision, end.revision, pacer, ({ main, value }) => {
      const { lease } = decodeKeyValue(value);
      if (lease !== 0n && !leases.has(lease)) leases.set(lease, main);
      return undefined;
    });
    return source.leaseChanges(leases, this.#position);
  }
}
