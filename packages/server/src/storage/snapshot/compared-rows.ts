/** A pinned database whose keys are compared with the key index, the first time that their table is read. */

import type { Mvcc } from "@etcd-ts/store";
import { isTombstoneKey, readMain, readSub } from "@etcd-ts/store/rows";
import { type PinnedDatabase, type TableCheck, tableNames } from "../../database.js";
import type { Clock } from "../../env.js";
import { unitSlices, whenDone } from "../../scheduler/slices.js";

const keyTable = tableNames.indexOf("key");

/** `pin` must give a state that has everything that is applied when it is called. */
export async function pinCompared(
  clock: Clock,
  mvcc: Pick<Mvcc, "rowCheckTask">,
  pin: () => Promise<PinnedDatabase>,
): Promise<PinnedDatabase> {
  const rows = await whenDone(
    clock,
    unitSlices((budget) => mvcc.rowCheckTask(budget)),
  );
  const pinned = await pin();
  let isCompared = false;
  const startCheck = (table: number): TableCheck | undefined => {
    if (table !== keyTable || isCompared) return undefined;
    isCompared = true;
    return {
      add: (key, value) => rows.add(readMain(key), readSub(key), isTombstoneKey(key), value),
      finish: () => rows.finish(),
    };
  };
  return {
    get: (table, key) => pinned.get(table, key),
    scan: (table, lo, hi, visit) => pinned.scan(table, lo, hi, visit),
    scanLeaves: pinned.scanLeaves,
    scanSizes: pinned.scanSizes,
    isCold: () => pinned.isCold?.() === true,
    fetch: (table, key, wanted) => pinned.fetch?.(table, key, wanted),
    startCheck,
    release: () => pinned.release(),
  };
}
