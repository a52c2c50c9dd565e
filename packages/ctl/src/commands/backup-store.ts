/** What the backup commands share: opening a directory or a URL. */

import type { Repository } from "@etcd-ts/backup";
import { type FlagSpec, stringFlag } from "@etcd-ts/cli";
import { beforeFatalSignal } from "../fatal-signals.js";

export const identityFlag: FlagSpec = stringFlag("identity-file", "file with the private age key of encrypted backups");

export async function withRepository<Result>(
  location: string,
  keys: { readonly identityFile: string; readonly recipients?: readonly string[] },
  use: (repository: Repository) => Promise<Result>,
): Promise<Result> {
  const { Repository, removeAllScratch } = await import("@etcd-ts/backup");
  const release = beforeFatalSignal(removeAllScratch);
  return Repository.use(location, { ...keys, identityFile: keys.identityFile || undefined }, use).finally(release);
}
