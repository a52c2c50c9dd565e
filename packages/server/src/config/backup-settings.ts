/** Decides which settings of backups go together. */

import { absoluteTime } from "@etcd-ts/cli";
import type { FlagValues } from "./flag-values.js";

/** Returns what is wrong with the settings, or undefined if they are valid. */
export function backupSettingsFault(values: FlagValues): string | undefined {
  const [hasDirectory, hasUrl] = [values.get("backup-dir") !== "", values.get("backup-url") !== ""];
  if (hasDirectory && values.get("backup-interval") <= 0) return "--backup-interval must be >0";
  // They share their metrics, so the success of one would hide the failure of the other.
  if (hasUrl && hasDirectory) return "--backup-url cannot be combined with --backup-dir";
  if (hasUrl && values.get("backup-copy-command") !== "")
    return "--backup-url cannot be combined with --backup-copy-command";
  if (!hasUrl && values.get("backup-recipient").length > 0) return "--backup-recipient needs --backup-url";
  const abandoned = values.get("abandon-history");
  if (abandoned.some((id) => !/^[0-9a-f]{8}$/.test(id)))
    return '--abandon-history takes ids of eight hexadecimal digits, as "etcdctl backup list" shows them';
  if (values.get("restore-from") === "") {
    const names = ["restore-history", "restore-identity-file", "restore-revision", "restore-time"] as const;
    const stray = names.find((name) => Boolean(values.get(name)));
    return stray && `--${stray} needs --restore-from`;
  }
  if (values.get("memory")) return "--restore-from cannot be combined with --memory";
  if (values.get("discovery-token") !== "") return "--restore-from cannot be combined with --discovery-token";
  const time = values.get("restore-time");
  if (time === "") return undefined;
  if (values.get("restore-revision") !== 0) return "--restore-time cannot be combined with --restore-revision";
  const isValid = !Number.isNaN(absoluteTime(time).getTime());
  // Founders start at different moments, so a duration would give them different states.
  return isValid ? undefined : "--restore-time must be a time with its zone, such as 2026-12-24T09:30:00Z";
}
