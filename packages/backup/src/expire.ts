/** Applies retention.ts to a store. Only the history that is being backed up is touched, and those that a timer has left for it. */

import { assert } from "@etcd-ts/api";
import type { CancelSignal } from "@etcd-ts/client";
import type { NamedFile } from "./backup-file.js";
import { filesOf, type History, mayBeOfCluster } from "./catalogue.js";
import type { ObjectStore } from "./object-store.js";
import { readRetention, writeRetention } from "./records.js";
import type { Repository } from "./repository.js";
import { decideRetention, expiriesOf, type RetentionFacts, retentionTime, retentionUnder } from "./retention.js";

/** A new history takes its retention from at most this many earlier ones. */
const inheritedCountMax = 8;
/** Keeps a record far below the size that is read of it. */
const followedCountMax = 100;

export interface Writer
  extends Pick<RetentionFacts, "keptMs" | "isKeptMsDefault" | "fitsDefault" | "markBefore" | "markAfter"> {
  /** The history that this backup has left for lack of proof. */
  readonly interrupted?: History | undefined;
}

/** Brings the history's record up to date, and returns the retention in milliseconds. Undefined: none is known. */
export async function settleRetention(
  store: ObjectStore,
  { id, clusterId, newest }: History,
  histories: readonly History[],
  writer: Writer,
  signal: CancelSignal | undefined,
): Promise<number | undefined> {
  const record = await readRetention(store, id, signal);
  const inherits = writer.isKeptMsDefault === true && writer.markBefore === undefined;
  const othersKeptMs: number[] = [];
  let hasUnrecordedSibling = false;
  for (const other of inherits ? histories.filter((each) => each.id !== id).slice(-inheritedCountMax) : []) {
    const { keptMs } = await readRetention(store, other.id, signal);
    if (keptMs !== undefined) othersKeptMs.push(keptMs);
    else hasUnrecordedSibling ||= mayBeOfCluster(other, clusterId);
  }
  const facts = { ...writer, othersKeptMs, hasUnrecordedSibling, record, nowMs: Date.now(), revision: newest.last };
  const { interrupted } = writer;
  const earlier = interrupted && [
    interrupted.id,
    ...((await readRetention(store, interrupted.id, signal)).follows ?? []),
  ];
  const canExpire = (other: string): boolean => histories.some((each) => each.id === other && each.chains.length > 1);
  const follows = (earlier ?? record.follows)?.filter(canExpire).slice(0, followedCountMax);
  const { hasExpiredFiles } = record;
  const decided = { ...decideRetention(facts), follows: follows?.length ? follows : undefined, hasExpiredFiles };
  if (JSON.stringify(decided) !== JSON.stringify(record)) await writeRetention(store, id, decided, signal);
  return retentionUnder(decided, facts);
}

/**
 * As `removeExpired`, of the histories that a history follows. Their last chains stay, because nothing proves that the cluster still
 * has those states. A history that somebody else has gone on with is left to that writer.
 */
export async function removeExpiredBefore(
  repository: Repository,
  history: History,
  histories: readonly History[],
  keptMs: number,
  signal: CancelSignal | undefined,
): Promise<number> {
  if (keptMs === 0 || histories.length === 1) return 0;
  const { follows = [] } = await readRetention(repository.store, history.id, signal);
  const beganAt = history.files[0]?.takenAt ?? 0;
  let removed = 0;
  for (const other of histories.filter(({ id, newest }) => follows.includes(id) && newest.takenAt <= beganAt)) {
    const { keptMs: own = keptMs } = await readRetention(repository.store, other.id, signal);
    removed += await removeExpired(repository, other, own === 0 ? 0 : Math.max(own, keptMs), signal, {
      followedBy: history,
    });
  }
  return removed;
}

interface RemovalOptions {
  /** It returns false to leave the rest for later. */
  readonly remove?: (file: NamedFile) => Promise<unknown>;
  /** The history in which the writer has gone on. */
  readonly followedBy?: History;
}

/** Returns how many full backups were removed. */
export async function removeExpired(
  repository: Repository,
  history: History,
  keptMs: number,
  signal: CancelSignal | undefined,
  { remove = (file) => repository.remove(file, signal), followedBy }: RemovalOptions = {},
): Promise<number> {
  const nowMs = retentionTime(followedBy ? [history, followedBy] : [history], keptMs, Date.now());
  for (const { successor, files, fullCount } of expiriesOf(history, keptMs, nowMs)) {
    if ((await repository.damageOfFull(successor, signal)) !== undefined) continue;
    const needed = new Set([successor, ...history.chains.slice(-1)].flatMap(filesOf));
    assert(!files.some((file) => needed.has(file)), "the retention keeps the verified chain and the last one");
    for (const file of files) if ((await remove(file)) === false) return 0;
    // Afterwards, because a full store may take no object before it.
    const record = await readRetention(repository.store, history.id, signal);
    if (record.hasExpiredFiles !== true)
      await writeRetention(repository.store, history.id, { ...record, hasExpiredFiles: true }, signal);
    return fullCount;
  }
  return 0;
}
