/** A mark says how far a history has come. Comparing two marks shows, without a clock, whether its writer was alive in between. */

import type { History } from "../catalogue.js";
import type { ObjectStore, Signal } from "../object-store.js";
import { type HistoryMark, type Mark, readSignOfLife } from "./objects.js";

export function markOfFiles({ newest }: History): Mark {
  return { index: newest.origin?.index ?? 0, revision: newest.last, token: "" };
}

export async function markOf(store: ObjectStore, history: History, signal: Signal): Promise<Mark> {
  return { ...markOfFiles(history), token: (await readSignOfLife(store, history.id, signal))?.token ?? "" };
}

export async function marksOf(store: ObjectStore, all: readonly History[], signal: Signal): Promise<HistoryMark[]> {
  const marks: HistoryMark[] = [];
  for (const history of all) marks.push({ id: history.id, ...(await markOf(store, history, signal)) });
  return marks;
}

/** A later file or a new token shows life. The removal of a file or a token does not. */
export function hasShownLife(before: Mark, now: Mark): boolean {
  return now.index > before.index || now.revision > before.revision || (now.token !== "" && now.token !== before.token);
}

export async function hasLivedSince(
  store: ObjectStore,
  history: History,
  mark: Mark,
  signal: Signal,
): Promise<boolean> {
  const sign = await readSignOfLife(store, history.id, signal);
  // A copy of the store may have kept an old sign of life. Its revision is then lower than the mark's, and it does not count.
  const token = sign !== undefined && sign.revision >= mark.revision ? sign.token : "";
  return hasShownLife(mark, { ...markOfFiles(history), token });
}
