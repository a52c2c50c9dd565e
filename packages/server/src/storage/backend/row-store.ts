/**
 * The store of rows, as the write buffer and the live database use it. A `Database` in memory or of data format 1
 * lacks some abilities; `rowStoreOf` is the one place that says what their absence means.
 */

import type { Database } from "../../database.js";

/** Its members are described at `Database`. */
export interface RowStore extends Required<Omit<Database, "format" | "integrity" | "leaves" | "stage">> {
  /** `Required` would drop its `undefined` for a program that is compiled without `exactOptionalPropertyTypes`. */
  readonly stage: Database["stage"];
  damaged(finding: string): Error;
}

export function rowStoreOf(database: Database): RowStore {
  return {
    keySizeMax: database.keySizeMax,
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
