/**
 * Backups that the member takes by itself: one when it starts, so that a setting that is wrong shows, then one each
 * interval. One that fails is tried again sooner.
 */

import type { BackupReport } from "@etcd-ts/backup";
import type { Clock, Logger, Timer } from "../env.js";
import type { MemberMetrics } from "../observability/metrics/member-metrics.js";

export interface BackupPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Pick<MemberMetrics, "backup">;
  readonly intervalMs: number;
  /** Given up when the signal is aborted. */
  take(signal: AbortSignal): Promise<BackupReport>;
}

const retryMs = 60_000;

export class BackupSchedule {
  readonly #ports: BackupPorts;
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(ports: BackupPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#running = this.#take();
  }

  /** Resolves when no backup is under way. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.cancel();
    await this.#running;
  }

  async #take(): Promise<void> {
    const { clock, logger, metrics, intervalMs, take } = this.#ports;
    let waitMs = intervalMs;
    const startedAt = clock.now();
    try {
      const { file, reason, revision, totalBytes } = await take(this.#stopping.signal);
      metrics.backup.lastSuccessSeconds = Math.floor(clock.wallTime() / 1000);
      metrics.backup.revision = revision;
      metrics.backup.bytes = totalBytes;
      if (file !== undefined) {
        const took = `${((clock.now() - startedAt) / 1000).toFixed(3)}s`;
        const why = reason === undefined ? {} : { "full-backup-reason": reason };
        logger.log("info", "took a backup", { path: file.path, revision, size: file.sizeBytes, took, ...why });
      }
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      metrics.backup.failures++;
      waitMs = Math.min(intervalMs, retryMs);
      logger.log("error", "failed to take a backup", { error: error instanceof Error ? error.message : String(error) });
    }
    if (this.#stopping.signal.aborted) return;
    this.#timer = clock.setTimer(waitMs, () => this.start());
  }
}
