/** What a member does by itself while it serves clients. */

import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { DatabaseKeeper, type KeptDirectory } from "../maintenance/database-keeper.js";
import { Scrubber } from "../maintenance/scrubber.js";
import { SpaceSurvey } from "../maintenance/space-survey.js";
import type { Member } from "../member/member.js";
import { autoMaintenance } from "./auto-maintenance.js";
import { isolatedBackups } from "./isolated-backups.js";
import { RootReserveMonitor } from "./root-reserve.js";
import { scheduledBackups } from "./scheduled-backup.js";

/** Time after which a full backup is followed by another. */
export const fullIntervalMs: number = 24 * 3_600_000;

export interface BackgroundTasks {
  start(): void;
  stop(): Promise<void>;
}

export function backgroundTasks(
  env: Env,
  config: MemberConfig,
  member: Member,
  directory: KeptDirectory,
): BackgroundTasks {
  const backups = isolatedBackups(member, config.backupDir, scheduledBackups(env, member, config, fullIntervalMs));
  const survey = new SpaceSurvey(member, config.metricsLargestPrefixes);
  const scrubber = scrubberOf(member, config);
  const maintenance = autoMaintenance(env, config, member);
  const { dataDir, walDir } = config;
  const keeper = new DatabaseKeeper(member, directory);
  const reserve = new RootReserveMonitor(member, walDir === undefined ? [dataDir] : [dataDir, walDir]);
  return {
    start: () => {
      maintenance?.start();
      backups?.start();
      if (!config.memory) scrubber.start();
      if (!config.memory) keeper.start();
      if (!config.memory) reserve.start();
      if (config.metricsLargestPrefixes > 0) survey.start();
    },
    stop: async () => {
      maintenance?.stop();
      survey.stop();
      scrubber.stop();
      reserve.stop();
      await Promise.all([backups?.stop(), keeper.stop()]);
    },
  };
}

function scrubberOf(member: Member, config: MemberConfig): Scrubber {
  return new Scrubber({
    clock: member.clock,
    counts: member.metrics.scrub,
    intervalMs: config.scrubIntervalMs,
    database: () => member.database,
  });
}
