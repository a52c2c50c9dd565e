/**
 * The buckets of a pinned database as rows in order, the way etcd's own database has them: rows whose key was too long
 * for a table of ours stand in their bucket again.
 *
 * Rows are checked as they are read: the visit of a damaged table throws before it ends.
 *
 * Rows are read in chunks of bounded size, so that whoever pulls them may stop for any time between two of them.
 */

import { assert, compareBytes, emptyBytes } from "@etcd-ts/api";
import type { Row, RowVisitor } from "@etcd-ts/bbolt";
import { type BucketName, bucketNames } from "@etcd-ts/store";
import { keyAfter, type Leaf, type PinnedDatabase, tableNames } from "../../database.js";
import type { Slices } from "../../scheduler/slices.js";
import { decodeLongRow, overflowTable } from "../backend/long-rows.js";
import { ReadAhead, type ScanStep } from "../backend/read-ahead.js";

const chunk: ScanStep = { rows: 256, bytes: 256 << 10 };
const chunkOfSizes: ScanStep = { rows: 1024, bytes: 512 << 10, isForSizes: true };

export class PinnedRows {
  /** It is set while the next chunk is read from the disk. A reader that does not await it may block the event loop. */
  fetching: Promise<void> | undefined;
  readonly #pinned: PinnedDatabase;
  readonly #readAhead: ReadAhead;
  /** By table; sorted. They are few, as only administrators make them. */
  readonly #longRows = new Map<number, Row[]>();

  constructor(pinned: PinnedDatabase) {
    this.#pinned = pinned;
    this.#readAhead = new ReadAhead(pinned);
    pinned.scan(overflowTable, emptyBytes, undefined, (hashed, stored) => {
      const { table, key, value } = decodeLongRow(hashed.slice(), stored.slice());
      const rows = this.#longRows.get(table) ?? [];
      rows.push([key, value]);
      this.#longRows.set(table, rows);
      return true;
    });
    for (const rows of this.#longRows.values()) rows.sort(([left], [right]) => compareBytes(left, right));
  }

  get names(): readonly BucketName[] {
    return bucketNames;
  }

  /** The caller's copy of a row's value. */
  get(bucket: BucketName, key: Uint8Array): Uint8Array | undefined {
    return this.#pinned.get(tableOf(bucket), key)?.slice();
  }

  /**
   * Calls back for all rows of a bucket in order, some of them between two yields. Views are valid during the call only.
   */
  *visit(bucket: string, visitor: RowVisitor): Generator<undefined, void, undefined> {
    const table = tableOf(bucket);
    const longRows = this.#longRows.get(table) ?? [];
    const check = this.#pinned.startCheck?.(table);
    let nextLong = 0;
    for (let last: Uint8Array | undefined = emptyBytes; last !== undefined;) {
      const from: Uint8Array = last;
      let rows = 0;
      let bytes = 0;
      last = undefined;
      this.#pinned.scan(table, from, undefined, (key, value) => {
        if (rows === 0 && compareBytes(key, from) === 0) return true;
        check?.add(key, value);
        for (let long = longRows[nextLong]; long !== undefined && compareBytes(long[0], key) < 0;) {
          visitor(...long);
          long = longRows[++nextLong];
        }
        visitor(key, value);
        bytes += key.length + value.length;
        if (++rows < chunk.rows && bytes < chunk.bytes) return true;
        last = key.slice();
        return false;
      });
      this.#fetch(table, last, chunk);
      yield;
    }
    check?.finish();
    for (const long of longRows.slice(nextLong)) visitor(...long);
  }

  /** As `visit` for the bucket `key`, which has no long rows, a leaf at a time. The database must have data format 2. */
  *visitLeaves(visitor: (leaf: Leaf) => void): Generator<undefined, void, undefined> {
    const { scanLeaves } = this.#pinned;
    assert(scanLeaves !== undefined, "only a database of data format 2 is sent as leaves");
    const table = tableOf("key");
    const check = this.#pinned.startCheck?.(table);
    for (let next: Uint8Array | undefined = emptyBytes; next !== undefined;) {
      const from: Uint8Array = next;
      let rows = 0;
      let bytes = 0;
      next = undefined;
      scanLeaves(table, from, (leaf) => {
        for (const { key, value } of leaf.rows) {
          check?.add(key, value);
          bytes += key.length + value.length;
        }
        visitor(leaf);
        rows += leaf.rows.length;
        if (rows < chunk.rows && bytes < chunk.bytes) return true;
        next = keyAfter(leaf.rows.at(-1)?.key ?? from);
        return false;
      });
      this.#fetch(table, next, chunk);
      yield;
    }
    check?.finish();
  }

  /** As `visit`, for a visitor that needs only the sizes of the values. It may leave the values unchecked. */
  *visitSizes(
    bucket: string,
    visitor: (key: Uint8Array, value: { readonly length: number }) => void,
  ): Generator<undefined, void, undefined> {
    const { scanSizes } = this.#pinned;
    if (scanSizes === undefined || bucket !== "key") return yield* this.visit(bucket, visitor);
    const table = tableOf(bucket);
    for (let next: Uint8Array | undefined = emptyBytes; next !== undefined;) {
      const from: Uint8Array = next;
      let rows = 0;
      let bytes = 0;
      next = undefined;
      scanSizes(table, from, (key, length) => {
        visitor(key, { length });
        bytes += key.length + length;
        if (++rows < chunkOfSizes.rows && bytes < chunkOfSizes.bytes) return true;
        next = keyAfter(key);
        return false;
      });
      this.#fetch(table, next, chunkOfSizes);
      yield;
    }
  }

  /** Carries a task that visits these rows to its end. `pin.check` throws once they must not be read. */
  async run<Result>(task: Generator<undefined, Result>, slices: Slices, pin: { check(): void }): Promise<Result> {
    for (;;) {
      pin.check();
      const step = task.next();
      if (step.done === true) return step.value;
      if (this.fetching !== undefined) await this.fetching;
      if (slices.isOver) await slices.next();
    }
  }

  #fetch(table: number, from: Uint8Array | undefined, step: ScanStep): void {
    if (from === undefined) return;
    this.fetching = this.#readAhead.fetch(table, from, step)?.then(() => {
      this.fetching = undefined;
    });
  }
}

function tableOf(bucket: string): number {
  const table = tableNames.indexOf(bucket as BucketName);
  assert(table >= 0, "buckets have tables");
  return table;
}
