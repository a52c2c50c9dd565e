/** Where a member's log is to be opened so that it fits the database. */

import { BootstrapError } from "../config/bootstrap-error.js";
import type { Digest, Disk } from "../env.js";
import { WalError } from "../storage/wal/errors.js";
import { findLatestMark, listSegments, readLog, type SegmentsRead, segmentsFrom } from "../storage/wal/log-reader.js";
import type { SnapshotMark } from "../storage/wal/messages.js";

/**
 * Opens or reads a log at its last mark that the database has reached.
 *
 * A later mark may follow: of a snapshot that was received, but did not count when the member ended, as the commit index that
 * covers it was not on disk. The member then went on from the entries before, and the log has the very entry that the mark
 * names. Where it has none, or one of another term, the snapshot did count, the database is too old for this log, and a
 * `BootstrapError` says so: what the log holds before the mark may never have been committed.
 */
export async function atMatchingSnapshotRecord<T>(
  { disk, digest }: { readonly disk: Disk; readonly digest: Digest },
  directory: string,
  appliedIndex: number,
  open: (mark: SnapshotMark, read: SegmentsRead) => Promise<T>,
): Promise<{ readonly mark: SnapshotMark; readonly opened: T }> {
  const read: SegmentsRead = new Map();
  const last = await findLatestMark(disk, digest, directory, read);
  if (last.index <= appliedIndex) return { mark: last, opened: await open(last, read) };
  const mark = await earlierMark({ disk, digest }, directory, appliedIndex, last, read);
  if (mark === undefined) {
    const versus = `the database has applied index ${appliedIndex}, the log begins after index ${last.index}`;
    throw new BootstrapError(`database and write-ahead log do not belong together: ${versus}`);
  }
  return { mark, opened: await open(mark, read) };
}

async function earlierMark(
  { disk, digest }: { readonly disk: Disk; readonly digest: Digest },
  directory: string,
  appliedIndex: number,
  last: SnapshotMark,
  read: SegmentsRead,
): Promise<SnapshotMark | undefined> {
  try {
    const mark = await findLatestMark(disk, digest, directory, read, appliedIndex);
    const segments = segmentsFrom(directory, await listSegments(disk, directory), mark.index);
    const { entries } = await readLog(disk, digest, directory, segments, mark, read);
    return entries[last.index - mark.index - 1]?.term === last.term ? mark : undefined;
  } catch (error) {
    if (error instanceof WalError) return undefined;
    throw error;
  }
}
