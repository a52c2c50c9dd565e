/** Writes the record that names the current history. */

import type { CancelSignal } from "@etcd-ts/client";
import type { History } from "../catalogue.js";
import { BackupError } from "../error.js";
import type { Repository } from "../repository.js";
import { type CurrentRecord, readOrigin, writeRecord } from "./objects.js";
import { markOf, readStanding, type Standing } from "./standing.js";

type Signal = CancelSignal | undefined;

/** Records what release 1.0.0 would restore, unless the store has a record or is empty. */
export async function writeFirstRecord(
  { store }: Repository,
  { records, histories, current }: Standing,
  signal: Signal,
): Promise<void> {
  if (records.length > 0 || histories.length === 0) return;
  const replaced: CurrentRecord["replaced"][number][] = [];
  for (const history of histories) {
    if (history !== current) replaced.push({ id: history.id, ...(await markOf(store, history, signal)) });
  }
  await writeRecord(store, { number: 1, history: current?.id }, recordOf(histories, replaced), signal);
}

/** `silent` has the predecessors with the marks that the successor has watched. */
export function takeOver(
  repository: Repository,
  standing: Standing,
  history: History,
  silent: CurrentRecord["replaced"],
  signal: Signal,
): Promise<void> {
  const earlier = standing.record?.replaced.filter(({ id }) => standing.histories.some((each) => each.id === id));
  return replaceRecord(repository, standing, { history, step: 1, replaced: [...(earlier ?? []), ...silent] }, signal);
}

/** Records the operator's choice, which settles all histories of the store. Returns the id that was current before. */
export async function setCurrentHistory(
  repository: Repository,
  id: string,
  signal?: CancelSignal,
): Promise<string | undefined> {
  const standing = await readStanding(repository, signal);
  const restorable = standing.histories.filter(({ chains }) => chains.length > 0);
  const history = restorable.find((each) => each.id === id);
  if (history === undefined) {
    const others = restorable.length === 0 ? "" : `, only of ${restorable.map((each) => each.id).join(", ")}`;
    throw new BackupError(`${repository.store.location} has no full backup of history ${JSON.stringify(id)}${others}`);
  }
  // One number is left out, so that the choice wins against a successor that takes over at this moment.
  await replaceRecord(repository, standing, { history, step: 2, replaced: [] }, signal);
  return standing.current?.id;
}

async function replaceRecord(
  repository: Repository,
  { records, histories, origins }: Standing,
  { history, step, replaced }: Pick<CurrentRecord, "replaced"> & { readonly history: History; readonly step: number },
  signal: Signal,
): Promise<void> {
  const { store } = repository;
  // Release 1.0.0, and a restore from a copy without the record, infer the current history from these objects.
  for (const { id, predecessor, hasSucceeded } of histories) {
    if (predecessor === undefined || hasSucceeded === true) continue;
    if (id !== history.id && !replaced.some((each) => each.id === id)) continue;
    const { revision } = await readOrigin(store, origins.get(id), signal);
    await repository.recordSuccession(id, predecessor, signal, revision);
  }
  const number = (records[0]?.number ?? 0) + step;
  await writeRecord(store, { number, history: history.id }, recordOf(histories, replaced), signal);
  // A reader may just have listed the previous record. Older ones do no harm where the store refuses to remove them.
  await Promise.allSettled(records.slice(1, 3).map(({ name }) => store.remove(name, signal)));
}

function recordOf(histories: readonly History[], replaced: CurrentRecord["replaced"]): CurrentRecord {
  const revisions = Object.fromEntries(histories.map(({ id, newest }) => [id, newest.last]));
  return { known: histories.map(({ id }) => id), revisions, replaced };
}
