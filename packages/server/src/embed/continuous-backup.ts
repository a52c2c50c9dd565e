/** Connects `--backup-url` to a member. The backup package is loaded only when the flag is set. */

import { readRestoredHistory } from "../bootstrap/restored-history.js";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { BackupShipper } from "../maintenance/backup-shipper.js";
import type { Member } from "../member/member.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";

export interface MemberBackup {
  /** The member holds the lock of its data directory. */
  start(member: Member): Promise<void>;
  stop(): Promise<void>;
}

/** Checks the URL and the recipients, but does not contact the store: one that is absent must not prevent a start. */
export async function openContinuousBackup(
  { disk }: Pick<Env, "disk">,
  config: MemberConfig,
  fullIntervalMs: number,
): Promise<MemberBackup | undefined> {
  const { backupUrl = "", backupRecipients: recipients, backupRetentionMs: keptMs, dataDir, memory } = config;
  if (backupUrl === "") return undefined;
  const { ContinuousBackup, Repository } = await import("@etcd-ts/backup");
  // The directory for temporary files may be read-only, or in memory.
  const scratchParent = memory ? undefined : `${dataDir}/backup-scratch`;
  const repository = await Repository.open(backupUrl, { recipients, scratchParent }).catch((error: Error) => {
    throw new BootstrapError(`cannot use --backup-url: ${error.message}`);
  });
  const { isolateDirectory } = await import("@etcd-ts/backup/internal");
  let release: (() => void) | undefined;
  let shipper: BackupShipper | undefined;
  let isStopped = false;
  return {
    start: async (member) => {
      if (scratchParent !== undefined) {
        await disk.remove(scratchParent);
        await disk.makeDirectory(scratchParent);
      }
      const client = trustedOwnClient(member, config);
      const restored = await readRestoredHistory(disk, `${dataDir}/member`);
      // The member may have been removed and closed meanwhile.
      if (isStopped) return;
      const origin = { predecessor: restored?.history, predecessorRevision: restored?.revision };
      // A member in memory is another cluster at each start.
      const options = { fullIntervalMs, keptMs, ...origin, newHistory: memory ? "allow" : "same-cluster" } as const;
      shipper = new BackupShipper({
        member,
        create: (listener) => new ContinuousBackup(client, repository, { ...options, listener }),
        close: async () => {
          await repository.close();
          if (scratchParent !== undefined) await disk.remove(scratchParent);
        },
      });
      const { directory } = repository.store;
      if (directory !== undefined) release = isolateDirectory(directory);
      shipper.start();
    },
    stop: () => {
      isStopped = true;
      return shipper?.stop().finally(release) ?? repository.close();
    },
  };
}
