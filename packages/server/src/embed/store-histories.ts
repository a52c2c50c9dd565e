/** Lists the histories in a member's backup store before the member is opened. */

import type { MemberConfig } from "../config/member-config.js";

/** Writes nothing. A directory or a prefix that does not exist has no history. */
export async function listHistories(
  { backupUrl, backupDir }: MemberConfig,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { directoryAt, isolateDirectory, Repository } = await import("@etcd-ts/backup");
  const location = backupUrl || backupDir;
  const directory = directoryAt(location);
  const release = directory === undefined ? undefined : isolateDirectory(directory);
  const histories = await Repository.use(location, {}, (backups) => backups.histories(signal)).finally(release);
  return histories.map(({ id }) => id);
}
