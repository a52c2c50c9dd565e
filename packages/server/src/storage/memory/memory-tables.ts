/** The numbered tables of a database in memory: that of `--memory`, of the simulator, and of tests. */

import { assert } from "@etcd-ts/api";
import { PlainTable, type RowTable } from "@etcd-ts/store/rows";
import { type Batch, type DatabaseRowVisitor, type PinnedDatabase, storedTableNames } from "../../database.js";
import { forEachOperation } from "../backend/batch.js";

export class MemoryTables {
  readonly #tables: readonly RowTable[];

  /** By default there are the tables of either data format, and each takes any key. */
  constructor(tables: readonly RowTable[] = storedTableNames.map(() => new PlainTable())) {
    this.#tables = tables;
  }

  table(number: number): RowTable {
    const table = this.#tables[number];
    assert(table !== undefined, "the table exists");
    return table;
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.table(table).get(key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.table(table).scan(lo, hi, visit);
  }

  /** Copies of a table's keys, ascending. */
  keys(table: number): readonly Uint8Array[] {
    const keys: Uint8Array[] = [];
    this.scan(table, new Uint8Array(0), undefined, (key) => keys.push(key.slice()) > 0);
    return keys;
  }

  apply(batch: Batch): void {
    forEachOperation(batch, (table, key, value) => this.table(table).set(key, value));
  }

  /** Later writes to one of the two do not change the other. */
  copy(): MemoryTables {
    return new MemoryTables(this.#tables.map((table) => table.snapshot()));
  }

  pin(): PinnedDatabase {
    const copy = this.copy();
    return { get: copy.get.bind(copy), scan: copy.scan.bind(copy), release: () => {} };
  }
}
