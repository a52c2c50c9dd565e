/**
 * Reads committed entries from the segments of a log that is being written. Nothing is recorded for it while writing:
 * the segments are scanned when a follower first needs them, and later only what was written since.
 *
 * Every record is verified by its checksum, in the scan and again when it is read. A scan counts only if it leads to
 * the entry that the log in memory continues from; by Raft's log matching property, the entries before are then the
 * committed ones too.
 */

import type { Entry } from "@etcd-ts/raft";
import type { Digest, Disk } from "../../env.js";
import { type EntryId, EntryIndex, type RecordPlace } from "./entry-index.js";
import { WalError } from "./errors.js";
import { listSegments, segmentsFrom } from "./log-reader.js";
import { readEntry, readHardState, readSnapshotMark } from "./messages.js";
import { joinPath, type SegmentName } from "./names.js";
import { type ParsedRecord, RecordType } from "./record.js";
import { SegmentReader } from "./segment-reader.js";

export interface HistorySource {
  readonly disk: Disk;
  readonly digest: Digest;
  readonly directory: string;
  readonly segmentSizeBytes: number;
  /** Where the synced records end. */
  syncedEnd(): { readonly sequence: number; readonly offset: number };
}

interface Scan {
  readonly entries: EntryIndex;
  /** The sequence number of the segment at which it began. */
  readonly firstSequence: number;
  /** Where the scan continues. */
  next: RecordPlace;
  /** Entries up to here are committed and verified. */
  lastIndex: number;
}

export class WalHistory {
  readonly #source: HistorySource;
  #scan: Scan | undefined;

  constructor(source: HistorySource) {
    this.#source = source;
  }

  /** The term of entry `index`, if that entry and the next one were scanned. */
  term(index: number): number | undefined {
    return this.#scan !== undefined && index < this.#scan.lastIndex ? this.#scan.entries.term(index) : undefined;
  }

  /** About how many bytes the scanned entries after `index` take. */
  bytesAfter(index: number): number {
    return this.#scan?.entries.bytesBetween(index, this.#scan.lastIndex) ?? 0;
  }

  /** The highest index at or below `index` whose term is not known to be above `term`. */
  lastIndexWithTermAtMost(index: number, term: number): number {
    if (this.#scan === undefined || index > this.#scan.lastIndex) return index;
    return this.#scan.entries.lastIndexWithTermAtMost(index, term);
  }

  /**
   * Scans from entry `from` to `anchor`, which must be committed and synced. Afterwards `term(from)` is undefined if the
   * log does not reach back that far, or if clearly more than `bytesMax` follow. One call at a time. Rejects with
   * `WalError` or `DiskError`.
   */
  async scan(from: number, anchor: EntryId, bytesMax: number): Promise<void> {
    const { disk, directory, segmentSizeBytes, syncedEnd } = this.#source;
    const end = syncedEnd();
    const all = (await listSegments(disk, directory)).filter(({ sequence }) => sequence <= end.sequence);
    if (!all.some(({ index }) => index <= from)) return;
    const segments = segmentsFrom(directory, all, from);
    const [first] = segments;
    const whollyMissed = segments.filter(({ index }) => index <= anchor.index).length - 2;
    if (first === undefined || whollyMissed * segmentSizeBytes > bytesMax) return;
    const known = this.#scan;
    const continues =
      known !== undefined && known.firstSequence <= first.sequence && first.sequence <= known.next.segment.sequence;
    const next = { segment: first, offset: 0, crc: 0 };
    const scan = continues ? known : { entries: new EntryIndex(), firstSequence: first.sequence, next, lastIndex: 0 };
    try {
      scan.entries.dropBefore(all[0]?.sequence ?? 0);
      for (const segment of segments.filter(({ sequence }) => sequence >= scan.next.segment.sequence)) {
        const endOffset = segment.sequence === end.sequence ? end.offset : undefined;
        if (await this.#scanSegment(scan, segment, endOffset, anchor.index)) break;
      }
      if (scan.entries.term(anchor.index) !== anchor.term) {
        throw new WalError("incomplete", `entry ${anchor.index} of term ${anchor.term} is missing`, directory);
      }
    } catch (error) {
      this.forget();
      throw error;
    }
    scan.lastIndex = anchor.index;
    this.#scan = scan;
  }

  /**
   * Entries from `index` on, about half a megabyte; none if that one was not scanned. Rejects with `WalError` or
   * `DiskError`.
   */
  async read(index: number): Promise<readonly Entry[]> {
    const extent = this.#scan?.entries.extentOf(index);
    if (this.#scan === undefined || extent === undefined || index > this.#scan.lastIndex) return [];
    const lastIndex = Math.min(extent.lastIndex, this.#scan.lastIndex);
    const entries: Entry[] = [];
    await this.#visit(extent, extent.endOffset, ({ type, data }) => {
      const entry = type === RecordType.entry && data !== undefined ? readEntry(data) : undefined;
      if (entry?.index === index + entries.length && entry.term === extent.term) entries.push(entry);
      return index + entries.length > lastIndex;
    });
    if (index + entries.length > lastIndex) return entries;
    const path = joinPath(this.#source.directory, extent.segment.name);
    throw new WalError("corrupt", `entry ${index + entries.length} is missing`, path, extent.offset);
  }

  forget(): void {
    this.#scan = undefined;
  }

  /** True once a hard state says that `anchorIndex` is committed: no later record replaces it. */
  async #scanSegment(
    scan: Scan,
    segment: SegmentName,
    endOffset: number | undefined,
    anchorIndex: number,
  ): Promise<boolean> {
    const { entries } = scan;
    const start = segment.sequence === scan.next.segment.sequence ? scan.next : { ...scan.next, segment, offset: 0 };
    let isCommitted = false;
    scan.next = await this.#visit(start, endOffset, ({ type, data }, place, recordEnd) => {
      if (data === undefined) return false;
      if (type === RecordType.entry) {
        entries.addEntry(readEntry(data) ?? this.#malformed(place), place, recordEnd);
      } else if (type === RecordType.snapshot) {
        entries.addSnapshot(readSnapshotMark(data) ?? this.#malformed(place));
      } else if (type === RecordType.state) {
        isCommitted = (readHardState(data) ?? this.#malformed(place)).commit >= anchorIndex;
      }
      return isCommitted;
    });
    return isCommitted;
  }

  /** Visits records until `visit` returns true or `endOffset` (default: the segment's end); returns the place after them. */
  async #visit(
    start: RecordPlace,
    endOffset: number | undefined,
    visit: (record: ParsedRecord, place: RecordPlace, recordEnd: number) => boolean,
  ): Promise<RecordPlace> {
    const { disk, digest, directory } = this.#source;
    const { segment } = start;
    const path = joinPath(directory, segment.name);
    const file = await disk.open(path, "read");
    try {
      const reader = new SegmentReader(file, endOffset ?? (await file.size()), start.crc, digest, start.offset);
      while (reader.stop === undefined) {
        const place = { segment, offset: reader.offset, crc: reader.crc };
        const record = reader.next();
        if (record !== undefined && visit(record, place, reader.offset)) break;
        if (record === undefined && reader.stop === undefined) await reader.fill();
      }
      // etcd may leave zeros at the end of a complete segment. If they hide records, the next segment's checksum differs.
      if (reader.stop === "unreadable" || (reader.stop === "zero" && endOffset !== undefined)) {
        throw new WalError("corrupt", "damaged record", path, reader.offset);
      }
      return { segment, offset: reader.offset, crc: reader.crc };
    } finally {
      await file.close();
    }
  }

  #malformed({ segment, offset }: RecordPlace): never {
    throw new WalError("corrupt", "malformed record", joinPath(this.#source.directory, segment.name), offset);
  }
}
