/** Takes a backup of a cluster, ours or Go's, into a directory; then applies the retention and runs the copy command. */

import { createHash } from "node:crypto";
import { dirname } from "node:path";
import type { CancelSignal, EtcdClient } from "@etcd-ts/client";
import { type BackupFile, totalBytesOf } from "./backup-file.js";
import { BackupRun, type RunResult } from "./backup-run.js";
import { positionOf, type Survey, survey } from "./candidates.js";
import { type History, mayBeOfCluster } from "./catalogue.js";
import { copyNewFiles } from "./copy.js";
import { HistoryKeeper } from "./current/keeper.js";
import { confirmedRevision, writerText } from "./current/presence.js";
import { writeFirstRecord } from "./current/write-record.js";
import { filesIn, prepareDirectory } from "./directory.js";
import { DirectoryStore } from "./directory-store.js";
import { isEncrypted } from "./encoding.js";
import { BackupError } from "./error.js";
import { removeExpired, removeExpiredBefore, settleRetention } from "./expire.js";
import { rm } from "./files.js";
import { canFollow } from "./lineage.js";
import { mayHaveWriterWithOtherKey } from "./other-keys.js";
import { Pacer } from "./pacer.js";
import type { ReceiveOptions } from "./receive-snapshot.js";
import { claimHistory, writerOf } from "./records.js";
import { type Backups, Repository } from "./repository.js";
import { hasOverdueFiles } from "./retention.js";
import { type BackupSource, SourceMember } from "./source-member.js";
import { recordOrigin, refuseSecondBeginning, SecondBeginningError } from "./succession.js";
import type { NewHistoryPolicy, Provenance } from "./writer.js";

export interface BackupOptions extends Provenance, Pick<ReceiveOptions, "onProgress" | "signal"> {
  /** A full one in any case. */
  readonly isFull?: boolean;
  /** The number of milliseconds after which a full backup is followed by another. */
  readonly fullIntervalMs: number;
  /**
   * Any revision of the last so many milliseconds can be restored; what is not needed for that is removed from the
   * history that is backed up. With 0, nothing is removed.
   */
  readonly keptMs: number;
  /** Nobody has chosen `keptMs`. The store's recorded retention applies then, and `keptMs` only if this is its only writer. */
  readonly isKeptMsDefault?: boolean | undefined;
  /** Gets each file that it has not had yet on its standard input, its name in `ETCD_BACKUP_NAME`. Empty: none. */
  readonly copyCommand?: string | undefined;
  /** The number of milliseconds that the copy of one file may take. Default: `timeoutMs` and one second for each MiB. */
  readonly copyTimeoutMs?: number | undefined;
  /** The member may take this long to respond, plus an allowance for the size of its database. The default is one minute. */
  readonly timeoutMs?: number | undefined;
  /** Default: `same-cluster`. */
  readonly newHistory?: NewHistoryPolicy | undefined;
  /** It is called when the store has the backup, before the wait for a predecessor. */
  readonly onStored?: ((history: string) => Promise<void>) | undefined;
}

export interface BackupReport {
  /** It is undefined when nothing has changed since the last backup. */
  readonly file: BackupFile | undefined;
  /** Says why the backup is a full one. */
  readonly reason: string | undefined;
  /** The revision that the directory now holds. */
  readonly revision: number;
  /** The total size of all files in the directory. */
  readonly totalBytes: number;
  /** Full backups removed, with what was behind them. */
  readonly removed: number;
}

export interface TakenBackup extends BackupReport, Omit<RunResult, keyof BackupReport> {
  readonly source: BackupSource;
  /** Nothing was removed, because no retention was chosen or is recorded. */
  readonly isRetentionUnknown?: boolean | undefined;
  /** A restore that names no history would use this one now. */
  readonly isDefaultHistory?: boolean | undefined;
}

/** The backup is in the directory, but not all of it has been copied. The next backup copies what is left. */
export class CopyError extends BackupError {
  readonly backup: TakenBackup;

  constructor(backup: TakenBackup, cause: unknown) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
    this.backup = backup;
  }
}

const timeoutMsDefault = 60_000;

/**
 * The client has one endpoint, since members do not apply at the same moment. A directory gets plain files; a repository gets
 * compressed ones, and has no copy command. Rejects with `BackupError`, with `EtcdError`, or as Node's file system does. The
 * backups that were there stay as they were.
 */
export function takeBackup(client: EtcdClient, backups: Backups, options: BackupOptions): Promise<TakenBackup> {
  if (typeof backups === "string")
    return Repository.use(new DirectoryStore(backups), {}, (repository) => take(client, repository, backups, options));
  return take(client, backups, undefined, options).catch((error: unknown) => {
    if (!(error instanceof SecondBeginningError)) throw error;
    return take(client, backups, undefined, options);
  });
}

async function take(
  client: EtcdClient,
  repository: Repository,
  plainDirectory: string | undefined,
  options: BackupOptions,
): Promise<TakenBackup> {
  const { signal, onProgress, fullIntervalMs, copyCommand = "", copyTimeoutMs } = options;
  const { isFull = false, timeoutMs = timeoutMsDefault } = options;
  const isPlain = plainDirectory !== undefined;
  if (copyCommand !== "" && !isPlain) throw new BackupError("a copy command needs a directory of plain backups");
  const { store } = repository;
  const writer = { ...options, isRepeated: options.member !== undefined };
  const openMember = (): Promise<SourceMember> => SourceMember.open(client, { signal, onProgress, timeoutMs });
  const found = await survey(repository, openMember, writer, signal);
  const { histories, member } = found;
  refuseClearText(repository, histories);
  const directory = plainDirectory ?? (await repository.scratch());
  await prepareDirectory(directory);
  const { proof: _, ...written } = await new BackupRun({
    ...{ ...found, repository, directory, isFull, fullIntervalMs, pacer: new Pacer(signal) },
    // In a plain directory, a file counts as soon as it has its name, so the origin is recorded during the run.
    ...(isPlain && { beforeNewHistory: (beginning) => recordOrigin(repository, beginning, found, signal) }),
  }).run();
  if (isPlain && !written.isNewHistory) await writeFirstRecord(repository, found.standing, signal);
  const prepare = async (): Promise<void> => {
    if (!histories.some(({ id }) => id === written.history)) await refuseSecondBeginning(repository, found, signal);
    await recordOrigin(repository, written, found, signal);
  };
  const result = isPlain ? written : await uploadResult(repository, written, histories, signal, prepare);
  await options.onStored?.(result.history);
  // A continuous backup of the history then compares the new file with its member before it goes on.
  if (result.file !== undefined && (await writerOf(store, result.history, signal)) !== undefined) {
    await claimHistory(store, result.history, signal);
  }
  const { keptMs, removed } = await applyRetention(repository, result, found, options);
  const status = await new HistoryKeeper(repository, {
    ...{ history: result.history, writer: writerText(options.member, member.source), signal },
    ...{ isRepeated: writer.isRepeated, isFirst: histories.length === 0, storedRevision: result.revision },
    confirm: async () =>
      member.source.isCurrent || member.source.isLearner ? confirmedRevision(client, { signal, timeoutMs }) : undefined,
  }).settle();
  const kept = await repository.histories(signal);
  const totalBytes = totalBytesOf(kept.flatMap(({ files }) => files));
  const backup = {
    ...{ ...result, source: member.source, totalBytes, removed },
    isRetentionUnknown: keptMs === undefined,
    isDefaultHistory: status === "current",
  };
  if (copyCommand === "") return backup;
  const copying = { command: copyCommand, timeoutMs, copyTimeoutMs, signal };
  await copyNewFiles(directory, kept, copying).catch((error) => {
    throw new CopyError(backup, error);
  });
  return backup;
}

/** `keptMs` is undefined when no retention is known. */
async function applyRetention(
  repository: Repository,
  result: RunResult,
  found: Survey,
  options: BackupOptions,
): Promise<{ readonly keptMs: number | undefined; readonly removed: number }> {
  const { signal } = options;
  const { histories: before, member } = found;
  const after = await repository.histories(signal);
  const history = after.find(({ id }) => id === result.history);
  if (history === undefined) return { keptMs: undefined, removed: 0 };
  const interrupted = options.newHistory === "unless-proven" ? undefined : interruptedBy(result, found);
  const own = before.find(({ id }) => id === result.history);
  const earlier = own ?? interrupted;
  const writer = {
    ...{ ...options, interrupted, fitsDefault: earlier !== undefined && !hasOverdueFiles(earlier, options.keptMs) },
    ...{ markBefore: own && markOf(before, member.source), markAfter: markOf(after, member.source) },
  };
  const keptMs = await settleRetention(repository.store, history, after, writer, signal);
  // A member's schedule would take its own sign of life for another writer's.
  if (options.member === undefined && (await mayHaveWriterWithOtherKey(repository, history, signal)))
    return { keptMs, removed: 0 };
  const removed = await removeExpired(repository, history, keptMs ?? 0, signal);
  return { keptMs, removed: removed + (await removeExpiredBefore(repository, history, after, keptMs ?? 0, signal)) };
}

/** The history that a backup would have continued, had there been a proof. Undefined unless the backup has begun one. */
function interruptedBy(
  { isNewHistory, unproven, file }: RunResult,
  { candidates: [latest] }: Survey,
): History | undefined {
  if (!isNewHistory || latest === undefined) return undefined;
  const { history, header, position } = latest;
  const isRelated = unproven?.history === history.id && unproven.isRelated;
  const hasNoProof = header === undefined && isEncrypted(history.newest);
  return isRelated || (hasNoProof && canFollow(position, positionOf(file))) ? history : undefined;
}

/** Recipients are never taken from the store, because whoever can write to it could add one. */
export function refuseClearText(repository: Repository, histories: readonly History[]): void {
  if (!writesClearText(repository, histories)) return;
  throw new BackupError(
    `${repository.store.location} has encrypted backups, and this one would not be encrypted; ` +
      "give the --recipient of the others (a member needs --backup-url and --backup-recipient), or use another location to back up in clear",
  );
}

/** Whether new files would lie in clear beside encrypted ones. */
export function writesClearText(repository: Repository, histories: readonly History[]): boolean {
  return (
    !repository.isEncrypting &&
    histories.some(({ newest, recipientIds = [] }) => isEncrypted(newest) || recipientIds.length > 0)
  );
}

/** Changes whenever anybody adds a later state to one of the cluster's histories. */
function markOf(histories: readonly History[], { clusterId }: BackupSource): string {
  const own = histories.filter((history) => mayBeOfCluster(history, clusterId));
  const ends = own.map(({ id, newest }) => `${id}-${newest.origin?.index ?? 0}-${newest.last}`);
  return createHash("sha256").update(ends.sort().join()).digest("hex").slice(0, 16);
}

/**
 * Moves what a run has written in the scratch directory to the store. The result then names the stored file. `histories` are
 * those before the run, and `prepare` is called before the first upload.
 */
export async function uploadResult(
  repository: Repository,
  result: RunResult,
  histories: readonly History[],
  signal: CancelSignal | undefined,
  prepare?: () => Promise<void>,
): Promise<RunResult> {
  const { file, history } = result;
  if (file === undefined) return result;
  const state = (await filesIn(dirname(file.path))).find(
    ({ kind, takenAt }) => kind === "state" && +takenAt === +file.takenAt,
  );
  try {
    await prepare?.();
    if (state === undefined) return { ...result, file: await repository.upload(file, signal) };
    const stored = await repository.uploadFull(file, state, signal);
    await repository.recordRecipients(history, histories.find(({ id }) => id === history)?.recipientIds ?? [], signal);
    return { ...result, file: stored };
  } finally {
    for (const { path } of state === undefined ? [file] : [file, state]) await rm(path, { force: true });
  }
}
