/** Files that are encrypted to another key than the reader has, as after a manual backup to a retired key. */

import type { CancelSignal } from "@etcd-ts/client";
import { type BackupFile, isLater } from "./backup-file.js";
import { type History, historiesOf, lastRevision } from "./catalogue.js";
import { peekHeader } from "./changes-file.js";
import { readSignOfLife } from "./current/objects.js";
import { isEncrypted } from "./encoding.js";
import { EncryptedFileError, isUnreadable } from "./error.js";
import { eachConcurrently, type Repository } from "./repository.js";

export interface ReadableHistory {
  readonly history: History;
  /** One sentence for each backup that was left out. */
  readonly skipped: readonly string[];
}

/**
 * Leaves out each full backup that the identity cannot decrypt, if the chain before it can be decrypted and goes on to all its
 * revisions. So no revision is lost, and a wrong key never leads to older keys.
 */
export async function withoutOtherKeys(whole: History, signal?: CancelSignal): Promise<ReadableHistory> {
  let history = whole;
  const skipped: string[] = [];
  for (const chain of whole.chains) {
    const { full, state } = chain;
    const before = history.chains[history.chains.findIndex((each) => each.full === full) - 1];
    if (before === undefined || lastRevision(before) < full.last) continue;
    const error = await keyErrorOf(state ?? full, signal);
    if (error === undefined || !isEncrypted(before.full)) continue;
    if ((await keyErrorOf(before.state ?? before.full, signal)) !== undefined) continue;
    const foreign = new Set([full, state]);
    await eachConcurrently(chain.changes, async (file) => {
      if ((await keyErrorOf(file, signal)) !== undefined) foreign.add(file);
    });
    const rest = historiesOf(history.files.filter((file) => !foreign.has(file))).find(({ id }) => id === whole.id);
    const joined = rest?.chains.findLast((each) => !isLater(each.full, full));
    if (joined === undefined || lastRevision(joined) < lastRevision(chain)) continue;
    history = { ...history, ...rest };
    skipped.push(error.message);
  }
  return { history, skipped };
}

/**
 * Whether a continuous backup, which may have other recipients, has shown life since the last single backup. A single backup then
 * leaves the retention to it, so as not to remove the only full backup that the cluster's key decrypts.
 */
export async function mayHaveWriterWithOtherKey(
  repository: Repository,
  { id, chains }: History,
  signal: CancelSignal | undefined,
): Promise<boolean> {
  const { store, proofKeys, isEncrypting } = repository;
  if (!isEncrypting || (await readSignOfLife(store, id, signal))?.isRepeated !== true) return false;
  for (const { state } of chains) {
    const header = state && (await repository.headerOf({ ...state, kind: "state" }, signal));
    if (header?.proof === undefined || !proofKeys.canExtend(header.proof)) return true;
  }
  return false;
}

async function keyErrorOf(file: BackupFile, signal: CancelSignal | undefined): Promise<EncryptedFileError | undefined> {
  try {
    if (isEncrypted(file)) await peekHeader(file, signal);
    return undefined;
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return error instanceof EncryptedFileError && error.hasIdentity ? error : undefined;
  }
}
