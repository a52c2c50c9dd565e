/**
 * Compacts ahead of the retention when history would otherwise exhaust a quota, and disarms this member's NOSPACE alarm
 * once there is free space again. It is part of `--auto-maintenance`.
 *  From 60% of a quota on, the leader keeps no more history than there is free space: when more than that was written
 *  since the last compaction, it compacts all but the latest writes, which add up to half of the free space. So the
 *  history shrinks gradually as live data grows, and watchers keep as much of it as the quota allows.
 */

import type { Clock, Logger, Timer } from "../env.js";

/** The use of one quota, in bytes. */
export interface QuotaReading {
  readonly used: number;
  /** Infinity without a quota. */
  readonly limit: number;
  /** What all writes since the member's start have added. It never falls. */
  readonly written: number;
}

export interface HistoryLimiterPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Always the same quotas, by name. */
  quotas(): Readonly<Record<string, QuotaReading>>;
  revisions(): { readonly current: number; readonly compacted: number };
  /** This member leads, has old revisions, and is not removing any. */
  mayCompact(): boolean;
  /** Says which members have a NOSPACE alarm: this one, only others, or none. */
  alarm(): "own" | "other" | "none";
  compact(revision: number): Promise<void>;
  disarm(): Promise<void>;
}

interface Sample {
  readonly revision: number;
  readonly written: number;
}

const intervalMs = 100;
const retryMs = 5000;
const compactionShare = 0.6;
const disarmShare = 0.9;
/** Samples are 1/256 of the quota apart, and reach back twice the quota. */
const samplesPerQuota = 256;

export class HistoryLimiter {
  readonly #ports: HistoryLimiterPorts;
  /** Holds the samples of each quota, oldest first. */
  readonly #samples = new Map<string, Sample[]>();
  #timer: Timer | undefined;
  #isBusy = false;
  #retryAt = 0;
  /** An alarm whose cause is not measured here comes back with the next write. */
  #disarmAt = 0;

  constructor(ports: HistoryLimiterPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#timer = this.#ports.clock.setTimer(intervalMs, () => this.start());
    this.#check();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #check(): void {
    const { clock, logger, quotas, revisions, mayCompact, alarm, compact, disarm } = this.#ports;
    const readings = Object.entries(quotas());
    const { current, compacted } = revisions();
    for (const [name, reading] of readings) this.#sample(name, reading, current);
    if (this.#isBusy || clock.now() < this.#retryAt) return;
    const hasRoom = readings.every(([, { used, limit }]) => used < limit * disarmShare);
    if (alarm() === "own" && hasRoom && clock.now() >= this.#disarmAt) {
      this.#disarmAt = clock.now() + retryMs;
      logger.log("warn", "disarming the NOSPACE alarm, because there is room again");
      return this.#run("disarm the NOSPACE alarm", disarm());
    }
    for (const [name, reading] of readings) {
      if (reading.used < reading.limit * compactionShare || !mayCompact()) continue;
      // Under the alarm only deletions are accepted, and only a compaction frees what they delete.
      const revision = alarm() === "none" ? this.#target(name, reading, compacted, current) : current;
      if (revision <= compacted) continue;
      const fields = { revision, quota: name, "used-bytes": reading.used, "quota-bytes": reading.limit };
      logger.log("warn", "compacting ahead of the retention to stay below the quota", fields);
      return this.#run("compact ahead of the retention", compact(revision));
    }
  }

  #sample(name: string, { written, limit }: QuotaReading, revision: number): void {
    const samples = this.#samples.get(name) ?? [];
    this.#samples.set(name, samples);
    const last = samples.at(-1);
    if (last !== undefined && written - last.written < limit / samplesPerQuota) return;
    samples.push({ revision, written });
    if (samples.length > 2 * samplesPerQuota) samples.shift();
  }

  /** The revision to compact at; `compacted` if the history fits. */
  #target(name: string, { used, limit, written }: QuotaReading, compacted: number, current: number): number {
    const samples = this.#samples.get(name) ?? [];
    const room = limit - used;
    // History from before the first sample may have any size.
    const oldest = samples.findLast(({ revision }) => revision <= compacted);
    if (oldest !== undefined && written - oldest.written <= Math.max(room, limit / samplesPerQuota)) return compacted;
    return samples.find((sample) => written - sample.written <= room / 2)?.revision ?? current;
  }

  #run(what: string, action: Promise<void>): void {
    const { clock, logger } = this.#ports;
    this.#isBusy = true;
    void action
      .catch((error: unknown) => {
        this.#retryAt = clock.now() + retryMs;
        logger.log("warn", `failed to ${what}`, { error: String(error) });
      })
      .finally(() => {
        this.#isBusy = false;
      });
  }
}
