/** Writes the record that names the current history. */

import { assert } from "@etcd-ts/api";
import type { History } from "../catalogue.js";
import { BackupError } from "../error.js";
import type { Signal } from "../object-store.js";
import type { Repository } from "../repository.js";
import { marksOf } from "./marks.js";
import { type CurrentRecord, type HistoryMark, readOrigin, writeRecord } from "./objects.js";
import { readStanding, type Standing } from "./standing.js";

/** Records what release 1.0.0 would restore, unless the store has a record or is empty. */
export async function writeFirstRecord({ store }: Repository, standing: Standing, signal: Signal): Promise<void> {
  const { records, histories, current } = standing;
  if (records.length > 0 || histories.length === 0) return;
  const others = histories.filter((history) => history !== current);
  const record = recordOf(histories, await marksOf(store, others, signal));
  await writeRecord(store, { number: 1, history: current?.id }, record, signal);
}

/** Makes a writer's own history the current one. `silent` has the marks at which its predecessors have stopped. */
export function takeOver(
  repository: Repository,
  standing: Standing,
  history: History,
  silent: readonly HistoryMark[],
  signal: Signal,
): Promise<void> {
  const isAccountedFor = (other: History): boolean => other === history || silent.some(({ id }) => id === other.id);
  assert(
    standing.undecided.every(isAccountedFor),
    "only the operator settles a history that the writer has not watched",
  );
  const earlier = standing.record?.replaced.filter(({ id }) => standing.histories.some((each) => each.id === id));
  return replaceRecord(repository, standing, { history, step: 1, replaced: [...(earlier ?? []), ...silent] }, signal);
}

/** Records the operator's choice, which settles all histories of the store. Returns the id that was current before. */
export async function setCurrentHistory(
  repository: Repository,
  id: string,
  signal?: Signal,
): Promise<string | undefined> {
  const standing = await readStanding(repository, signal);
  const restorable = standing.histories.filter(({ chains }) => chains.length > 0);
  const history = restorable.find((each) => each.id === id);
  if (history === undefined) {
    const others = restorable.length === 0 ? "" : `, only of ${restorable.map((each) => each.id).join(", ")}`;
    throw new BackupError(`${repository.store.location} has no full backup of history ${JSON.stringify(id)}${others}`);
  }
  // The record skips a number, so that the choice wins against a successor that takes over at this moment.
  await replaceRecord(repository, standing, { history, step: 2, replaced: [] }, signal);
  return standing.current?.id;
}

async function replaceRecord(
  repository: Repository,
  { records, histories, origins }: Standing,
  { history, step, replaced }: Pick<CurrentRecord, "replaced"> & { readonly history: History; readonly step: number },
  signal: Signal,
): Promise<void> {
  assert(histories.includes(history), "a record names a history that it lists");
  const { store } = repository;
  // Release 1.0.0 reads no record, and a copy of the store may lack it. Both then rely on the objects written here.
  for (const { id, predecessor, hasSucceeded } of histories) {
    if (predecessor === undefined || hasSucceeded === true) continue;
    if (id !== history.id && !replaced.some((each) => each.id === id)) continue;
    const { revision } = await readOrigin(store, origins.get(id), signal);
    await repository.recordSuccession(id, predecessor, signal, revision);
  }
  const number = (records[0]?.number ?? 0) + step;
  await writeRecord(store, { number, history: history.id }, recordOf(histories, replaced), signal);
  // The previous record stays, because a reader may just have listed it. Failing to remove an older one does no harm.
  const obsolete = records.slice(1, 3);
  assert(
    obsolete.every((each) => each.number < number),
    "a record is removed only after a later one is stored",
  );
  await Promise.allSettled(obsolete.map(({ name }) => store.remove(name, signal)));
}

function recordOf(histories: readonly History[], replaced: readonly HistoryMark[]): CurrentRecord {
  const revisions = Object.fromEntries(histories.map(({ id, newest }) => [id, newest.last]));
  return { known: histories.map(({ id }) => id), revisions, replaced };
}
