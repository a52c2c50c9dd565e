/** The settings of a continuous backup, and what it reports. */

import type { BackupFile } from "../backup-file.js";
import type { Obstacle } from "../current/presence.js";
import type { RestoreSettings } from "../current/restore-settings.js";
import type { NewHistoryPolicy, Provenance } from "../writer.js";

export interface ContinuousListener {
  /** Shipping begins or resumes in a history, which is new beside others if there is a reason. */
  started?(history: string, revision: number, newHistoryReason: string | undefined): void;
  /**
   * The store has all that the member had applied at a Unix time in milliseconds, and a restore would take it. `ageMs` says how
   * long ago that was, by a monotonic clock.
   */
  caughtUp?(timeMs: number, revision: number, ageMs?: number): void;
  /** The store has the revision, but a restore will not take it until the operator acts. */
  unused?(revision: number): void;
  /** `reason` says why a backup is a full one. */
  stored?(file: BackupFile, reason: string | undefined): void;
  /** The size of all backups in the store. */
  listed?(totalBytes: number): void;
  /** Why the latest state is not known to be restorable; undefined when it is again. */
  doubted?(reason: string | undefined, obstacle?: Obstacle): void;
  /** The backup goes on, but the operator should know. */
  warned?(message: string): void;
  /** The step is repeated later. */
  failed?(error: unknown): void;
}

export interface ContinuousOptions extends Provenance {
  /** The number of milliseconds after which a full backup is followed by another, if anything has changed. */
  readonly fullIntervalMs: number;
  /** Any revision of the last this many milliseconds can be restored; 0 means that nothing is removed. */
  readonly keptMs: number;
  /** Nobody has chosen `keptMs`. The store's recorded retention applies then, and `keptMs` only if this is its only writer. */
  readonly isKeptMsDefault?: boolean | undefined;
  /** Default: `same-cluster`. `unless-proven` applies only until the backup has found or begun its history, and `allow` after that. */
  readonly newHistory?: NewHistoryPolicy | undefined;
  /** Whether another member leads by now. That one begins a history if the cluster needs one. */
  isDeposed?(): boolean;
  /** The id of the journal of a leader that this process has followed. The member has all that this leader has shipped. */
  readonly leaderJournalId?: bigint | undefined;
  /** The backup counts as caught up only while a restore with these settings would take it. */
  readonly restoreSettings?: RestoreSettings | undefined;
  /** The number of milliseconds between two shipments. Default: one second. */
  readonly intervalMs?: number | undefined;
  /**
   * The number of milliseconds between two listings, which find damaged files, a due full backup and expired files.
   * Default: a minute.
   */
  readonly listIntervalMs?: number | undefined;
  /** The number of milliseconds that the member may take to respond. Default: one minute. */
  readonly timeoutMs?: number | undefined;
  /** How many files are merged into one. Default: 60. */
  readonly mergedFiles?: number | undefined;
  /** The number of bytes of changes that wait in memory (8 MiB) and on disk (512 MiB) while the store is slow. */
  readonly buffer?: { readonly memoryBytes: number; readonly diskBytes: number } | undefined;
  readonly listener?: ContinuousListener | undefined;
}

export const defaults = { intervalMs: 1000, listIntervalMs: 60_000, timeoutMs: 60_000, mergedFiles: 60 } as const;
export const bufferDefault: NonNullable<ContinuousOptions["buffer"]> = { memoryBytes: 8 << 20, diskBytes: 512 << 20 };
