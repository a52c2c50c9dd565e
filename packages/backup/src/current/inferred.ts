/** The history that release 1.0.0 restores, from file times and successors. It applies only to a store without a record. */

import type { History } from "../catalogue.js";

/** During an upgrade, the last leader of the earlier release may still ship while its successor begins a history. */
const handoverMs = 10_000;

/** The history that has replaced all others, if there is one. */
export function inferredHistory(histories: readonly History[]): History | undefined {
  const current = histories.filter((history) => !histories.some((other) => replaces(other, history, histories)));
  return current.length === 1 ? current[0] : undefined;
}

/** A successor does not replace a history that was still backed up after the successor began. */
export function replaces(successor: History, history: History, histories: readonly History[]): boolean {
  if (successor.hasSucceeded === false) return false;
  if (successor === history || !ancestryOf(history, histories).has(successor.predecessor ?? "")) return false;
  const isHandover = successor.clusterId === history.clusterId;
  if (isHandover && history.newest.last > successor.newest.last) return false;
  return +history.newest.takenAt < +(successor.files[0]?.takenAt ?? 0) + (isHandover ? handoverMs : 0);
}

/** The ids of a history and of all that it has descended from. */
export function ancestryOf({ id }: History, histories: readonly History[]): ReadonlySet<string> {
  const ids = new Set([id]);
  // The loop also visits what it adds.
  for (const known of ids) {
    const predecessor = histories.find((history) => history.id === known)?.predecessor;
    if (predecessor !== undefined) ids.add(predecessor);
  }
  return ids;
}
