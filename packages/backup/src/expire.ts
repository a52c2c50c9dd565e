/** Applies retention.ts to a store. Only the history that is being backed up is touched. */

import type { CancelSignal } from "@etcd-ts/client";
import type { NamedFile } from "./backup-file.js";
import { type History, mayBeOfCluster } from "./catalogue.js";
import type { ObjectStore } from "./object-store.js";
import { readRetention, writeRetention } from "./records.js";
import type { Repository } from "./repository.js";
import { decideRetention, expiriesOf, type RetentionFacts } from "./retention.js";

/** A new history takes its retention from at most this many earlier ones. */
const inheritedCountMax = 8;

/** Brings the history's record up to date, and returns the retention in milliseconds. Undefined: none is known. */
export async function settleRetention(
  store: ObjectStore,
  { id, clusterId, newest }: History,
  histories: readonly History[],
  writer: Pick<RetentionFacts, "keptMs" | "isKeptMsDefault" | "markBefore" | "markAfter">,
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
  const others = { othersKeptMs, hasUnrecordedSibling };
  const decided = decideRetention({ ...writer, ...others, record, nowMs: Date.now(), revision: newest.last });
  if (JSON.stringify(decided) !== JSON.stringify(record)) await writeRetention(store, id, decided, signal);
  return decided.keptMs;
}

/** Returns how many full backups were removed. `remove` returns false to leave the rest for later. */
export async function removeExpired(
  repository: Repository,
  history: History,
  keptMs: number,
  signal: CancelSignal | undefined,
  remove: (file: NamedFile) => Promise<unknown> = (file) => repository.remove(file, signal),
): Promise<number> {
  for (const { successor, files, fullCount } of expiriesOf(history, keptMs, Date.now())) {
    if ((await repository.damageOfFull(successor, signal)) !== undefined) continue;
    for (const file of files) if ((await remove(file)) === false) return 0;
    return fullCount;
  }
  return 0;
}
