/** The file `member/restored-from` names the backup history and the revision that the member's cluster was founded from. */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Disk } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";

const name = "restored-from";

export interface RestoredHistory {
  readonly history: string;
  /** Earlier releases did not record it. */
  readonly revision: number | undefined;
}

export function writeRestoredHistory(
  disk: Disk,
  memberDirectory: string,
  { history, revision }: RestoredHistory,
): Promise<void> {
  return replaceFile(disk, memberDirectory, name, `${history}\nrevision ${revision}\n`);
}

/** Undefined when the cluster was not founded from a backup, or this member joined it later. */
export async function readRestoredHistory(disk: Disk, memberDirectory: string): Promise<RestoredHistory | undefined> {
  const bytes = await readOptionalFile(disk, `${memberDirectory}/${name}`);
  const [, history, revision] = (bytes && /^([0-9a-f]{8})$(?:\nrevision (\d+)$)?/m.exec(latin1FromBytes(bytes))) ?? [];
  return history === undefined
    ? undefined
    : { history, revision: revision === undefined ? undefined : Number(revision) };
}
