/**
 * Leases, users, roles, alarms and the compaction revision at a revision of a chain. They change without a new revision,
 * so the state at revision N is defined as the state just before revision N+1, or at the last backup if there is no N+1.
 */

import type { FileHeader, StateChange } from "@etcd-ts/api/backuppb";
import { decodeLeaseRow, encodeLeaseRow, leaseRowKey, type StatePart } from "@etcd-ts/store";
import { type BackupFile, comparePlaces, endOf, isLater } from "./backup-file.js";
import type { History } from "./catalogue.js";
import type { FileState } from "./changes-file.js";
import { isUnreadable, UnreadableFileError } from "./error.js";
import type { OpenChain } from "./open-chain.js";
import { firstWithUnknownBase, isPolled, unpolledParts } from "./polled.js";
import { partsUnknownBefore } from "./timeline.js";
import { stateParts, type UnversionedState } from "./unversioned-state.js";

/** Says which state is wanted. */
export interface StateTarget {
  readonly revision: number;
  /** An earlier state of the revision than its last: that after this Raft entry, which a backup has a timestamp of. */
  readonly index?: number | undefined;
  /** Without it no other chain is consulted. */
  readonly history?: History | undefined;
}

export interface StateAtRevision {
  readonly state: UnversionedState;
  /** The parts that may have been different; all others are exact. */
  readonly approximate: readonly StatePart[];
  /** The TTLs, in seconds, of leases that existed at other revisions. */
  readonly leaseTtls: ReadonlyMap<bigint, number>;
  /** The last file that the state depends on. */
  readonly lastFile: BackupFile;
  /** A later backup has more changes at this revision, or may have, but they cannot be read. */
  readonly isCutShort: boolean;
  /** A file that was wanted, and done without. */
  readonly unreadable: UnreadableFileError | undefined;
}

/** Holds the state that the replay has built so far. */
interface Replay {
  readonly backup: OpenChain;
  readonly revision: number;
  /** Infinity stands for the revision's last entry. */
  readonly index: number;
  readonly state: UnversionedState;
  readonly approximate: Set<string>;
  readonly leaseTtls: Map<bigint, number>;
  /** The headers of the files that have been applied. */
  readonly headers: Map<BackupFile, FileHeader | undefined>;
  lastFile: BackupFile;
  unreadable: UnreadableFileError | undefined;
}

/**
 * Resolves with undefined when the revision was compacted before the full backup. Rejects with `UnreadableFileError`
 * when keys of the revision cannot be read.
 */
export async function stateAtRevision(
  backup: OpenChain,
  { revision, index = Number.POSITIVE_INFINITY, history }: StateTarget,
): Promise<StateAtRevision | undefined> {
  const { full } = backup.chain;
  const state = await backup.fullState();
  if (revision < state.compactRevision) return undefined;
  const replay: Replay = {
    ...{ backup, revision, index, state, lastFile: full, unreadable: undefined },
    approximate: new Set(),
    leaseTtls: new Map(),
    headers: new Map(),
  };
  if (comparePlaces(replay, endOf(full)) < 0) await goBack(replay);
  else await goForward(replay, history);
  if (firstWithUnknownBase(backup.chain, history?.files ?? [], replay.headers) !== undefined) {
    for (const part of unpolledParts) replay.approximate.add(part);
  }
  const { lastFile, leaseTtls, unreadable } = replay;
  const isCutShort = !isPast(replay, lastFile) && history !== undefined && isLater(history.newest, lastFile);
  const approximate = stateParts.filter((part) => isCutShort || replay.approximate.has(part));
  return { state, approximate, leaseTtls, lastFile, isCutShort, unreadable };
}

/** Whether all that leads up to the wanted state is in the file, or before it. */
function isPast({ revision, index }: Replay, { last, origin }: BackupFile): boolean {
  return last > revision || (last === revision && origin !== undefined && origin.index >= index);
}

function isAfter(replay: Replay, change: StateChange): boolean {
  return comparePlaces(change, replay) > 0;
}

/** Undoes the changes between the revision and the full backup. */
async function goBack(replay: Replay): Promise<void> {
  const { backup, state, approximate } = replay;
  const { compactRevision } = state;
  const { header, changes = [] } = (await readOptional(replay, backup.chain.state)) ?? {};
  if (header === undefined) for (const part of partsUnknownBefore(state)) approximate.add(part);
  else noteUncertainties(replay, header);
  await backup.pacer.each(changes.filter((change) => isAfter(replay, change)).reverse(), (change) => {
    noteLease(replay, change);
    state.undo(change);
  });
  if (state.compactRevision === compactRevision) return;
  // The compaction came after the revision, but the full backup does not have what it removed.
  state.compactRevision = compactRevision;
  approximate.add("compaction");
}

/** Applies the changes between the full backup and the revision. */
async function goForward(replay: Replay, history: History | undefined): Promise<void> {
  const { backup, revision } = replay;
  for (const file of backup.chain.changes) {
    if (isPast(replay, replay.lastFile)) return;
    const hasKeys = file.first <= Math.min(revision, file.last);
    // Backup format 1 says nothing about a revision before its first.
    if (!hasKeys && file.origin === undefined) return;
    const content = hasKeys ? await backup.stateIn(file) : await readOptional(replay, file);
    if (content === undefined) break;
    await applyFile(replay, file, content);
  }
  // What else happened at the chain's last revision is in the state file of the next full backup.
  const { lastFile } = replay;
  if (lastFile.origin === undefined || isPast(replay, lastFile)) return;
  const next = history?.files.find((file) => file.kind === "state" && isLater(file, lastFile));
  const content = await readOptional(replay, next);
  if (
    next !== undefined &&
    content?.header?.previous !== undefined &&
    comparePlaces(content.header.previous, endOf(lastFile)) === 0
  ) {
    await applyFile(replay, next, content);
  }
}

async function applyFile(replay: Replay, file: BackupFile, { header, changes, leases }: FileState): Promise<void> {
  const { backup, state, lastFile } = replay;
  const reached = endOf(lastFile);
  // Within one cluster, only a lower bound of the index can fall behind an earlier file.
  if (header !== undefined && !isPolled(header) && endOf(file).index <= reached.index) {
    throw new UnreadableFileError(`${file.path} does not continue the files before it: they are of different clusters`);
  }
  replay.headers.set(file, header);
  await backup.pacer.each(changes, (change) => {
    if (isAfter(replay, change)) noteLease(replay, change);
    else if (change.index > reached.index || change.revision > reached.revision) state.apply(change);
  });
  if (header === undefined) for (const part of stateParts) replay.approximate.add(part);
  else noteUncertainties(replay, header);
  for (const { id, ttl } of leases) {
    const key = leaseRowKey(id);
    if (ttl > 0 && !state.has("lease", key)) state.set("lease", key, encodeLeaseRow({ id, ttl, remainingTtl: 0 }));
  }
  replay.lastFile = file;
}

/** Reads a file that the keys do not depend on. The result is undefined if the file is missing or unreadable. */
async function readOptional(replay: Replay, file: BackupFile | undefined): Promise<FileState | undefined> {
  try {
    return file === undefined ? undefined : await replay.backup.stateIn(file);
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    replay.unreadable ??= error;
    return undefined;
  }
}

function noteUncertainties({ revision, index, approximate }: Replay, header: FileHeader): void {
  const { uncertainties, timestamps, end } = header;
  // A file knows the states of its own timestamps. That of another file may be from before this one's journal.
  const isStamped = timestamps.some(({ position }) => position?.index === index && position.revision === revision);
  // A snapshot without a journal does not show the earlier states of its own revision.
  if (header.journalId === 0n && !isPolled(header) && end?.revision === revision && index < end.index) {
    for (const part of stateParts) approximate.add(part);
  }
  for (const { firstRevision, endRevision, parts } of uncertainties) {
    // Not even the state at the end of the file may be known.
    if (isStamped && endRevision <= (end?.revision ?? 0)) continue;
    if (firstRevision <= revision && revision < endRevision) for (const part of parts) approximate.add(part);
  }
}

function noteLease({ leaseTtls }: Replay, { bucket, exists, value }: StateChange): void {
  if (bucket !== "lease" || !exists) return;
  const { id, ttl } = decodeLeaseRow(value);
  leaseTtls.set(id, ttl);
}
