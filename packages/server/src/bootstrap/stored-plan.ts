/**
 * The file `member/recovery`. It exists from the moment at which a recovery, a forced start or the end of a restore is decided
 * until all its steps are durable. Ids are decimal digits.
 */

import type { RestoreRecord } from "@etcd-ts/store";
import type { Disk } from "../env.js";
import { type CheckedFile, readChecked, removeChecked, writeChecked } from "../storage/checked-file.js";

const file: CheckedFile = {
  name: "recovery",
  title: "the recovery plan",
  format: 2,
  advice: "see docs/incidents/quorum.md",
};

/** Format 1 has none of the optional fields. */
export interface StoredPlan {
  readonly clusterId: string;
  readonly source: string;
  /** The last entry of the source's log. The plan is void if the log has changed since. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The other members that stay. */
  readonly kept: readonly string[];
  /** Where the log and the store go on. A revision of 0 leaves the store's as it is. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** The last revision that is known to be committed. It is noted before the store's revision jumps. */
  readonly keptRevision?: number;
  /** It is set if `--force-new-cluster` has made the plan. */
  readonly isForced?: boolean;
  /** It is set if restored members have agreed on the plan. They all stay voters. */
  readonly restore?: RestoreRecord;
}

export function writePlan(disk: Disk, memberDirectory: string, plan: StoredPlan): Promise<void> {
  return writeChecked(disk, memberDirectory, file, plan);
}

/** Rejects with `BootstrapError` if the file is damaged or of a later release, since its steps may have begun. */
export async function readPlan(disk: Disk, memberDirectory: string): Promise<StoredPlan | undefined> {
  return (await readChecked(disk, memberDirectory, file)) as StoredPlan | undefined;
}

export function hasPlan(disk: Disk, memberDirectory: string): Promise<boolean> {
  return disk.exists(`${memberDirectory}/${file.name}`);
}

export function removePlan(disk: Disk, memberDirectory: string): Promise<void> {
  return removeChecked(disk, memberDirectory, file);
}
