/** A history whose newest files were deleted is a whole chain, and only its sign of life shows that there were more. */

import type { History } from "../catalogue.js";
import type { Signal } from "../object-store.js";
import type { Repository } from "../repository.js";
import { readSignOfLife } from "./objects.js";
import { copyLagMsMax } from "./restore-settings.js";

export interface MissingEnd {
  /** A sentence that names the missing revisions. */
  readonly text: string;
  /** A copy of a store that is being written may have a later sign than its files, and so may a cached listing. */
  readonly mayBeLag: boolean;
}

export async function missingEndOf(
  repository: Repository,
  { id, newest }: History,
  signal: Signal,
): Promise<MissingEnd | undefined> {
  const { storedRevision = 0, isRepeated, timeMs = 0 } = (await readSignOfLife(repository.store, id, signal)) ?? {};
  if (storedRevision <= newest.last) return undefined;
  // The files may have been stored since `newest` was listed.
  const { last } = (await repository.histories(signal)).find((each) => each.id === id)?.newest ?? newest;
  if (storedRevision <= last) return undefined;
  return {
    text: `the newest files are missing: the backups end at revision ${last}, but had reached revision ${storedRevision}`,
    mayBeLag: isRepeated === true && timeMs - +newest.takenAt <= copyLagMsMax,
  };
}
