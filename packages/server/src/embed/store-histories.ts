/** Lists the histories in a member's backup store before the member is opened. */

import type { History } from "@etcd-ts/backup";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";

/** A member with data must start whether or not its store responds. */
const revisionWaitMsMax = 2000;

export async function listHistories(config: MemberConfig, signal: AbortSignal): Promise<readonly string[]> {
  return (await historiesOf(config, signal)).map(({ id }) => id);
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
    void historiesOf(config, limit.signal)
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

/** Writes nothing. A directory or a prefix that does not exist has no history. */
async function historiesOf({ backupUrl, backupDir }: MemberConfig, signal: AbortSignal): Promise<readonly History[]> {
  const { directoryAt, isolateDirectory, Repository } = await import("@etcd-ts/backup");
  const location = backupUrl || backupDir;
  const directory = directoryAt(location);
  const release = directory === undefined ? undefined : isolateDirectory(directory);
  return Repository.use(location, {}, (backups) => backups.histories(signal)).finally(release);
}
