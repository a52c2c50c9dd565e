/**
 * What a key was before. Each revision of a key is the last one at the revision before the next, so a history costs a
 * read of one key for each step back. Where the key was created that way ends: only the log of all changes knows whether
 * there was a key of that name before.
 */

import type { ByteText } from "../basics/bytes.js";
import { type Api, type KeyValue, keyRange } from "../gateway/api.js";
import { isTemporary } from "../gateway/failure-cause.js";
import { Code, isCode } from "../gateway/gateway.js";
import { follow } from "../gateway/watch.js";

/** What was done to a key at a revision. */
export interface Moment {
  readonly revision: number;
  /** Undefined when it was deleted. */
  readonly entry: KeyValue | undefined;
}

export interface Past {
  /** The last one first. */
  readonly moments: readonly Moment[];
  /** Why there are no more: the key was created, the rest was compacted; undefined = there are more. */
  readonly end: "created" | "compacted" | undefined;
}

const stepsMax = 25;

/** Tells of up to `stepsMax` moments before `entry`, each as soon as it is known. Returns why there are no more. */
export async function stepBack(
  api: Api,
  entry: KeyValue,
  signal: AbortSignal,
  report: (moment: Moment) => void,
): Promise<Past["end"]> {
  let last = entry;
  for (let steps = 0; steps < stepsMax; steps++) {
    if (last.version <= 1) return "created";
    let before: KeyValue | undefined;
    try {
      before = await api.get(last.key, last.modRevision - 1, signal);
    } catch (error) {
      if (isCode(error, Code.outOfRange)) return "compacted";
      throw error;
    }
    if (before === undefined) return "compacted";
    report({ revision: before.modRevision, entry: before });
    last = before;
  }
  return last.version <= 1 ? "created" : undefined;
}

/** Each revision once, the last one first. */
export function mergeMoments(...lists: readonly (readonly Moment[])[]): readonly Moment[] {
  const byRevision = new Map(lists.flat().map((moment) => [moment.revision, moment]));
  return [...byRevision.values()].sort((a, b) => b.revision - a.revision);
}

/** The key just before a moment: undefined if it did not exist, "unknown" if that version is not among `moments`. */
export function entryBefore(moments: readonly Moment[], { revision, entry }: Moment): KeyValue | undefined | "unknown" {
  if (entry?.version === 1) return undefined;
  const older = moments.find((moment) => moment.revision < revision)?.entry;
  if (older === undefined) return "unknown";
  const isNext = entry?.createRevision === older.createRevision && entry.version === older.version + 1;
  return entry === undefined || isNext ? older : "unknown";
}

/** Reports all that the cluster remembers of a key, each time there is more. It ends only with `signal` or an error. */
export function readLog(api: Api, key: ByteText, signal: AbortSignal, report: (past: Past) => void): Promise<void> {
  let past: Past = { moments: [], end: "created" };
  const add = (moments: readonly Moment[], end = past.end): void => {
    past = { moments: mergeMoments(past.moments, moments), end };
    if (!signal.aborted) report(past);
  };
  return new Promise((resolve, reject) => {
    follow(api, [keyRange(key)], { from: 1, signal }, (news) => {
      if (news.kind === "changes") add(news.changes.map(({ revision, now }) => ({ revision, entry: now })));
      if (news.kind === "connected") add([]);
      if (news.kind === "interrupted" && !isTemporary(news.error)) reject(news.error);
      if (news.kind !== "compacted") return;
      // A compaction keeps the version that was current at its revision, but no watch reports that one.
      api.get(key, news.revision, signal).then((entry) => {
        add(entry === undefined ? [] : [{ revision: entry.modRevision, entry }], "compacted");
      }, reject);
    }).then(resolve, reject);
  });
}
