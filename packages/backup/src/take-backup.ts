/** Takes a backup of a cluster, ours or Go's, into a directory; then applies the retention and runs the copy command. */

import { rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { CancelSignal, EtcdClient } from "@etcd-ts/client";
import { type BackupFile, totalBytesOf } from "./backup-file.js";
import { BackupRun, type NewHistoryPolicy, type RunResult } from "./backup-run.js";
import { historiesIn } from "./catalogue.js";
import { copyNewFiles } from "./copy.js";
import { filesIn, prepareDirectory } from "./directory.js";
import { DirectoryStore } from "./directory-store.js";
import { BackupError } from "./error.js";
import { Pacer } from "./pacer.js";
import type { ReceiveOptions } from "./receive-snapshot.js";
import { type Backups, Repository } from "./repository.js";
import { removeExpired } from "./retention.js";
import { type BackupSource, SourceMember } from "./source-member.js";

export interface BackupOptions extends Pick<ReceiveOptions, "onProgress" | "signal"> {
  /** A full one in any case. */
  readonly isFull?: boolean;
  /** Milliseconds after which a full backup is followed by another. */
  readonly fullIntervalMs: number;
  /**
   * Any revision of the last so many milliseconds can be restored; what is not needed for that is removed from the
   * history that is backed up. 0 = nothing.
   */
  readonly keptMs: number;
  /** Gets each file that it has not had yet on its standard input, its name in `ETCD_BACKUP_NAME`. Empty: none. */
  readonly copyCommand?: string | undefined;
  /** Milliseconds that the copy of one file may take. Default: `timeoutMs` and one second for each MiB. */
  readonly copyTimeoutMs?: number | undefined;
  /** Milliseconds that the member may take to respond; more by the size of its database. Default: one minute. */
  readonly timeoutMs?: number | undefined;
  /** Default: `same-cluster`. */
  readonly newHistory?: NewHistoryPolicy | undefined;
}

export interface BackupReport {
  /** Undefined: nothing has changed since the last backup. */
  readonly file: BackupFile | undefined;
  /** Why the backup is a full one. */
  readonly reason: string | undefined;
  /** What the directory has now. */
  readonly revision: number;
  /** Of all files in the directory. */
  readonly totalBytes: number;
  /** Full backups removed, with what was behind them. */
  readonly removed: number;
}

export interface TakenBackup extends BackupReport, Omit<RunResult, keyof BackupReport> {
  readonly source: BackupSource;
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
  if (typeof backups !== "string") return take(client, backups, undefined, options);
  return Repository.use(new DirectoryStore(backups), {}, (repository) => take(client, repository, backups, options));
}

async function take(
  client: EtcdClient,
  repository: Repository,
  plainDirectory: string | undefined,
  options: BackupOptions,
): Promise<TakenBackup> {
  const { signal, onProgress, fullIntervalMs, keptMs, copyCommand = "", copyTimeoutMs } = options;
  const { isFull = false, newHistory = "same-cluster", timeoutMs = timeoutMsDefault } = options;
  if (copyCommand !== "" && plainDirectory === undefined)
    throw new BackupError("a copy command needs a directory of plain backups");
  const { store } = repository;
  // Listed before the member is asked, so that a member that is up to date has all that the store has.
  const histories = await repository.histories(signal);
  const member = await SourceMember.open(client, { signal, onProgress, timeoutMs });
  const directory = plainDirectory ?? (await repository.scratch());
  await prepareDirectory(directory);
  const run = { directory, location: store.location, histories, member, isFull, fullIntervalMs, newHistory };
  let result = await new BackupRun({ ...run, pacer: new Pacer(signal) }).run();
  if (plainDirectory === undefined) result = await uploadResult(repository, result, signal);
  const history = (await repository.histories(signal)).find(({ id }) => id === result.history);
  const removed = keptMs === 0 || history === undefined ? 0 : await removeExpired(repository, history, keptMs, signal);
  const kept = await repository.histories(signal);
  const totalBytes = totalBytesOf(kept.flatMap(({ files }) => files));
  const backup = { ...result, source: member.source, totalBytes, removed };
  if (copyCommand === "") return backup;
  const copying = { command: copyCommand, timeoutMs, copyTimeoutMs, signal };
  await copyNewFiles(directory, await historiesIn(directory), copying).catch((error) => {
    throw new CopyError(backup, error);
  });
  return backup;
}

/** Moves what a run has written in the scratch directory to the store. The result then names the stored file. */
export async function uploadResult(
  repository: Repository,
  result: RunResult,
  signal: CancelSignal | undefined,
): Promise<RunResult> {
  const { file } = result;
  if (file === undefined) return result;
  const stateFiles = (await filesIn(dirname(file.path))).filter(
    ({ kind, takenAt }) => kind === "state" && +takenAt === +file.takenAt,
  );
  try {
    const stored = await repository.upload(file, signal);
    for (const stateFile of stateFiles) await repository.upload(stateFile, signal);
    return { ...result, file: stored };
  } finally {
    for (const { path } of [file, ...stateFiles]) await rm(path, { force: true });
  }
}
