/** What the writer of a backup knows without the store. A writer is a member or a client such as `etcdctl backup`. */

import type { Mark } from "./current/objects.js";

/** What a member that backs itself up knows of its cluster's past. */
export interface Provenance {
  /** The member's name and address, which `listBackups` reports as the writer. */
  readonly member?: string | undefined;
  /** The history that the cluster was founded from. The store may then have backups of that other cluster. */
  readonly predecessor?: string | undefined;
  /** The revision of `predecessor` that was restored. */
  readonly predecessorRevision?: number | undefined;
  /** How far `predecessor` had come at the time of the restore. */
  readonly predecessorMark?: Mark | undefined;
  /** When the cluster began with a restore, as a Unix time. A snapshot file names no `predecessor`. */
  readonly restoredAtMs?: number | undefined;
  /** The members in the snapshot file that this member was restored from, if its cluster has taken their place. */
  readonly restoredMemberIds?: readonly bigint[] | undefined;
  /** The history that the member has last backed this data directory up into. */
  readonly lastHistory?: string | undefined;
  /** The histories that the operator has given up for this cluster, with `--abandon-history`. */
  readonly replaces?: readonly string[] | undefined;
  /** The cluster was started with `--force-new-cluster`, and has not been backed up since. */
  readonly isForced?: boolean | undefined;
}

/**
 * Whether a member that continues none of the store's histories may begin a new one.
 * - `same-cluster`: it may if the store is empty or has backups of its cluster id.
 * - `refuse`: the same, except that it may not if its data contradicts those backups.
 * - `allow`: it always may.
 * - `unless-proven`: it always may. It may also have been restored, so keys from before a compaction prove no history.
 */
export type NewHistoryPolicy = "refuse" | "same-cluster" | "allow" | "unless-proven";

export interface Writer extends Provenance {
  readonly newHistory?: NewHistoryPolicy | undefined;
  /** The writer goes on backing up, as a member or `--follow` does. It is false for a single backup. */
  readonly isRepeated: boolean;
  /** The writer has left its history, because another cluster has written to it. */
  readonly hasForked?: boolean | undefined;
  /** The ids of all histories that it has left for that reason, each with the finding. */
  readonly abandoned?: ReadonlyMap<string, string> | undefined;
}
