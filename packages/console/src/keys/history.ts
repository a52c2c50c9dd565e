/**
 * What a key was before. Each revision of a key is the last one at the revision before the next, so a history costs a
 * read of one key for each step back. Where the key was created that way ends: only the log of all changes knows whether
 * there was a key of that name before.
 */

import type { ByteText } from "../basics/bytes.js";
import { type Api, type KeyValue, keyRange } from "../gateway/api.js";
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

/** Calls `tell` with all that the log of changes holds of a key, each time there is more; the last one first. */
export async function readLog(
  api: Api,
  key: ByteText,
  signal: AbortSignal,
  report: (moments: readonly Moment[]) => void,
): Promise<void> {
  let moments: readonly Moment[] = [];
  await follow(api, [keyRange(key)], { from: 1, signal }, (news) => {
    if (news.kind === "changes") {
      const added = news.changes.map(({ revision, now }) => ({ revision, entry: now }));
      moments = [...added.reverse(), ...moments];
    }
    if (news.kind === "changes" || news.kind === "connected") report(moments);
  });
}
