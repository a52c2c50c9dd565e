/**
 * Backups that the member takes by itself: one when it starts, so that a setting that is wrong shows, then one each
 * interval. One that fails, or that no quorum has confirmed, is tried again sooner and is not recorded as a success.
 */

import type { BackupView } from "@etcd-ts/api";
import type { BackupReport, TakenBackup } from "@etcd-ts/backup";
import type { Clock, Logger, Timer } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { backupErrorCode } from "./backup-error-code.js";

type ScheduledReport = BackupReport & Partial<TakenBackup>;

export interface BackupPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Pick<MemberMetrics, "backup" | "backupState">;
  readonly intervalMs: number;
  /** Given up when the signal is aborted. */
  take(signal: AbortSignal): Promise<ScheduledReport>;
}

const retryMs = 60_000;
const overdueMs = 3_600_000;

export class BackupSchedule {
  readonly #ports: BackupPorts;
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;
  #hasFailed = false;
  #errorCode: string | undefined;
  #doubt: { readonly obstacle: BackupView["obstacle"] } | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(ports: BackupPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#report(this.#hasFailed);
    this.#running = this.#take();
  }

  /** Resolves when no backup is under way. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.cancel();
    await this.#running;
  }

  /** Says why a restore may not take the member's backups, or with undefined that it would. */
  noteDoubt(reason: string | undefined, obstacle: BackupView["obstacle"]): void {
    if (this.#stopping.signal.aborted) return;
    if (reason !== undefined && (this.#doubt === undefined || this.#doubt.obstacle?.kind !== obstacle?.kind)) {
      this.#ports.logger.log("error", "the latest state may not be restorable from the backup", { reason });
    }
    this.#doubt = reason === undefined ? undefined : { obstacle };
    this.#report(this.#hasFailed);
  }

  #report(hasFailed: boolean): void {
    this.#hasFailed = hasFailed;
    this.#ports.metrics.backupState = {
      kind: "scheduled",
      isFailing: hasFailed || this.#doubt !== undefined,
      errorCode: hasFailed ? this.#errorCode : undefined,
      ...this.#doubt,
    };
  }

  async #take(): Promise<void> {
    const { clock, intervalMs, take } = this.#ports;
    const startedAt = clock.now();
    let isComplete = false;
    this.#watchForOverdue();
    try {
      isComplete = this.#record(await take(this.#stopping.signal), startedAt);
      if (isComplete && this.#doubt === undefined)
        this.#ports.metrics.backup.lastSuccessSeconds = Math.floor(clock.wallTime() / 1000);
      this.#report(false);
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      // A `CopyError`: the backup is in the directory, but not yet everywhere that it should be.
      const { backup } = error as { readonly backup?: ScheduledReport };
      if (backup !== undefined) this.#record(backup, startedAt);
      this.#fail(error);
    } finally {
      this.#timer?.cancel();
    }
    if (this.#stopping.signal.aborted) return;
    this.#timer = clock.setTimer(isComplete ? intervalMs : Math.min(intervalMs, retryMs), () => this.start());
  }

  /** Returns false when the backup may lack acknowledged writes, although it should have them all. */
  #record(report: ScheduledReport, startedAt: number): boolean {
    const { clock, logger, metrics } = this.#ports;
    const { file, reason, revision, totalBytes, history, isNewHistory, source } = report;
    metrics.backup.revision = revision;
    metrics.backup.bytes = totalBytes;
    if (isNewHistory === true) {
      const choice = report.isDefaultHistory === true ? "" : ", and a restore needs --history";
      logger.log("warn", `the backup begins a new history; earlier ones are kept${choice}`, { history, reason });
    }
    if (file !== undefined) {
      const took = `${((clock.now() - startedAt) / 1000).toFixed(3)}s`;
      const why = reason === undefined ? {} : { "full-backup-reason": reason };
      logger.log("info", "took a backup", { path: file.path, revision, size: file.sizeBytes, took, ...why });
    }
    if (source === undefined || source.isCurrent || source.isLearner) return true;
    logger.log("warn", "backed up without a quorum; the cluster may have later revisions", { revision });
    return false;
  }

  /** Every step has a time limit but for those of the file system, which cannot be cancelled. They count as failures. */
  #watchForOverdue(): void {
    this.#timer = this.#ports.clock.setTimer(overdueMs, () => {
      this.#fail("the backup has been running for another hour");
      this.#watchForOverdue();
    });
  }

  #fail(cause: unknown): void {
    const error = cause instanceof Error ? cause.message : String(cause);
    this.#errorCode = backupErrorCode(cause);
    this.#ports.metrics.backup.failures++;
    this.#report(true);
    this.#ports.logger.log("error", "failed to take a backup", { error });
  }
}
