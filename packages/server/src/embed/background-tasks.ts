/** What a member does by itself while it serves clients. */

import type { BackupReport } from "@etcd-ts/backup";
import { readRestoredHistory } from "../bootstrap/restored-history.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { BackupSchedule } from "../maintenance/backup-schedule.js";
import { DatabaseKeeper } from "../maintenance/database-keeper.js";
import { Scrubber } from "../maintenance/scrubber.js";
import { SpaceSurvey } from "../maintenance/space-survey.js";
import type { Member } from "../member/member.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";
import { autoMaintenance } from "./auto-maintenance.js";
import { isolatedBackups } from "./isolated-backups.js";

/** Time after which a full backup is followed by another. */
export const fullIntervalMs: number = 24 * 3_600_000;

export interface BackgroundTasks {
  start(): void;
  stop(): Promise<void>;
}

export function backgroundTasks(env: Env, config: MemberConfig, member: Member): BackgroundTasks {
  const backups = isolatedBackups(member, config.backupDir, scheduledBackups(env, member, config));
  const survey = new SpaceSurvey(member, config.metricsLargestPrefixes);
  const scrubber = scrubberOf(member, config);
  const keeper = new DatabaseKeeper(member);
  const maintenance = autoMaintenance(env, config, member);
  return {
    start: () => {
      maintenance?.start();
      backups?.start();
      if (!config.memory) scrubber.start();
      if (!config.memory) keeper.start();
      if (config.metricsLargestPrefixes > 0) survey.start();
    },
    stop: async () => {
      maintenance?.stop();
      survey.stop();
      scrubber.stop();
      keeper.stop();
      await backups?.stop();
    },
  };
}

function scrubberOf(member: Member, config: MemberConfig): Scrubber {
  return new Scrubber({
    clock: member.clock,
    counts: member.metrics.scrub,
    intervalMs: config.scrubIntervalMs ?? 0,
    database: () => member.database,
  });
}

/** Undefined when the member takes none. */
function scheduledBackups({ disk }: Env, member: Member, config: MemberConfig): BackupSchedule | undefined {
  const { backupDir, backupIntervalMs: intervalMs, backupRetentionMs: keptMs, backupCopyCommand: copyCommand } = config;
  if (backupDir === "") return undefined;
  const { clock, logger, metrics } = member;
  const client = trustedOwnClient(member, config);
  // A member in memory is another cluster at each start.
  const newHistory = config.memory ? "allow" : "same-cluster";
  const copyTimeoutMs = config.backupCopyTimeoutMs || undefined;
  const options = { fullIntervalMs, keptMs, copyCommand, copyTimeoutMs, newHistory } as const;
  const take = async (signal: AbortSignal): Promise<BackupReport> => {
    const { takeBackup } = await import("@etcd-ts/backup");
    const restored = await readRestoredHistory(disk, `${config.dataDir}/member`);
    const origin = { predecessor: restored?.history, predecessorRevision: restored?.revision };
    return takeBackup(client, backupDir, { ...options, ...origin, signal });
  };
  return new BackupSchedule({ clock, logger, metrics, intervalMs, take });
}
