/** Lists the histories in a member's backup store before the member is opened. */

import type { History, Repository, Standing } from "@etcd-ts/backup";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";

/** A member with data must start whether or not its store responds. */
const revisionWaitMsMax = 2000;
const probeName = ".writable";

/** A directory that cannot take a backup may be a mount point without its mount, so it does not count as an empty store. */
export function listHistories(config: MemberConfig, signal: AbortSignal): Promise<readonly string[]> {
  return useOwnStore(config, async (backups) => {
    const histories = await backups.histories(signal);
    const { store } = backups;
    if (histories.length === 0 && store.directory !== undefined) {
      await store.put(probeName, [], signal);
      // Backups do not need the permission to delete.
      await Promise.allSettled([store.remove(probeName, signal)]);
    }
    return histories.map(({ id }) => id);
  });
}

/** What the member's own store holds, if that is not the one in `--restore-from`. It may have been lost with the cluster. */
export async function ownStanding({ logger }: Env, config: MemberConfig): Promise<Standing | undefined> {
  if (["", config.restoreFrom].includes(config.backupUrl || config.backupDir)) return undefined;
  const { readStanding } = await import("@etcd-ts/backup");
  return useOwnStore(config, readStanding).catch((error: unknown) => {
    const message = "the member's own backup store cannot be read, and may have later data than --restore-from";
    logger.log("warn", message, { error: String(error) });
    return undefined;
  });
}

/** The highest revision in the store, which a jump must pass. It is 0 without a store, and if that does not respond at once. */
export async function backedUpRevision({ clock, logger }: Env, config: MemberConfig): Promise<number> {
  if (!config.backupUrl && !config.backupDir) return 0;
  const { highestRevisionIn } = await import("@etcd-ts/backup");
  const limit = new AbortController();
  const listing = new Promise<readonly History[]>((resolve, reject) => {
    const timer = clock.setTimer(revisionWaitMsMax, () => {
      limit.abort();
      reject(new Error(`no response in ${revisionWaitMsMax} ms`));
    });
    void useOwnStore(config, (backups) => backups.histories(limit.signal))
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
  return listing.then(highestRevisionIn, (error: unknown) => {
    logger.log("warn", "the backup store cannot be read, so the revision jumps by the clock alone", {
      error: String(error),
    });
    return 0;
  });
}

/** A directory or a prefix that does not exist has no history. */
async function useOwnStore<Result>(
  { backupUrl, backupDir }: MemberConfig,
  use: (backups: Repository) => Promise<Result>,
): Promise<Result> {
  const { directoryAt, isolateDirectory, Repository } = await import("@etcd-ts/backup");
  const location = backupUrl || backupDir;
  const directory = directoryAt(location);
  const release = directory === undefined ? undefined : isolateDirectory(directory);
  return Repository.use(location, {}, use).finally(release);
}
