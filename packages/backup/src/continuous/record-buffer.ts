/**
 * Follows a member's keys with a watch, and holds their changes until they are shipped. The watch goes on while the store
 * is slow or absent, so a compaction meanwhile removes nothing that is needed. Memory is bounded: older records go to files.
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { decodeKeyRecord, encodeKeyRecord, type KeyRecord, sizeKeyRecord } from "@etcd-ts/api/backuppb";
import type { EtcdClient } from "@etcd-ts/client";
import { type RecordVisitor, recordOfEvent } from "../changes-file.js";
import { openChecked } from "../checksum.js";
import { BackupError } from "../error.js";
import { rm } from "../files.js";
import { roomBytes } from "../free-space.js";
import { MessageReader, MessageWriter } from "../message-file.js";
import type { Pacer } from "../pacer.js";
import { withTimeLimit } from "../time-limit.js";
import { watchMember } from "../watch-member.js";

export interface BufferLimits {
  readonly memoryBytes: number;
  /** Beyond it the buffer gives up, and the changes are read again from the member. */
  readonly diskBytes: number;
}

export class BufferFullError extends BackupError {}

/** The disk is too small for the changes, so reading them again is of no use. */
export class ScratchFullError extends BufferFullError {}

/** Whole revisions up to `last`, in memory or in a file. */
interface Segment {
  records: KeyRecord[];
  path: string | undefined;
  last: number;
  sizeBytes: number;
}

/** What a record takes in memory besides its value. */
const recordOverheadBytes = 200;
const recordEncoder = { size: sizeKeyRecord, encode: encodeKeyRecord };

export class RecordBuffer {
  /** It holds the revisions after this one, until they are released. */
  readonly after: number;
  readonly #directory: string;
  readonly #limits: BufferLimits;
  readonly #closing = new AbortController();
  #segments: Segment[] = [];
  /** The segment that takes new records. */
  #open: Segment | undefined;
  #revision: number;
  #failure: { readonly error: unknown } | undefined;
  #watching: Promise<void> = Promise.resolve();
  #onChange: (() => void) | undefined;

  /** It will hold the revisions after `revision`. */
  constructor(directory: string, revision: number, limits: BufferLimits) {
    this.#directory = directory;
    this.after = revision;
    this.#revision = revision;
    this.#limits = limits;
  }

  /** The last revision that it has. */
  get revision(): number {
    return this.#revision;
  }

  /** Resolves with what has ended the watch. */
  async ended(): Promise<unknown> {
    await this.#watching;
    return this.#failure?.error;
  }

  start(client: EtcdClient): void {
    this.#watching = this.#watch(client).catch((error: unknown) => {
      this.#failure = { error };
      this.#onChange?.();
    });
  }

  /** Resolves when the buffer has a revision. Rejects with what ended the watch before it. */
  async reach(revision: number, timeoutMs: number, { signal }: Pacer): Promise<void> {
    const message = `the member sent none of its changes for ${Math.round(timeoutMs / 1000)} s`;
    while (this.#revision < revision) {
      if (this.#failure !== undefined) throw this.#failure.error;
      const changed = (limited: AbortSignal): Promise<void> =>
        new Promise((resolve, reject) => {
          this.#onChange = resolve;
          limited.addEventListener("abort", reject);
        });
      await withTimeLimit({ limitMs: timeoutMs, message, signal }, changed);
    }
  }

  /** The records of the revisions in (after, upTo], which the buffer has reached. */
  async each(after: number, upTo: number, pacer: Pacer, visit: RecordVisitor): Promise<void> {
    this.#open = undefined;
    for (const { records, path } of [...this.#segments]) {
      const file = path === undefined ? undefined : await openChecked({ path }, pacer.signal);
      try {
        if (file !== undefined && path !== undefined) {
          for await (const record of (await MessageReader.open(path, file)).section(decodeKeyRecord)) {
            if (after < record.main && record.main <= upTo) await (visit(record) ?? pacer.step());
          }
        }
        for (const record of records) {
          const pause = after < record.main && record.main <= upTo ? (visit(record) ?? pacer.step()) : undefined;
          if (pause !== undefined) await pause;
        }
      } finally {
        await file?.close();
      }
    }
  }

  /** Frees the records up to a revision. */
  async release(revision: number): Promise<void> {
    const isDone = (segment: Segment): boolean => segment.last <= revision && segment !== this.#open;
    const done = this.#segments.filter(isDone);
    this.#segments = this.#segments.filter((segment) => !isDone(segment));
    for (const { path } of done) if (path !== undefined) await rm(path, { force: true });
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#watching;
    this.#open = undefined;
    await this.release(Number.POSITIVE_INFINITY);
  }

  async #watch(client: EtcdClient): Promise<void> {
    const options = { startRevision: this.#revision + 1, requireLeader: false };
    let record: KeyRecord | undefined;
    const watcher = watchMember(client, { ...options, signal: this.#closing.signal });
    // Changes wait there while a segment is written to the disk.
    watcher.waitingBytesMax = Math.min(watcher.waitingBytesMax, Math.max(2 * this.#limits.memoryBytes, 4 << 20));
    // Responses have whole revisions, and each revision has an event.
    for await (const { events } of watcher) {
      if (events.length === 0) continue;
      const segment = this.#open ?? { records: [], path: undefined, last: 0, sizeBytes: 0 };
      if (this.#open === undefined) this.#segments.push(segment);
      this.#open = segment;
      for (const event of events) {
        record = recordOfEvent(event, record);
        if (record.main > segment.last + 1 && record.main > this.#revision + 1) {
          throw new BackupError(`the member's watch has skipped the revision before ${record.main}`);
        }
        segment.records.push(record);
        segment.sizeBytes += record.value.length + recordOverheadBytes;
        segment.last = record.main;
      }
      this.#revision = segment.last;
      this.#onChange?.();
      if (segment.sizeBytes >= this.#limits.memoryBytes) await this.#spill(segment);
    }
  }

  async #spill(segment: Segment): Promise<void> {
    this.#open = undefined;
    const bufferedBytes = this.#segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    if (bufferedBytes > this.#limits.diskBytes) {
      throw new BufferFullError("more changes were waiting for the store than the buffer holds");
    }
    // Shipping writes them a second time, and the member's own files may still grow.
    if (3 * bufferedBytes > roomBytes(this.#directory)) {
      throw new ScratchFullError("more changes were waiting for the store than the disk has room for");
    }
    const path = join(this.#directory, `records-${randomBytes(8).toString("hex")}`);
    const writer = await MessageWriter.create(path, "etcd-records");
    try {
      for (const record of segment.records) await writer.add(recordEncoder, record);
      await writer.finish({ isDurable: false });
    } catch (error) {
      await rm(path, { force: true });
      throw error;
    } finally {
      await writer.close();
    }
    if (this.#segments.includes(segment)) Object.assign(segment, { path, records: [] });
    else await rm(path, { force: true });
  }
}
