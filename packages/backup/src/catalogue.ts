/**
 * What a directory holds, from the names of its files.
 *
 * A *history* is one line of states of one cluster. A cluster that starts again empty, or from an older snapshot, keeps
 * its id but begins another history. A *chain* is a full backup with the changes files that continue it.
 */

import { createHash } from "node:crypto";
import {
  type BackupFile,
  comparePlaces,
  covers,
  endOf,
  isLater,
  type NamedFile,
  nameOf,
  type Place,
  startOf,
} from "./backup-file.js";
import { filesIn } from "./directory.js";

export interface Chain {
  readonly full: BackupFile;
  /** How leases, users, alarms and the compaction revision came to be what they are in `full`. None in backup format 1. */
  readonly state?: BackupFile | undefined;
  /** Each goes on where the one before it ends. */
  readonly changes: readonly BackupFile[];
}

export interface History {
  readonly id: string;
  /** It is undefined when all its files are in backup format 1. */
  readonly clusterId: bigint | undefined;
  /** The chains are sorted oldest first. */
  readonly chains: readonly Chain[];
  /** The files are sorted oldest first, and include those that are in no chain. */
  readonly files: readonly NamedFile[];
  /** The file with the latest state. */
  readonly newest: NamedFile;
  readonly gaps: readonly Gap[];
  /** The history that this one comes from by a restore, a forced start or lost proof. */
  readonly predecessor?: string | undefined;
  /** Whether the store has the object that says that it has taken its predecessor's place. */
  readonly hasSucceeded?: boolean | undefined;
  /** Digests of the recipients that continuous backup encrypted the last full backup to. Several only after an interruption. */
  readonly recipientIds?: readonly string[] | undefined;
}

/** Files are missing: `next` is there, but no chain leads to it. */
export interface Gap {
  readonly next: BackupFile;
  readonly message: string;
}

/** The last revision of a chain. */
export function lastRevision(chain: Chain): number {
  return lastFileOf(chain).last;
}

export function lastFileOf({ full, changes }: Chain): BackupFile {
  return changes.at(-1) ?? full;
}

/** Returns the files in the order in which they should be copied: a file is usable without those after it. */
export function filesOf({ full, state, changes }: Chain): readonly BackupFile[] {
  return [full, ...(state === undefined ? [] : [state]), ...changes];
}

/** Lists the chains of all histories, oldest first. A missing directory has none. */
export async function chainsIn(directory: string): Promise<readonly Chain[]> {
  return (await historiesIn(directory)).flatMap(({ chains }) => chains);
}

/** The history that was backed up last comes last; none where there is no directory. */
export async function historiesIn(directory: string): Promise<readonly History[]> {
  return historiesOf(await filesIn(directory));
}

/** `files` are in the order of their names. */
export function historiesOf(files: readonly NamedFile[]): readonly History[] {
  const format2 = new Map<string, NamedFile[]>();
  for (const file of files) {
    if (file.origin !== undefined) addTo(format2, file.origin.history, file);
  }
  const format1 = format1Histories(
    files.filter(({ origin }) => origin === undefined),
    new Set(format2.keys()),
  );
  return [...new Set([...format1.keys(), ...format2.keys()])]
    .map((id) => historyOf(id, format1.get(id) ?? [], format2.get(id) ?? []))
    .sort((left, right) => left.newest.takenAt.getTime() - right.newest.takenAt.getTime());
}

function historyOf(id: string, format1: readonly NamedFile[], format2: readonly NamedFile[]): History {
  // The sort is stable, so files with the same places stay in the order of their times. A merged file comes before its last part.
  const sorted = format2.toSorted(
    (left, right) => comparePlaces(endOf(left), endOf(right)) || comparePlaces(startOf(left), startOf(right)),
  );
  const files = [...format1, ...sorted];
  const chains = [...format1Chains(format1), ...format2Chains(sorted)];
  const newest = files.reduce((latest, file) => (isLater(file, latest) ? file : latest));
  return { id, clusterId: format2[0]?.origin?.clusterId, chains, files, newest, gaps: gapsOf(files, chains) };
}

/**
 * Backup format 1 does not name histories. One ends where the revisions go back, and at the full backup that a history in backup format 2
 * continues. Its id comes from the name of its last full backup, which retention removes last.
 */
function format1Histories(files: readonly NamedFile[], continued: ReadonlySet<string>): Map<string, NamedFile[]> {
  const groups: { id: string; revision: number; files: NamedFile[] }[] = [];
  for (const file of files) {
    let group = groups.at(-1);
    if (group === undefined || (file.kind === "full" && (file.last < group.revision || continued.has(group.id)))) {
      group = { id: "", revision: 0, files: [] };
      groups.push(group);
    }
    if (file.kind === "full" || group.id === "") {
      group.id = createHash("sha256").update(nameOf(file)).digest("hex").slice(0, 8);
    }
    group.revision = Math.max(group.revision, file.last);
    group.files.push(file);
  }
  return new Map(groups.map(({ id, files }) => [id, files]));
}

function format1Chains(files: readonly NamedFile[]): readonly Chain[] {
  const chains: { full: BackupFile; changes: BackupFile[] }[] = [];
  for (const file of files) {
    const chain = chains.at(-1);
    if (file.kind === "full") chains.push({ full: file, changes: [] });
    // Two backups at a time may have taken the same changes.
    else if (chain !== undefined && file.first <= lastRevision(chain) + 1 && file.last > lastRevision(chain)) {
      chain.changes.push(file);
    }
  }
  return chains;
}

function format2Chains(files: readonly NamedFile[]): readonly Chain[] {
  const fulls = files.filter(({ kind }) => kind === "full");
  const states = files.filter(({ kind }) => kind === "state");
  const changes = files.filter(({ kind }) => kind === "changes");
  return fulls.map((full, i) => {
    const next = fulls[i + 1];
    const own = changes.filter((file) => next === undefined || comparePlaces(startOf(file), endOf(next)) < 0);
    const state = states.find((file) => indexOf(file) === indexOf(full) && +file.takenAt === +full.takenAt);
    return { full, state, changes: longestRun(full, own) };
  });
}

/**
 * The files that lead furthest from a full backup. There is a choice where two backups ran at the same time, or where
 * files have been merged but not removed yet. A file that continues exactly is preferred to one that overlaps.
 */
function longestRun(full: NamedFile, files: readonly NamedFile[]): readonly NamedFile[] {
  const keyOf = ({ revision, index }: Place): string => `${revision} ${index}`;
  const reachedBy = new Map<string, NamedFile>([[keyOf(endOf(full)), full]]);
  const before = new Map<NamedFile, NamedFile>();
  let end = full;
  for (const file of files) {
    if (!isLater(file, end) || !covers(file, endOf(end))) continue;
    before.set(file, reachedBy.get(keyOf(startOf(file))) ?? end);
    reachedBy.set(keyOf(endOf(file)), file);
    end = file;
  }
  const run: NamedFile[] = [];
  for (let file = end; file !== full; file = before.get(file) ?? full) run.push(file);
  return run.reverse();
}

/** Whether another file has the state that `file` continues from, or is a full backup that it leads past. */
function hasPredecessor(file: NamedFile, files: readonly NamedFile[]): boolean {
  const from = startOf(file);
  return files.some((other) => {
    // This runs for each pair of files, and a store that denies deleting has very many.
    if (other.last < from.revision) return false;
    return other.kind === "changes"
      ? covers(other, from) && comparePlaces(startOf(other), from) < 0
      : other.origin !== undefined && covers(file, endOf(other)) && isLater(file, other);
  });
}

function gapsOf(files: readonly NamedFile[], chains: readonly Chain[]): readonly Gap[] {
  const chained = new Set(chains.flatMap(filesOf));
  const gaps: Gap[] = [];
  for (const [i, file] of files.entries()) {
    if (chained.has(file)) continue;
    const before = files[i - 1];
    const name = nameOf(file);
    if (file.kind === "state") {
      gaps.push({ next: file, message: `the full backup ${name.replace(/state(-\d+)\.pb/, "full$1.db")} is missing` });
    } else if (before === undefined) {
      gaps.push({ next: file, message: `the full backup before ${name} is missing` });
    } else if (file.origin === undefined ? file.first > before.last + 1 : !hasPredecessor(file, files)) {
      const missing = missingBetween(before.last, file.first - 1);
      gaps.push({ next: file, message: `${missing} is missing between ${nameOf(before)} and ${name}` });
    }
  }
  return gaps;
}

/** Names the backup that leads from one revision to another. */
export function missingBetween(after: number, last: number): string {
  if (last <= after) return `a backup of changes at revision ${last}`;
  return last === after + 1 ? `the backup of revision ${last}` : `the backup of revisions ${after + 1} to ${last}`;
}

function indexOf({ origin }: BackupFile): number {
  return origin?.index ?? 0;
}

function addTo<Value>(groups: Map<string, Value[]>, key: string, value: Value): void {
  const group = groups.get(key);
  if (group === undefined) groups.set(key, [value]);
  else group.push(value);
}

/** Backup format 1 does not name its cluster. */
export function mayBeOfCluster(history: History, clusterId: bigint | undefined): boolean {
  return (history.clusterId ?? clusterId) === clusterId;
}

/** The highest revision that any file of these histories has, whether or not it can be restored. */
export function highestRevisionIn(histories: readonly Pick<History, "files">[]): number {
  return histories.flatMap(({ files }) => files).reduce((most, { last }) => Math.max(most, last), 0);
}
