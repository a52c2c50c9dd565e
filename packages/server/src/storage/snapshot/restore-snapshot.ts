/**
 * Makes the data directory of a member of a new cluster from a saved snapshot, or from a revision that was backed up: its
 * keys, leases, alarms, users and roles, with the members of the new cluster in place of the old ones and a log that
 * begins with them.
 *
 * Source: etcd etcdutl/snapshot/v3_snapshot.go Restore.
 */

import { bytesFromLatin1, emptyBytes, encodeUtf8, messageBytes } from "@etcd-ts/api";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import {
  eachRow,
  type FoundRestorePoint,
  findRestorePoint,
  highestRevisionIn,
  Repository,
  type RepositoryOptions,
} from "@etcd-ts/backup";
import { shownUrl } from "@etcd-ts/cli";
import { type Entry, EntryType } from "@etcd-ts/raft";
import {
  type Member as ClusterMember,
  confStateOf,
  encodeRevisionKey,
  memberIdText,
  type RestoringIndex,
  stringifyConfState,
  stringifyMember,
} from "@etcd-ts/store";
import { readMain, writeUint64 } from "@etcd-ts/store/rows";
import { BootstrapError } from "../../config/bootstrap-error.js";
import { checkedInitialCluster, type NewCluster, newCluster } from "../../config/initial-cluster.js";
import { type Database, tableNames } from "../../database.js";
import type { Env } from "../../env.js";
import { deferred } from "../../scheduler/slices.js";
import { BatchWriter } from "../backend/batch.js";
import { nextDatabase, switchDatabase } from "../backend/directory.js";
import { writeOwner } from "../backend/owner.js";
import { bulkIndex } from "../bulk-index.js";
import { type IndexedDatabase, writeCheckpoint } from "../checkpoint/write-checkpoint.js";
import { restoredSource, unconfirmedRecord, writeDataRecord } from "../data-record.js";
import { foundingTerm } from "../founding-term.js";
import { type PendingRestore, writePendingRestore } from "../pending-restore.js";
import { revisionAbove } from "../revision-jump.js";
import { beginRestore, finishRestore, refuseUnfinishedRestore } from "../unfinished-restore.js";
import { newLogMetadata } from "../wal/metadata.js";
import { Wal } from "../wal/wal.js";
import { importRows, type RowSink } from "./import-image.js";
import { InvalidRowError, ReadBack } from "./read-back.js";
import { SnapshotFile } from "./snapshot-file.js";

export interface RestoreOptions {
  /** A snapshot, or a directory of backups. */
  readonly file: string;
  /** Which of the revisions in a directory of backups; undefined = the last. */
  readonly revision?: number | undefined;
  /** Which of the histories in a directory of backups; required when it has several. */
  readonly history?: string | undefined;
  /** In place of a revision: the state at this time. */
  readonly time?: Date | undefined;
  /** How a directory or a URL of backups is read. */
  readonly repository?: RepositoryOptions | undefined;
  /** In place of `file`: what the caller has chosen from backups that it keeps open. */
  readonly point?: FoundRestorePoint | undefined;
  readonly name: string;
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly advertisedPeerUrls: readonly string[];
  readonly dataDir: string;
  /** Undefined = below the data directory. */
  readonly walDir: string | undefined;
  readonly skipHashCheck: boolean;
  /**
   * A number is added to the revision, and the history is compacted unless it is 0. `"start"` leaves a jump by the clock to
   * the members' first start. `"now"` makes it at once, for Go etcd, which only a single member can do.
   */
  readonly bumpRevision: number | "now" | "start";
  /** For `point`: what stands for the restored state, and the highest revision in the store. */
  readonly founding?: { readonly fingerprint: string; readonly highestRevision: number } | undefined;
}

/** After so many bytes of rows, earlier ones are read back, and the event loop learns whether their commit has ended. */
const stepBytes = 256 << 10;
/** Larger commits take fewer syncs, but more CPU time, because their bytes leave its caches. */
const commitBytesMax = 8 << 20;
const confChangeAddNode = 0;

/** What a restore has brought back. */
export interface Restored {
  /** The last revision of the source, before any bump. */
  readonly revision: number;
  /** What was added to it. It is 0 if the members jump at their first start. */
  readonly bumpRevision: number;
  /** Undefined when the source is a snapshot. */
  readonly backup: FoundRestorePoint | undefined;
  /** The complete index of the new database, made of the rows that were read back from it. */
  readonly rows: RestoringIndex;
}

type RestoreEnv = Omit<Env, "network">;

/** Rejects with `BootstrapError`, `ImageFormatError` or `DiskError`. */
export async function restoreSnapshot(env: RestoreEnv, options: RestoreOptions): Promise<Restored> {
  const { disk } = env;
  const { name, dataDir, initialClusterToken: token } = options;
  const cluster = newCluster(env.digest, await checkedInitialCluster(env, options), { name, token });
  if ((await disk.list(dataDir)).length > 0) {
    await refuseUnfinishedRestore(disk, `${dataDir}/member`);
    throw new BootstrapError(`data-dir ${JSON.stringify(dataDir)} not empty or could not be read`);
  }
  if (options.walDir !== undefined && (await Wal.exists(disk, options.walDir))) {
    throw new BootstrapError(
      `wal-dir ${JSON.stringify(options.walDir)} exists and has a write-ahead log, which a restore never overwrites; stop its member, move the files in it elsewhere, and restore again`,
    );
  }
  const source = await openSource(env, options);
  try {
    const member = `${dataDir}/member`;
    const hadDataDir = await disk.exists(dataDir);
    await disk.makeDirectory(member);
    await beginRestore(disk, member);
    const directory = await nextDatabase(disk, member);
    await disk.makeDirectory(directory);
    let hasCreatedLog = false;
    try {
      const metadata = newLogMetadata(env.random, { nodeId: cluster.self.id, clusterId: cluster.clusterId });
      const { revision, bumpRevision, pending, indexed } = await fillDatabase(
        env,
        directory,
        source,
        { ...cluster, metadata },
        options,
      );
      await writePendingRestore(disk, member, pending);
      await writeDataRecord(disk, directory, { ...unconfirmedRecord, sharesVoteWith: [restoredSource] });
      const wal = await Wal.create(env, options.walDir ?? `${member}/wal`, metadata);
      hasCreatedLog = true;
      await fillLog(wal, cluster);
      await switchDatabase(disk, member, directory);
      await writeCheckpoint(env, member, indexed);
      await finishRestore(disk, member);
      return { revision, bumpRevision, backup: source.backup, rows: indexed.rows };
    } catch (error) {
      await disk.remove(member);
      // Another process may have put a log there since the check above.
      if (options.walDir !== undefined && (hasCreatedLog || !(await Wal.exists(disk, options.walDir))))
        await Wal.remove(disk, options.walDir);
      if (!hadDataDir && (await disk.list(dataDir)).length === 0) await disk.remove(dataDir);
      if (!(error instanceof InvalidRowError)) throw error;
      throw new BootstrapError(`a member cannot start on the data in ${shownUrl(options.file)}: ${error.message}`);
    }
  } finally {
    await source.close();
  }
}

/** With the metadata of the restored member's log. */
type RestoredCluster = NewCluster & { readonly metadata: Uint8Array };

/** What is restored. */
interface Source {
  readonly backup?: FoundRestorePoint;
  /** The highest revision in the backups. */
  readonly highestRevision?: number | undefined;
  eachRow(add: RowSink): Promise<void>;
  close(): Promise<void>;
}

async function openSource(env: RestoreEnv, options: RestoreOptions): Promise<Source> {
  const { file: path, revision, history, time, skipHashCheck } = options;
  const { digest, disk } = env;
  const sourceOf = (point: FoundRestorePoint, close: () => Promise<void>): Source => ({
    backup: point,
    eachRow: (add) => eachRow(point, add),
    close,
  });
  if (options.point !== undefined) return { ...sourceOf(options.point, async () => {}), ...options.founding };
  const isDirectory = path.includes("://") || (await disk.exists(`${path}/.`));
  if (!isDirectory && (revision ?? history ?? time) !== undefined) {
    throw new BootstrapError(`${path} is a file; --revision, --time and --history need a directory of backups`);
  }
  if (isDirectory) {
    const backups = await Repository.open(path, options.repository);
    try {
      const point = await findRestorePoint(backups, revision, { history, time });
      return {
        ...sourceOf(point, () => backups.close()),
        highestRevision: highestRevisionIn(await backups.histories()),
      };
    } catch (error) {
      await backups.close();
      throw error;
    }
  }
  const file = await disk.open(path, "read");
  try {
    const snapshot = await SnapshotFile.open(digest, file, { skipHashCheck });
    return { eachRow: (add) => snapshot.eachRow(add), close: () => file.close() };
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function fillDatabase(
  env: RestoreEnv,
  directory: string,
  source: Source,
  cluster: RestoredCluster,
  options: RestoreOptions,
): Promise<
  Omit<Restored, "backup" | "rows"> & { readonly pending: PendingRestore; readonly indexed: IndexedDatabase }
> {
  const database = await env.openDatabase(directory);
  try {
    const readBack = await copyRows(env, source, database);
    const { rows } = readBack;
    await writeOwner(database, cluster.metadata);
    readBack.readAll();
    // A compaction may have removed the last revision's record.
    const revision = Math.max(1, rows.newestMain, compactionIn(database, "scheduledCompactRev"));
    const highest = Math.max(revision, source.highestRevision ?? 0);
    const bumpRevision = bumpOf(options, cluster, revisionAbove(highest, [env.clock.wallTime()]) - revision);
    const pending = {
      ...{ clusterId: String(cluster.clusterId), memberId: String(cluster.self.id), promised: 0 },
      voters: cluster.members.map(({ id, name, peerUrls }) => ({ id: String(id), name, peerUrls })),
      state: options.founding?.fingerprint ?? stateOf(env, database, options.bumpRevision),
      ...{ revision: revision + bumpRevision, highestRevision: highest, isExact: options.bumpRevision !== "start" },
    };
    await rewrite(database, cluster, bumpRevision > 0 ? revision + bumpRevision : undefined);
    readBack.finish();
    const compactedRevision = compactionIn(database, "finishedCompactRev");
    const indexed = {
      ...{ rows, revision: Math.max(revision + bumpRevision, compactedRevision), compactedRevision },
      ...{ appliedIndex: cluster.members.length, dataBytes: database.size().dataBytes ?? 0, owner: cluster.metadata },
    };
    return { revision, bumpRevision, pending, indexed };
  } finally {
    await database.close();
  }
}

/** Most of the rows have been read back when this resolves. */
async function copyRows(env: RestoreEnv, source: Source, database: Database): Promise<ReadBack> {
  const readBack = new ReadBack(database, bulkIndex(env));
  let bytes = 0;
  const step = async (committing: Promise<void> | undefined): Promise<void> => {
    await committing;
    await deferred(env.clock);
    readBack.step(2 * bytes);
    bytes = 0;
  };
  await importRows({ digest: env.digest, database, commitBytesMax, sharesCompression: true }, (add) =>
    source.eachRow((bucket, key, value) => {
      const committing = add(bucket, key, value);
      bytes += key.length + value.length;
      return bytes < stepBytes ? committing : step(committing);
    }),
  );
  return readBack;
}

/** `byClock` is the bump that the clock gives now. Throws `BootstrapError`. */
function bumpOf({ bumpRevision }: RestoreOptions, { members }: NewCluster, byClock: number): number {
  if (bumpRevision !== "now") return bumpRevision === "start" ? 0 : bumpRevision;
  if (members.length === 1) return byClock;
  throw new BootstrapError(
    "members of Go etcd cannot agree on a new revision, so --for-go needs the same --bump-revision for each of them: " +
      `add --bump-revision=${byClock} --mark-compacted, which leads above every revision that can have been used until now`,
  );
}

/** It is the same for all files that hold the same rows, such as the snapshots that each member of an idle cluster has saved. */
function stateOf({ digest }: RestoreEnv, database: Database, bump: RestoreOptions["bumpRevision"]): string {
  const tables = stateTables.map((table) => database.digest?.(table, emptyBytes, undefined));
  const compacted = database.get(metaTable, bytesFromLatin1("scheduledCompactRev"));
  const sum = digest.sha256(encodeUtf8(JSON.stringify([tables, compacted && readMain(compacted), bump])));
  return [...sum.subarray(0, 16)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Puts the new cluster's members, and where its log will stand, into the database. */
async function rewrite(database: Database, { members }: NewCluster, bumpedTo: number | undefined): Promise<void> {
  const batch = new BatchWriter();
  const put = (table: number, key: string, value: Uint8Array): void =>
    void batch.add(table, bytesFromLatin1(key), value);
  database.refresh();
  for (const table of [membersTable, removedTable]) {
    database.scan(table, emptyBytes, undefined, (key) => {
      batch.add(table, key, undefined);
      return true;
    });
  }
  for (const member of members) put(membersTable, memberIdText(member.id), encodeUtf8(stringifyMember(member)));
  if (bumpedTo !== undefined) {
    const revision = encodeRevisionKey(bumpedTo, 0);
    batch.add(keyTable, revision, emptyBytes);
    put(metaTable, "scheduledCompactRev", revision);
  }
  put(metaTable, "consistent_index", uint64(members.length));
  put(metaTable, "term", uint64(1));
  put(metaTable, "confState", encodeUtf8(stringifyConfState(confStateOf(members))));
  await database.commit(batch.upTo(batch.place));
}

/** Of a row of `meta`; 0 if there is none. */
function compactionIn(database: Database, key: "scheduledCompactRev" | "finishedCompactRev"): number {
  const stored = database.get(metaTable, bytesFromLatin1(key));
  return stored === undefined ? 0 : readMain(stored);
}

/** Closes the log. */
async function fillLog(wal: Wal, { members }: NewCluster): Promise<void> {
  try {
    const entries = members.map((member, i): Entry => addingEntry(member, i + 1));
    const vote = members[0]?.id ?? 0n;
    await wal.save({ term: foundingTerm, vote, commit: entries.length }, entries);
    await wal.saveSnapshot({ index: entries.length, term: foundingTerm, confState: confStateOf(members) });
  } finally {
    await wal.close();
  }
}

function addingEntry(member: ClusterMember, index: number): Entry {
  const change = { type: confChangeAddNode, nodeId: member.id, context: encodeUtf8(stringifyMember(member)) } as const;
  const data = messageBytes({ size: sizeConfChange, encode: encodeConfChange }, change);
  return { type: EntryType.confChange, term: foundingTerm, index, data };
}

const membersTable = tableNames.indexOf("members");
const removedTable = tableNames.indexOf("members_removed");
const keyTable = tableNames.indexOf("key");
const metaTable = tableNames.indexOf("meta");
/** The others are rewritten, or differ from member to member. */
const stateTables = (["alarm", "auth", "authRoles", "authUsers", "key", "lease", "overflow"] as const).map((name) =>
  tableNames.indexOf(name),
);

function uint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  writeUint64(bytes, 0, value);
  return bytes;
}
