/** What polled changes, which come from a member without a journal, leave unknown in a chain. Everything here is pure. */

import type { FileHeader } from "@etcd-ts/api/backuppb";
import type { StatePart } from "@etcd-ts/store";
import { type BackupFile, comparePlaces, endOf, isLater, type NamedFile, startOf } from "./backup-file.js";
import type { Chain } from "./catalogue.js";
import { notHashed } from "./changes-file.js";

/** Polling does not see these parts change. */
export const unpolledParts: readonly StatePart[] = ["leases", "alarms", "compaction"];

export function isPolled({ journalId, hashCompactRevision }: FileHeader): boolean {
  return journalId === 0n && hashCompactRevision === notHashed;
}

/**
 * Returns the file from which `unpolledParts` stay approximate to the end of the chain. Without a journal, an incremental
 * backup has the differences from the chain that its writer read. Where files overlap, that may have been another chain,
 * with another approximation. `files` are those of the history, and files without a header are passed over.
 */
export function firstWithUnknownBase(
  { full, changes }: Chain,
  files: readonly NamedFile[],
  headers: ReadonlyMap<BackupFile, FileHeader | undefined>,
): BackupFile | undefined {
  const chained = new Set(changes);
  const [branch] = files
    .filter((file) => file.kind === "changes" && !chained.has(file) && isLater(file, full))
    .map(startOf)
    .sort(comparePlaces);
  let followsPolled = false;
  for (const [i, file] of changes.entries()) {
    const header = headers.get(file);
    if (header === undefined) continue;
    const overlaps = comparePlaces(startOf(file), endOf(changes[i - 1] ?? full)) < 0;
    if (overlaps && (followsPolled || header.journalId === 0n)) return file;
    if (followsPolled && branch !== undefined && comparePlaces(branch, startOf(file)) < 0) return file;
    followsPolled ||= isPolled(header);
  }
  return undefined;
}
