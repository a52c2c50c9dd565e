/** How far a restored cluster's revision jumps ahead, so that no client sees a revision twice or sees it go back. */

import type { History } from "./catalogue.js";
import { peekHeader } from "./changes-file.js";
import { BackupError, isUnreadable } from "./error.js";
import type { Repository } from "./repository.js";
import type { FoundRestorePoint } from "./restoring.js";

/** More than twice the revisions that a cluster can have made since its last backup. */
export const bumpStep = 1_000_000_000;

/**
 * Whole steps that lead at least half a step above every revision in the store. Members that list the store at different moments
 * get the same amount, unless it has grown just past half a step.
 */
export function bumpAbove(revision: number, histories: readonly Pick<History, "files">[]): number {
  const highest = histories.flatMap(({ files }) => files).reduce((most, { last }) => Math.max(most, last), revision);
  return Math.ceil((highest - revision) / bumpStep + 0.5) * bumpStep;
}

/**
 * For a member that is restored offline. If it is one of several, a history that began with this very restore leaves two
 * readings: the other members are running already, or the restore is being repeated. It rejects then.
 */
export async function bumpForRestore(
  repository: Repository,
  { revision, history }: FoundRestorePoint,
  cluster: { readonly clusterId: bigint; readonly memberCount: number },
): Promise<number> {
  const histories = await repository.histories();
  const bump = bumpAbove(revision, [history, ...histories]);
  for (const { id, clusterId, chains } of cluster.memberCount > 1 ? histories.toReversed() : []) {
    const state = chains[0]?.state;
    if (id === history.id || clusterId !== cluster.clusterId || state === undefined) continue;
    const header = await peekHeader(state).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
    });
    const used = (header?.hashCompactRevision ?? 0) - revision;
    if (used <= 0 || used % bumpStep !== 0) continue;
    throw new BackupError(
      `history ${id} began with a restore of revision ${revision}, and all members must start at the same revision: ` +
        `add --mark-compacted, and --bump-revision=${used} to join its members or --bump-revision=${bump} to restore all members again`,
    );
  }
  return bump;
}
