/**
 * The replicated state that has no revisions and that a restore keeps: which rows of the database belong to which part
 * of it. Members and the cluster version are not among them, because a restored cluster has its own.
 */

import { equalBytes } from "@etcd-ts/api";
import { scheduledCompactKey } from "./mvcc/compactor.js";

export type StatePart = "auth" | "leases" | "alarms" | "compaction";

const partsByBucket: ReadonlyMap<string, StatePart> = new Map([
  ["alarm", "alarms"],
  ["auth", "auth"],
  ["authRoles", "auth"],
  ["authUsers", "auth"],
  ["lease", "leases"],
]);

/** Undefined for a row that is not part of that state. */
export function statePartOf(bucket: string, key: Uint8Array): StatePart | undefined {
  if (bucket === "meta") return equalBytes(key, scheduledCompactKey) ? "compaction" : undefined;
  return partsByBucket.get(bucket);
}
