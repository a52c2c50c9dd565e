/**
 * Proves that a write-ahead log continues a database, and finds the snapshot record at which to open it. Entries that
 * are replayed onto any other state give wrong data without an error.
 */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, type Entry, EntryType } from "@etcd-ts/raft";
import { BootstrapError, LostRecordsError } from "../config/bootstrap-error.js";
import type { Digest, Disk } from "../env.js";
import { isFoundingEntry } from "../storage/founding-term.js";
import { replaceOrKeepDatabase, withAdvice } from "../storage/recovery-advice.js";
import { WalError } from "../storage/wal/errors.js";
import {
  findLatestMark,
  type LogContents,
  listSegments,
  readLog,
  type SegmentsRead,
  segmentsFrom,
} from "../storage/wal/log-reader.js";
import type { SnapshotMark } from "../storage/wal/messages.js";
import { describeMetadata } from "../storage/wal/metadata.js";
import { RecordType } from "../storage/wal/record.js";

type LogEnv = { readonly disk: Disk; readonly digest: Digest };

/** What a database says about itself. */
export interface DatabaseFacts {
  /** Names the database in messages, as "database file PATH". */
  readonly description: string;
  /** The last entry applied; 0 when there is none, and a term of 0 when it is not stored. */
  readonly applied: { readonly index: number; readonly term: number };
  /** Its keys come from a restore, and no entry was applied since. */
  readonly isRestored?: boolean;
  /** The metadata of its log; undefined in a database of Go etcd or of an earlier release. */
  readonly owner: Uint8Array | undefined;
  /** Whether the id is that of a member, or of a removed one. */
  knowsMember(id: bigint): boolean;
}

/** The database is missing, or is an old state of this member's own. The log may be intact. */
export class DatabaseBehindLogError extends BootstrapError {}

/** The database names another log than the one that was found. */
export class OtherLogError extends BootstrapError {
  /** The message without its advice. */
  readonly finding: string;

  constructor(finding: string, advice?: string) {
    super(withAdvice(finding, advice));
    this.finding = finding;
  }
}

export interface MatchingRecord {
  readonly mark: SnapshotMark;
  /** The segments that were read to find it. */
  readonly read: SegmentsRead;
  /** Call this with the log as read from `mark`, before anything is changed. Throws `BootstrapError`. */
  check(log: LogContents): void;
}

/** The last snapshot record that the database has reached. Rejects with `BootstrapError` or `WalError`. */
export async function findMatchingRecord(
  env: LogEnv,
  directory: string,
  database: DatabaseFacts,
): Promise<MatchingRecord> {
  const read: SegmentsRead = new Map();
  const last = await findLatestMark(env.disk, env.digest, directory, read);
  const apart = `${database.description} and write-ahead log ${directory} do not belong together`;
  const mismatch = (reason: string): Error => new BootstrapError(withAdvice(`${apart}: ${reason}`));
  const { index } = database.applied;
  // A first start that was cut short may have replaced its log before it could name the new one in the database.
  const hasBegun =
    index > 0 ||
    [...read.values()].some(({ records }) => records.some(({ record }) => record.type === RecordType.state));
  const otherOwner = !hasBegun ? undefined : describeOtherOwner(database.owner, read);
  if (otherOwner !== undefined) throw new OtherLogError(`${apart}: ${otherOwner}`);
  const mark = last.index <= index ? last : await earlierRecord(env, directory, { index, last, read });
  if (mark === undefined) {
    const error = mismatch(`the database has applied index ${index}, the log begins after index ${last.index}`);
    throw index === 0 || database.owner !== undefined ? new DatabaseBehindLogError(error.message) : error;
  }
  const check = (log: LogContents): void => {
    if (log.lastIndex < index) {
      const ends = `${directory}/${log.end.segment.name} ends at index ${log.lastIndex}`;
      const finding = `the write-ahead log has lost records: ${ends}, and ${database.description} has applied index ${index}`;
      throw new LostRecordsError(withAdvice(finding, replaceOrKeepDatabase));
    }
    const reason = database.owner === undefined ? describeOtherHistory(database, mark, log) : undefined;
    if (reason !== undefined) throw mismatch(reason);
  };
  return { mark, read, check };
}

function describeOtherOwner(owner: Uint8Array | undefined, read: SegmentsRead): string | undefined {
  for (const { records } of read.values()) {
    const metadata = records.find(({ record }) => record.type === RecordType.metadata)?.record.data;
    if (owner === undefined || metadata === undefined || compareBytes(owner, metadata) === 0) continue;
    const [ofDatabase, ofLog] = [describeMetadata(owner), describeMetadata(metadata)];
    return ofDatabase === ofLog
      ? `both name ${ofLog}, but that member was created or restored more than once, and each file is from another time`
      : `the database belongs to ${ofDatabase}, the log to ${ofLog}`;
  }
  return undefined;
}

/**
 * A record before the last one, for a database that is older than the last one. That is safe only if the entries between
 * them lead to the state of every later record:
 *
 * - The log must have the very entry that each later record names. Where it has none, or one of another term, a snapshot
 *   of the leader replaced the state, and the entries before it may never have been committed.
 * - A restored member's log begins with the entries that add its members, in term 1, and a record that stands for them
 *   and for all restored data, which no entry has.
 *
 * This happens without damage too: a received snapshot does not count if the member ends before the commit index that
 * covers it is on disk, and the member then goes on from its entries.
 */
async function earlierRecord(
  { disk, digest }: LogEnv,
  directory: string,
  { index, last, read }: { readonly index: number; readonly last: SnapshotMark; readonly read: SegmentsRead },
): Promise<SnapshotMark | undefined> {
  try {
    const mark = await findLatestMark(disk, digest, directory, read, index);
    const segments = segmentsFrom(directory, await listSegments(disk, directory), mark.index);
    const { entries, laterMarks } = await readLog(disk, digest, directory, segments, mark, read);
    const isReachedByEntries = (later: SnapshotMark): boolean => {
      const entry = entries[later.index - mark.index - 1];
      return entry?.term === later.term && !isFoundingEntry(entry);
    };
    return [last, ...laterMarks.filter((later) => later.index < last.index)].every(isReachedByEntries)
      ? mark
      : undefined;
  } catch (error) {
    if (error instanceof WalError) return undefined;
    throw error;
  }
}

/** Looks for signs of another history that do not depend on the database's owner record. */
function describeOtherHistory(database: DatabaseFacts, mark: SnapshotMark, log: LogContents): string | undefined {
  const { index, term } = database.applied;
  if (database.isRestored && mark.index === 0)
    return "the database was restored, and the log is not the one that the restore wrote";
  const applied = log.entries.slice(0, index - mark.index);
  const logTerm = applied.at(-1)?.term;
  if (term !== 0 && logTerm !== undefined && logTerm !== term) {
    return `entry ${index} has term ${term} in the database and term ${logTerm} in the log`;
  }
  const { nodeId } = decodeMetadata(log.metadata);
  if (database.knowsMember(nodeId)) return undefined;
  const { voters = [], learners = [] } = mark.confState ?? {};
  const wasAdded = [...voters, ...learners].includes(nodeId) || applied.some((entry) => addsMember(entry, nodeId));
  return wasAdded
    ? `the log belongs to ${describeMetadata(log.metadata)}, which the database does not know`
    : undefined;
}

function addsMember({ type, data = emptyBytes }: Entry, id: bigint): boolean {
  if (type !== EntryType.confChange) return false;
  const change = decodeConfChange(data);
  return (
    change.nodeId === id && (change.type === ConfChangeType.addNode || change.type === ConfChangeType.addLearnerNode)
  );
}
