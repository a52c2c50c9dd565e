/** Tables of byte rows in memory, in byte order of their keys. Every in-memory backend and database keeps its rows in these. */

import { bytesFromLatin1, compareBytes, latin1FromBytes } from "@etcd-ts/api";
import type { RowVisitor } from "./backend.js";
import {
  isRevisionKey,
  isTombstoneKey,
  readMain,
  readSub,
  revisionKeySize,
  tombstoneKeySize,
  writeRevisionKey,
} from "./mvcc/revision-key.js";
import { RecordRows } from "./record-rows.js";
import { SortedRows } from "./sorted-rows.js";

/** The rows of one table. */
export interface RowTable {
  /** A view that is valid until the next write. */
  get(key: Uint8Array): Uint8Array | undefined;
  /** Copies the value; undefined deletes the row. */
  set(key: Uint8Array, value: Uint8Array | undefined): void;
  scan(lo: Uint8Array, hi: Uint8Array | undefined, visit: RowVisitor): void;
  /** The rows as they are now. Later writes to one of the two do not change the other. */
  snapshot(): RowTable;
}

/** Revisions: many, and mostly appended. */
export class RecordTable implements RowTable {
  readonly #rows: RecordRows;

  constructor(rows: RecordRows = new RecordRows()) {
    this.#rows = rows;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(readMain(key), readSub(key), isTombstoneKey(key));
  }

  set(key: Uint8Array, value: Uint8Array | undefined): void {
    if (value === undefined) this.#rows.delete(readMain(key), readSub(key), isTombstoneKey(key));
    else this.#rows.put(readMain(key), readSub(key), isTombstoneKey(key), value);
  }

  scan(lo: Uint8Array, hi: Uint8Array | undefined, visit: RowVisitor): void {
    const from = revisionAt(lo);
    const to = hi === undefined ? undefined : revisionAt(hi);
    const key = new Uint8Array(tombstoneKeySize);
    this.#rows.scan(from.main, from.sub, Number.MAX_SAFE_INTEGER, (main, sub, tombstone, value) => {
      const row = key.subarray(0, writeRevisionKey(key, main, sub, tombstone));
      if (main === from.main && compareBytes(row, lo) < 0) return true;
      if (hi !== undefined && to !== undefined && main >= to.main && compareBytes(row, hi) >= 0) return false;
      return visit(row, value);
    });
  }

  snapshot(): RowTable {
    return new RecordTable(this.#rows.snapshot());
  }
}

/** A revision at or below the first row that is not less than `key`, which may be any bytes. */
function revisionAt(key: Uint8Array): { readonly main: number; readonly sub: number } {
  if (isRevisionKey(key)) return { main: readMain(key), sub: readSub(key) };
  const padded = new Uint8Array(revisionKeySize);
  padded.set(key.subarray(0, revisionKeySize));
  return { main: readMain(padded), sub: 0 };
}

/** Any keys. */
export class PlainTable implements RowTable {
  readonly #rows: SortedRows;

  constructor(rows: SortedRows = new SortedRows()) {
    this.#rows = rows;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(latin1FromBytes(key));
  }

  set(key: Uint8Array, value: Uint8Array | undefined): void {
    this.#rows.set(latin1FromBytes(key), value?.slice());
  }

  scan(lo: Uint8Array, hi: Uint8Array | undefined, visit: RowVisitor): void {
    const hiText = hi === undefined ? undefined : latin1FromBytes(hi);
    this.#rows.scan(latin1FromBytes(lo), hiText, (key, value) => visit(bytesFromLatin1(key), value));
  }

  snapshot(): RowTable {
    return new PlainTable(this.#rows.snapshot());
  }
}
