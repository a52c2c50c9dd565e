/**
 * The database port in memory. Commits wait until the test lets them through; views are scribbled over when they end.
 */

import {
  type Batch,
  type Database,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type PinnedDatabase,
  tableNames,
} from "../../../database.js";
import { MemoryTables } from "../../memory/memory-tables.js";

export class FakeDatabase implements Database {
  readonly keySizeMax: number = 20;
  /** What is on disk. */
  durable: MemoryTables = new MemoryTables();
  /** What reads see. */
  #visible = this.durable;
  #pending:
    | { readonly batch: Batch; readonly resolve: (size: DatabaseSize) => void; readonly reject: (e: Error) => void }
    | undefined;
  #lent: Uint8Array | undefined;
  isClosed = false;
  /** Pinned reads that were not released. */
  pins = 0;

  get hasPendingCommit(): boolean {
    return this.#pending !== undefined;
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.#get(this.#visible, table, key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#scan(this.#visible, table, lo, hi, visit);
  }

  pin(): PinnedDatabase {
    const tables = this.#visible;
    this.pins++;
    return {
      get: (table, key) => this.#get(tables, table, key),
      scan: (table, lo, hi, visit) => this.#scan(tables, table, lo, hi, visit),
      release: () => {
        this.pins--;
      },
    };
  }

  #get(tables: MemoryTables, table: number, key: Uint8Array): Uint8Array | undefined {
    const value = tables.get(table, key);
    return value === undefined ? undefined : this.#lend(value);
  }

  #scan(tables: MemoryTables, ...[table, lo, hi, visit]: Parameters<Database["scan"]>): void {
    tables.scan(table, lo, hi, (key, value) => visit(key, this.#lend(value)));
  }

  commit(batch: Batch): Promise<DatabaseSize> {
    if (this.#pending !== undefined) throw new Error("two commits at once");
    return new Promise((resolve, reject) => {
      this.#pending = { batch, resolve, reject };
    });
  }

  /** Lets the commit under way succeed or, with an error, fail; does nothing when there is none. */
  settle(error?: Error): void {
    const pending = this.#pending;
    this.#pending = undefined;
    if (pending === undefined) return;
    if (error !== undefined) return pending.reject(error);
    this.durable = this.durable.copy();
    this.durable.apply(pending.batch);
    pending.resolve(this.size());
  }

  refresh(): void {
    this.#visible = this.durable;
  }

  size(): DatabaseSize {
    const rows = tableNames.reduce((sum, _, table) => sum + this.durable.keys(table).length, 0);
    return { sizeBytes: rows * 100, sizeInUseBytes: rows * 50 };
  }

  async close(): Promise<void> {
    this.isClosed = true;
  }

  /** The same disk after a crash: a commit under way has not happened. */
  reopened(): FakeDatabase {
    const next = new FakeDatabase();
    next.durable = this.durable;
    next.refresh();
    return next;
  }

  /** A copy that becomes garbage with the next call, as the port allows. */
  #lend(value: Uint8Array): Uint8Array {
    this.#lent?.fill(0xee);
    this.#lent = value.slice();
    return this.#lent;
  }
}
