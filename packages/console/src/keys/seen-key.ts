/** What the page knows of a key that is open, and how a watch updates that. */

import type { KeyValue } from "../gateway/api.js";
import type { Change } from "../gateway/watch.js";
import type { Moment } from "./history.js";

export interface SeenKey {
  readonly isKnown: boolean;
  /** Undefined when the key is not there. */
  readonly current: KeyValue | undefined;
  /** What it was just before its last change, if that was made while the key was open. */
  readonly before: KeyValue | undefined;
  /** What was done to it meanwhile, the last on top; `changesMax` at most. */
  readonly changes: readonly Moment[];
  /** The watch has broken off, so `current` may be stale. */
  readonly isInterrupted: boolean;
  readonly error: unknown;
}

const changesMax = 1000;

export const unknownKey: SeenKey = {
  ...{ isKnown: false, current: undefined, before: undefined },
  ...{ changes: [], isInterrupted: false, error: undefined },
};

/** `changes` are in order. There are several after a lost connection. */
export function afterChanges<Seen extends SeenKey>(seen: Seen, changes: readonly Change[]): Seen {
  const states = [seen.current, ...changes.map(({ now }) => now)];
  const added = changes.map(({ revision, now }) => ({ revision, entry: now })).reverse();
  const all = [...added, ...seen.changes].slice(0, changesMax);
  return { ...seen, current: states.at(-1), before: states.at(-2), changes: all };
}
