/**
 * What a member's backups need to know of its cluster's past. The file `member/restored-from` names the backup that the cluster
 * was founded from, or the members in its snapshot. The file `member/forced-start` exists from `--force-new-cluster` until the first backup after it.
 * The file `member/backup-history` names the history that the member has last written.
 */

import { emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import type { Provenance } from "@etcd-ts/backup";
import type { Disk } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";

const name = "restored-from";
const lastName = "backup-history";
const forcedName = "forced-start";

export interface RestoredHistory {
  readonly history: string;
  readonly revision: number;
  readonly mark?: Provenance["predecessorMark"];
}

/** The ids are hexadecimal, as the keys of the bucket `members` are. */
interface RestoredFile {
  readonly memberIds: readonly string[];
}

export function writeRestoredHistory(
  disk: Disk,
  memberDirectory: string,
  source: RestoredHistory | RestoredFile,
): Promise<void> {
  if ("memberIds" in source) return replaceFile(disk, memberDirectory, name, `members ${source.memberIds.join(" ")}\n`);
  const { history, revision, mark } = source;
  const markLine = mark === undefined ? "" : `mark ${mark.index} ${mark.revision} ${mark.token}\n`;
  return replaceFile(disk, memberDirectory, name, `${history}\nrevision ${revision}\n${markLine}`);
}

export function noteForcedStart(disk: Disk, memberDirectory: string): Promise<void> {
  return replaceFile(disk, memberDirectory, forcedName, "");
}

export async function forgetForcedStart(disk: Disk, memberDirectory: string): Promise<void> {
  await disk.remove(`${memberDirectory}/${forcedName}`);
  await disk.syncDirectory(memberDirectory);
}

/** Call this when the store has a backup of the member. */
export async function noteBackup(disk: Disk, memberDirectory: string, history: string): Promise<void> {
  const { isForced, lastHistory } = await readProvenance(disk, memberDirectory);
  if (isForced === true) await forgetForcedStart(disk, memberDirectory);
  if (lastHistory !== history) await replaceFile(disk, memberDirectory, lastName, `${history}\n`);
}

/** A member that has joined its cluster later knows nothing of a restore or a forced start. */
export async function readProvenance(disk: Disk, memberDirectory: string): Promise<Provenance> {
  const text = latin1FromBytes((await readOptionalFile(disk, `${memberDirectory}/${name}`)) ?? emptyBytes);
  const [, predecessor, restored] = /^([0-9a-f]{8})$(?:\nrevision (\d+)$)?/m.exec(text) ?? [];
  const [, index, revision, token] = /^mark (\d+) (\d+) ([0-9a-f]*)$/m.exec(text) ?? [];
  const memberIds = /^members ([0-9a-f ]+)$/m.exec(text)?.[1]?.match(/\w+/g);
  const last = await readOptionalFile(disk, `${memberDirectory}/${lastName}`);
  return {
    predecessor,
    restoredMemberIds: memberIds?.map((id) => BigInt(`0x${id}`)),
    lastHistory: last && latin1FromBytes(last).trim(),
    predecessorRevision: restored === undefined ? undefined : Number(restored),
    predecessorMark: token === undefined ? undefined : { index: Number(index), revision: Number(revision), token },
    isForced: await disk.exists(`${memberDirectory}/${forcedName}`),
  };
}
