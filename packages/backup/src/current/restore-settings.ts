/** Whether the `--restore-*` flags of a member would bring back the history that it writes. */

import type { CancelSignal } from "@etcd-ts/client";
import { Repository } from "../repository.js";
import { defaultHistory, readStanding } from "./standing.js";

export interface RestoreSettings {
  /** The value of `--restore-from`, if it is not the location of the backups. It may be a replica or another path to them. */
  readonly otherLocation: string | undefined;
  readonly history: string | undefined;
  /** Whether a revision or a time is set. */
  readonly isEarlierState: boolean;
  readonly identityFile: string | undefined;
}

export type SettingsFault = "restore-choice" | "restore-store" | "restore-identity";

/** `history` is the current one of the repository. Undefined when nothing is wrong. */
export async function settingsFault(
  repository: Repository,
  history: string,
  settings: RestoreSettings,
  signal: CancelSignal,
): Promise<SettingsFault | undefined> {
  const { otherLocation, identityFile } = settings;
  if (settings.isEarlierState || (settings.history ?? history) !== history) return "restore-choice";
  // Without the flag, the operator keeps the private key away from the members until it is needed.
  if (identityFile !== undefined && !(await repository.isReadableWith(identityFile))) return "restore-identity";
  if (otherLocation === undefined) return undefined;
  const [other] = await Promise.allSettled([Repository.use(otherLocation, {}, (from) => readStanding(from, signal))]);
  return other.status === "fulfilled" && defaultHistory(other.value)?.id === history ? undefined : "restore-store";
}
