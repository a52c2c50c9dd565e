/**
 * One uninterrupted run of changes from one member into one history.
 *
 * Nothing fences a shipper. It reads only entries that are committed and applied, so a deposed leader that still ships writes
 * files that overlap its successor's and agree with them.
 */

import { rm } from "node:fs/promises";
import type { Position, StateChange } from "@etcd-ts/api/backuppb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import type { EtcdClient } from "@etcd-ts/client";
import type { NamedFile } from "../backup-file.js";
import { notHashed } from "../changes-file.js";
import type { Pacer } from "../pacer.js";
import type { Repository } from "../repository.js";
import type { SourceMember } from "../source-member.js";
import { type Advance, type ChangeSource, PolledSource } from "./change-source.js";
import { Merger, writeScratchChanges } from "./merger.js";
import { type BufferLimits, RecordBuffer } from "./record-buffer.js";

export interface ShipmentOptions {
  readonly client: EtcdClient;
  readonly member: SourceMember;
  readonly source: ChangeSource;
  readonly repository: Repository;
  readonly directory: string;
  readonly history: string;
  /** Where the history ends. */
  readonly position: Position;
  readonly timeoutMs: number;
  readonly mergedFiles: number;
  readonly buffer: BufferLimits;
}

/** A local file with all changes that the member had applied at `readAt`. */
export interface Prepared {
  readonly file: NamedFile;
  readonly end: Position;
  readonly readAt: number;
}

export class Shipment {
  readonly history: string;
  readonly merger: Merger;
  readonly #options: ShipmentOptions;
  readonly #buffer: RecordBuffer;
  #position: Position;
  #prepared: Prepared | undefined;

  constructor(options: ShipmentOptions) {
    this.history = options.history;
    this.merger = new Merger(options.repository, options.mergedFiles);
    this.#options = options;
    this.#position = options.position;
    this.#buffer = new RecordBuffer(options.directory, options.position.revision, options.buffer);
  }

  /** Of the last stored file. */
  get position(): Position {
    return this.#position;
  }

  start(): void {
    this.#buffer.start(this.#options.client);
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
    const timestamps = [...advance.timestamps, { timeMs: Date.now(), position: end }];
    await this.#buffer.reach(end.revision, timeoutMs, pacer);
    const { clusterId, memberId } = member.source;
    const origin = { clusterId, history, memberId, journalId: source.journalId };
    const header = { ...origin, previous, end, hash: 0, hashCompactRevision: notHashed, uncertainties, timestamps };
    const file = await writeScratchChanges(directory, header, await this.#changesOf(advance, pacer), (visit) =>
      this.#buffer.each(previous.revision, end.revision, pacer, visit),
    );
    await this.#buffer.release(end.revision);
    this.#prepared = { file, end, readAt };
    return this.#prepared;
  }

  /** Writes to the store, and may be repeated after a failure. */
  async store({ file: local, end }: Prepared, pacer: Pacer): Promise<NamedFile> {
    const stored = await this.#options.repository.upload(local, pacer.signal);
    this.#prepared = undefined;
    this.#position = end;
    await this.merger.add({ local, stored });
    return stored;
  }

  async close(): Promise<void> {
    await this.#buffer.close();
    await this.merger.clear();
    if (this.#prepared !== undefined) await rm(this.#prepared.file.path, { force: true });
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
