/** The entries of a write-ahead log that a database may not have yet, as far as the log can be read. */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, type Entry } from "@etcd-ts/raft";
import { DiskError, type Env } from "../env.js";
import { isFoundingEntry, isRestoreRecord } from "../storage/founding-term.js";
import { WalError } from "../storage/wal/errors.js";
import { listSegments, readSegment } from "../storage/wal/log-reader.js";
import { readEntry, readHardState, readSnapshotMark } from "../storage/wal/messages.js";
import { type ParsedRecord, RecordType } from "../storage/wal/record.js";

export interface Position {
  readonly index: number;
  /** It is 0 when it is not known. */
  readonly term: number;
}

export class LogTail {
  metadata: Uint8Array | undefined;
  /** Says why the log cannot be read to its end. */
  fault: string | undefined;
  /** It is true if the log's last write is incomplete: a crash has torn it, or it was damaged later. */
  isTorn = false;
  /** The last snapshot record. The member's database had reached it. */
  mark: Position = { index: 0, term: 0 };
  /** They have no gaps. Those beyond the commit index are included: the member may not have heard that they were acknowledged. */
  entries: Entry[] = [];
  /** The highest index that the log's records call committed. */
  commitIndex = 0;
  /** The log has the snapshot record of a restore. The database then has keys that no entry wrote. */
  isRestored = false;

  /** Reads the segments that can have the entry `index` or later ones. After a damaged segment, the next one begins a new run. */
  static async read(
    { disk, digest }: Pick<Env, "disk" | "digest">,
    directory: string,
    index: number,
  ): Promise<readonly LogTail[]> {
    let tail = new LogTail();
    const runs = [tail];
    const noteFault = (error: unknown): undefined => {
      if (!(error instanceof WalError || error instanceof DiskError)) throw error;
      tail.fault = error.message;
    };
    const all = (await listSegments(disk, directory).catch(noteFault)) ?? [];
    if (all.length === 0) tail.fault ??= `${directory} has no write-ahead log`;
    const first = all.findLastIndex((segment) => segment.index <= index);
    let crc = 0;
    for (const segment of all.slice(Math.max(0, first))) {
      if (tail.fault !== undefined) {
        tail = new LogTail();
        runs.push(tail);
      }
      const options = { crc, isLast: segment === all.at(-1), visit: (record: ParsedRecord) => tail.#add(record) };
      const end = await readSegment(disk, digest, directory, segment, options).catch(noteFault);
      crc = end?.crc ?? 0;
      tail.isTorn = end?.torn ?? false;
    }
    return runs;
  }

  /** The last position in the log that is known to be committed. */
  get committed(): Position {
    return this.entryAt(Math.min(this.commitIndex, this.last.index)) ?? this.mark;
  }

  get last(): Position {
    return this.entries.at(-1) ?? this.mark;
  }

  /** The entries after `applied`; undefined unless the log has that position or begins right after it. */
  after({ index, term }: Position): readonly Entry[] | undefined {
    const known = this.entryAt(index) ?? (this.mark.index === index ? this.mark : undefined);
    if (known === undefined ? this.entries[0]?.index !== index + 1 : term !== 0 && known.term !== term)
      return undefined;
    return this.entries.filter((entry) => entry.index > index);
  }

  /** Whether the log reaches a position, and has no other entry there. */
  mayInclude({ index, term }: Position): boolean {
    return index <= this.last.index && (term === 0 || (this.entryAt(index)?.term ?? term) === term);
  }

  /** Raft never gives two entries the same index and term, but clusters that were restored alike do. */
  contradicts(other: LogTail): boolean {
    return this.entries.some((own) => {
      const entry = other.entryAt(own.index);
      if (entry?.term !== own.term || compareBytes(entry.data ?? emptyBytes, own.data ?? emptyBytes) === 0)
        return false;
      const founder = founderAddedBy(own);
      return founder === undefined || founder !== founderAddedBy(entry);
    });
  }

  entryAt(index: number): Entry | undefined {
    return this.entries[index - (this.entries[0]?.index ?? 0)];
  }

  #add({ type, data }: ParsedRecord): string | undefined {
    if (data === undefined) return undefined;
    if (type === RecordType.metadata) this.metadata ??= data.slice();
    if (type === RecordType.state) this.commitIndex = Math.max(this.commitIndex, readHardState(data)?.commit ?? 0);
    if (type === RecordType.snapshot) {
      const mark = readSnapshotMark(data);
      if (mark === undefined) return "malformed snapshot record";
      // A snapshot of the leader has replaced the log.
      const entry = this.entryAt(mark.index);
      if (mark.index > this.last.index || (entry !== undefined && entry.term !== mark.term)) this.entries = [];
      this.mark = mark;
      this.isRestored ||= isRestoreRecord(mark);
      this.commitIndex = Math.max(this.commitIndex, mark.index);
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

/**
 * Each founder writes the entries of term 1 by itself. They add the same ids in the same order, but the names, the URLs and
 * the JSON around them follow its own configuration and release.
 */
function founderAddedBy(entry: Entry): bigint | undefined {
  if (!isFoundingEntry(entry)) return undefined;
  try {
    const change = decodeConfChange(entry.data ?? emptyBytes);
    return change.type === ConfChangeType.addNode ? change.nodeId : undefined;
  } catch {
    // It counts as different.
    return undefined;
  }
}
