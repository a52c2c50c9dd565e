/** Connects `--backup-dir` to a member. The backup package is loaded only when the flag is set. */

import type { BackupReport, Presence, TakenBackup } from "@etcd-ts/backup";
import { noteBackup, readProvenance } from "../bootstrap/restored-history.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { BackupSchedule } from "../maintenance/backup-schedule.js";
import type { Member } from "../member/member.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";
import { warnOfNote, writerName } from "./continuous-backup.js";

/** Returns undefined when the member takes none. */
export function scheduledBackups(
  { disk }: Env,
  member: Member,
  config: MemberConfig,
  fullIntervalMs: number,
): Pick<BackupSchedule, "start" | "stop"> | undefined {
  const { backupDir, backupIntervalMs: intervalMs, backupRetentionMs: keptMs, backupCopyCommand: copyCommand } = config;
  if (backupDir === "") return undefined;
  const { clock, logger, metrics } = member;
  const client = trustedOwnClient(member, config);
  const directory = `${config.dataDir}/member`;
  // A member in memory is another cluster at each start.
  const newHistory = config.memory ? "allow" : "same-cluster";
  const copyTimeoutMs = config.backupCopyTimeoutMs || undefined;
  const options = {
    fullIntervalMs,
    keptMs,
    copyCommand,
    copyTimeoutMs,
    newHistory,
    replaces: config.backupAbandonedHistories,
    member: writerName(config),
  } as const;
  let presence: Presence | undefined;
  let isTaking = false;
  const keepAlive = async (backup: TakenBackup, signal: AbortSignal): Promise<void> => {
    isTaking = false;
    if (presence !== undefined) return presence.noteStored(backup.revision);
    const { presenceAfter } = await import("@etcd-ts/backup");
    const changed = (): void => schedule.noteDoubt(presence?.doubt, presence?.obstacle);
    presence = await presenceAfter(client, backupDir, backup, {
      member: options.member,
      signal,
      changed,
      isBusy: () => isTaking,
    });
    presence.noteStored(backup.revision);
    await presence.step();
    if (!signal.aborted) presence.start();
  };
  const take = async (signal: AbortSignal): Promise<BackupReport> => {
    const { CopyError, takeBackup } = await import("@etcd-ts/backup");
    const restoredAtMs = member.membership.lastRestore?.timeMs;
    const provenance = { ...(await readProvenance(disk, directory)), restoredAtMs };
    const onStored = async (history: string): Promise<void> => {
      if (presence?.history !== history) {
        // A new history takes over only when the one that the member has left shows no more life.
        await presence?.stop();
        presence = undefined;
      }
      await noteBackup(disk, directory, history).catch((error: unknown) => warnOfNote(member, error));
    };
    isTaking = true;
    try {
      const backup = await takeBackup(client, backupDir, { ...options, ...provenance, onStored, signal });
      await keepAlive(backup, signal);
      return backup;
    } catch (error) {
      if (error instanceof CopyError) await keepAlive(error.backup, signal);
      throw error;
    } finally {
      isTaking = false;
    }
  };
  const schedule = new BackupSchedule({ clock, logger, metrics, intervalMs, take });
  return {
    start: () => schedule.start(),
    stop: async () => void (await Promise.all([schedule.stop(), presence?.stop()])),
  };
}
