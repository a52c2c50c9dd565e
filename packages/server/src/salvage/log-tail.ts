/** The entries of a write-ahead log that a database may not have yet, as far as the log can be read. */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import type { Entry } from "@etcd-ts/raft";
import { DiskError, type Env } from "../env.js";
import { WalError } from "../storage/wal/errors.js";
import { listSegments, readSegment } from "../storage/wal/log-reader.js";
import { readEntry, readSnapshotMark } from "../storage/wal/messages.js";
import { type ParsedRecord, RecordType } from "../storage/wal/record.js";

export interface Position {
  readonly index: number;
  /** 0 when it is not known. */
  readonly term: number;
}

export class LogTail {
  metadata: Uint8Array | undefined;
  /** Why the log cannot be read to its end. */
  fault: string | undefined;
  /** Its last write is incomplete: a crash has torn it, or it was damaged later. */
  isTorn = false;
  /** The last snapshot record. The member's database had reached it. */
  mark: Position = { index: 0, term: 0 };
  /** Without gaps. Those beyond the commit index are included: the member may not have heard that they were acknowledged. */
  entries: Entry[] = [];

  /** Reads the segments that can have the entry `index` or later ones. */
  static async read(
    { disk, digest }: Pick<Env, "disk" | "digest">,
    directory: string,
    index: number,
  ): Promise<LogTail> {
    const tail = new LogTail();
    try {
      const all = await listSegments(disk, directory);
      const segments = all.slice(
        Math.max(
          0,
          all.findLastIndex((segment) => segment.index <= index),
        ),
      );
      if (segments.length === 0) tail.fault = `${directory} has no write-ahead log`;
      let crc = 0;
      for (const segment of segments) {
        const isLast = segment === segments.at(-1);
        const end = await readSegment(disk, digest, directory, segment, {
          crc,
          isLast,
          visit: (record) => tail.#add(record),
        });
        crc = end.crc;
        tail.isTorn = end.torn;
      }
    } catch (error) {
      if (!(error instanceof WalError || error instanceof DiskError)) throw error;
      tail.fault = error.message;
    }
    return tail;
  }

  get last(): Position {
    return this.entries.at(-1) ?? this.mark;
  }

  /** The entries after `applied`; undefined unless the log has that position or begins right after it. */
  after({ index, term }: Position): readonly Entry[] | undefined {
    const known = this.#entryAt(index) ?? (this.mark.index === index ? this.mark : undefined);
    if (known === undefined ? this.entries[0]?.index !== index + 1 : term !== 0 && known.term !== term)
      return undefined;
    return this.entries.filter((entry) => entry.index > index);
  }

  /** Raft never gives two entries the same index and term, but clusters that were restored alike do. */
  contradicts(other: LogTail): boolean {
    return this.entries.some(({ index, term, data = emptyBytes }) => {
      const entry = other.#entryAt(index);
      return entry?.term === term && compareBytes(entry.data ?? emptyBytes, data) !== 0;
    });
  }

  #entryAt(index: number): Entry | undefined {
    return this.entries[index - (this.entries[0]?.index ?? 0)];
  }

  #add({ type, data }: ParsedRecord): string | undefined {
    if (data === undefined) return undefined;
    if (type === RecordType.metadata) this.metadata ??= data.slice();
    if (type === RecordType.snapshot) {
      const mark = readSnapshotMark(data);
      if (mark === undefined) return "malformed snapshot record";
      // A snapshot of the leader has replaced the log.
      const entry = this.#entryAt(mark.index);
      if (mark.index > this.last.index || (entry !== undefined && entry.term !== mark.term)) this.entries = [];
      this.mark = mark;
    }
    if (type !== RecordType.entry) return undefined;
    const entry = readEntry(data);
    if (entry === undefined) return "malformed entry";
    const isFirst = this.entries.length === 0;
    if (!isFirst && entry.index > this.last.index + 1) return `entry ${entry.index} follows entry ${this.last.index}`;
    while ((this.entries.at(-1)?.index ?? -1) >= entry.index) this.entries.pop();
    this.entries.push(entry);
    return undefined;
  }
}
