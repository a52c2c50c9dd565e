/** Takes a backup of a cluster, ours or Go's, into a directory; then applies the retention and runs the copy command. */

import type { EtcdClient } from "@etcd-ts/client";
import { type BackupFile, totalBytesOf } from "./backup-file.js";
import { BackupRun, type NewHistoryPolicy, type RunResult } from "./backup-run.js";
import { historiesIn } from "./catalogue.js";
import { copyNewFiles } from "./copy.js";
import { prepareDirectory } from "./directory.js";
import { BackupError } from "./error.js";
import { Pacer } from "./pacer.js";
import type { ReceiveOptions } from "./receive-snapshot.js";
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
 * The client has one endpoint, since members do not apply at the same moment. Rejects with `BackupError`, with `EtcdError`,
 * or as Node's file system does. The backups that were in the directory stay as they were.
 */
export async function takeBackup(client: EtcdClient, directory: string, options: BackupOptions): Promise<TakenBackup> {
  const { signal, onProgress, fullIntervalMs, keptMs, copyCommand = "", copyTimeoutMs } = options;
  const { isFull = false, newHistory = "same-cluster", timeoutMs = timeoutMsDefault } = options;
  // Listed before the member is asked, so that a member that is up to date has all that the directory has.
  const histories = await historiesIn(directory);
  const member = await SourceMember.open(client, { signal, onProgress, timeoutMs });
  await prepareDirectory(directory);
  const pacer = new Pacer(signal);
  const result = await new BackupRun({ directory, histories, member, pacer, isFull, fullIntervalMs, newHistory }).run();
  const history = (await historiesIn(directory)).find(({ id }) => id === result.history);
  const removed = keptMs === 0 || history === undefined ? 0 : await removeExpired(history, keptMs, signal);
  const kept = await historiesIn(directory);
  const totalBytes = totalBytesOf(kept.flatMap(({ files }) => files));
  const backup = { ...result, source: member.source, totalBytes, removed };
  if (copyCommand === "") return backup;
  await copyNewFiles(directory, kept, { command: copyCommand, timeoutMs, copyTimeoutMs, signal }).catch((error) => {
    throw new CopyError(backup, error);
  });
  return backup;
}
