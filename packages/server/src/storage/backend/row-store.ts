/**
 * The store of rows, as the write buffer and the live database use it. `Env.openDatabase` returns the released port,
 * `Database`, in which most abilities are optional; `rowStoreOf` is the one place that says what their absence means.
 */

import type { Database } from "../../database.js";

/** Its members are described at `Database`. */
export interface RowStore extends Required<Omit<Database, "format" | "integrity" | "leaves" | "stage">> {
  // In a user's project without `exactOptionalPropertyTypes`, `Required` would remove `undefined` from these two.
  readonly format: Database["format"];
  readonly stage: Database["stage"];
  damaged(finding: string): Error;
}

export function rowStoreOf(database: Database): RowStore {
  return {
    keySizeMax: database.keySizeMax,
    get format() {
      return database.format;
    },
    get stage() {
      return database.stage?.bind(database);
    },
    get: (table, key) => database.get(table, key),
    scan: (table, lo, hi, visit) => database.scan(table, lo, hi, visit),
    commit: (batch) => database.commit(batch),
    refresh: () => database.refresh(),
    pin: () => database.pin(),
    size: () => database.size(),
    close: () => database.close(),
    digest: (table, lo, hi) => database.digest?.(table, lo, hi),
    blockReads: () => database.blockReads?.() ?? 0,
    isCold: () => database.isCold?.() ?? false,
    fetch: (table, key, wanted) => database.fetch?.(table, key, wanted),
    damaged: (finding) => database.damaged?.(finding) ?? new Error(finding),
    diskFreeBytes: () => database.diskFreeBytes?.(),
    isInPlace: () => database.isInPlace?.() ?? true,
  };
}
