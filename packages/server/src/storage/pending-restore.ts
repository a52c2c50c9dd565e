/**
 * The file `member/pending-restore`. A restore writes it, and it exists until the restored members have agreed where their
 * cluster goes on (bootstrap/restore-agreement.ts). Ids are decimal digits.
 */

import type { RestoreRecord } from "@etcd-ts/store";
import type { Disk } from "../env.js";
import { type CheckedFile, readChecked, removeChecked, writeChecked } from "./checked-file.js";

const file: CheckedFile = {
  name: "pending-restore",
  title: "the record of the restore",
  format: 1,
  advice: "restore this member again",
};

export interface RestoredVoter {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface PendingRestore {
  readonly clusterId: string;
  readonly memberId: string;
  /** They are in the same order on all members, and include this one. */
  readonly voters: readonly RestoredVoter[];
  /** A digest of the restored data. */
  readonly state: string;
  /** The revision of the restored database. */
  readonly revision: number;
  /** The highest revision that the snapshot or the backups show. */
  readonly highestRevision: number;
  /** The operator has chosen the revision, so it stays. */
  readonly isExact: boolean;
  /** This member accepts no proposal with a lower ballot. */
  readonly promised: number;
  readonly accepted?: { readonly ballot: number; readonly record: RestoreRecord } | undefined;
}

export function writePendingRestore(disk: Disk, memberDirectory: string, pending: PendingRestore): Promise<void> {
  return writeChecked(disk, memberDirectory, file, pending);
}

/** Rejects with `BootstrapError` if the file is damaged or of a later release. */
export async function readPendingRestore(disk: Disk, memberDirectory: string): Promise<PendingRestore | undefined> {
  return (await readChecked(disk, memberDirectory, file)) as PendingRestore | undefined;
}

export function removePendingRestore(disk: Disk, memberDirectory: string): Promise<void> {
  return removeChecked(disk, memberDirectory, file);
}
