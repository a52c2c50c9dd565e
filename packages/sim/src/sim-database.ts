/**
 * The committed tables of a simulated member: a commit takes its time, is then durable, and readers see it after
 * `refresh`. What is under way at a crash is lost as a whole, as a transaction is.
 */

import { compareBytes } from "@etcd-ts/api";
import {
  type Batch,
  checksumsTable,
  type Database,
  type DatabaseRowVisitor,
  type DatabaseSize,
  DiskError,
  forEachOperation,
  type PinnedDatabase,
  storedTableNames,
} from "@etcd-ts/server/internal";
import type { Incarnation } from "./incarnation.js";
import type { SimRandom } from "./random.js";
import type { FileFault } from "./sim-disk.js";
import { bytesOf } from "./text.js";

const keySizeMax = 1978;

export type RowDamage = "flipped bit" | "missing row" | "stale row";

/** Sorted rows of one table. Most are appended at the end: revisions ascend. */
class Table {
  readonly keys: Uint8Array[] = [];
  readonly values: Uint8Array[] = [];
  /** The row that was last overwritten or deleted, as it was. */
  replaced: readonly [key: Uint8Array, value: Uint8Array] | undefined;

  /** The same rows; their bytes never change. */
  copy(): Table {
    const copy = new Table();
    for (let at = 0; at < this.keys.length; at++) {
      copy.keys.push(this.keys[at] as Uint8Array);
      copy.values.push(this.values[at] as Uint8Array);
    }
    return copy;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const at = this.position(key);
    return this.has(at, key) ? this.values[at] : undefined;
  }

  scan(lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    for (let at = this.position(lo); at < this.keys.length; at++) {
      const key = this.keys[at] as Uint8Array;
      if (hi !== undefined && compareBytes(key, hi) >= 0) return;
      if (!visit(key, this.values[at] as Uint8Array)) return;
    }
  }

  /** Position of the first row at or above the key. */
  position(key: Uint8Array): number {
    const last = this.keys.at(-1);
    if (last === undefined || compareBytes(last, key) < 0) return this.keys.length;
    let lo = 0;
    let hi = this.keys.length;
    while (lo < hi) {
      const middle = (lo + hi) >> 1;
      if (compareBytes(this.keys[middle] as Uint8Array, key) < 0) lo = middle + 1;
      else hi = middle;
    }
    return lo;
  }

  has(position: number, key: Uint8Array): boolean {
    const found = this.keys[position];
    return found !== undefined && compareBytes(found, key) === 0;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    const at = this.position(key);
    if (this.has(at, key)) {
      this.replaced = [key, this.values[at] as Uint8Array];
      this.values[at] = value;
    } else {
      this.keys.splice(at, 0, key);
      this.values.splice(at, 0, value);
    }
  }

  delete(key: Uint8Array): void {
    const at = this.position(key);
    if (!this.has(at, key)) return;
    this.replaced = [key, this.values[at] as Uint8Array];
    this.keys.splice(at, 1);
    this.values.splice(at, 1);
  }
}

/** One database of a machine. */
export class DatabaseContent {
  tables: readonly Table[] = storedTableNames.map(() => new Table());
  format: 1 | 2 = 2;
  sizeBytes = 0;
  commits = 0;
  /** The transaction under way. */
  #pending: Batch | undefined;

  isDamaged = false;

  /** What is found in the place of a database that was lost. */
  static lost(): DatabaseContent {
    const content = new DatabaseContent();
    content.isDamaged = true;
    return content;
  }

  /** One that cannot be opened. Unlike an empty one, it is not filled again from the log. */
  static unreadable(): DatabaseContent {
    const content = DatabaseContent.lost();
    for (const table of content.tables) table.put(bytesOf("root"), new Uint8Array(1));
    return content;
  }

  /** What has been committed. */
  copy(): DatabaseContent {
    const { sizeBytes, commits, isDamaged, format } = this;
    const tables = this.tables.map((table) => table.copy());
    return Object.assign(new DatabaseContent(), { sizeBytes, commits, isDamaged, format, tables });
  }

  /** Changes one row, mostly of the largest table and mostly a recent one, which requests are likely to meet. */
  damage(kind: RowDamage, random: SimRandom): void {
    const tables = this.tables.filter(({ keys }) => keys.length > 0);
    const [largest] = tables.toSorted((a, b) => b.keys.length - a.keys.length);
    if (largest === undefined) return;
    this.isDamaged = true;
    const table = random.chance(0.7) ? largest : random.pick(tables);
    const count = table.keys.length;
    const at = count - 1 - random.integer(random.chance(0.7) ? Math.min(count, 10) : count);
    const value = Uint8Array.from(table.values[at] as Uint8Array);
    if (kind === "stale row" && table.replaced !== undefined) return table.put(...table.replaced);
    if (kind !== "flipped bit" || value.length === 0) return table.delete(table.keys[at] as Uint8Array);
    const byte = random.integer(value.length);
    value[byte] = (value[byte] as number) ^ (1 << random.integer(8));
    table.values[at] = value;
  }

  begin(batch: Batch): void {
    this.#pending = batch;
  }

  finish(): void {
    const batch = this.#pending;
    this.#pending = undefined;
    if (batch === undefined) return;
    this.commits++;
    forEachOperation(batch, (number, key, value) => {
      const table = this.tables[number];
      if (table === undefined) throw new RangeError(`no table ${number}`);
      if (value === undefined) table.delete(key);
      else {
        table.put(key, value);
        if (number !== checksumsTable) this.sizeBytes += key.length + value.length;
      }
    });
  }

  /** The process has ended: the transaction under way is durable as a whole, though nobody was told, or not at all. */
  crash(random: SimRandom): void {
    if (random.chance(0.5)) this.finish();
    else this.#pending = undefined;
  }
}

export interface SimDatabasePorts {
  /** Milliseconds of a commit, on average. */
  latencyMs(): number;
  /** A commit has begun. */
  began(): void;
  fault?(): FileFault | undefined;
}

export class SimDatabase implements Database {
  readonly keySizeMax: number = keySizeMax;
  readonly #content: DatabaseContent;
  readonly #incarnation: Incarnation;
  readonly #random: SimRandom;
  readonly #ports: SimDatabasePorts;

  constructor(content: DatabaseContent, incarnation: Incarnation, random: SimRandom, ports: SimDatabasePorts) {
    this.#content = content;
    this.#incarnation = incarnation;
    this.#random = random;
    this.#ports = ports;
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.#table(table).get(key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#table(table).scan(lo, hi, visit);
  }

  commit(batch: Batch): Promise<DatabaseSize> {
    const { isFull = false, delayMs = 0 } = this.#ports.fault?.() ?? {};
    if (isFull) return Promise.reject(new DiskError("commit", "data.mdb", "ENOSPC"));
    this.#content.begin(batch);
    this.#ports.began();
    return this.#incarnation.complete(this.#random.exponential(this.#ports.latencyMs()) + delayMs, () => {
      this.#content.finish();
      return this.size();
    });
  }

  lastCommitId(): number {
    return this.#content.commits;
  }

  refresh(): void {}

  diskFreeBytes(): number | undefined {
    return this.#ports.fault?.()?.isFull === true ? 0 : undefined;
  }

  pin(): PinnedDatabase {
    const tables = this.#content.tables.map((table) => table.copy());
    const rowsOf = (table: number): Table => tables[table] ?? new Table();
    return {
      get: (table, key) => rowsOf(table).get(key),
      scan: (table, lo, hi, visit) => rowsOf(table).scan(lo, hi, visit),
      release: () => {},
    };
  }

  size(): DatabaseSize {
    return { sizeBytes: this.#content.sizeBytes, sizeInUseBytes: this.#content.sizeBytes };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #table(number: number): Table {
    const table = this.#content.tables[number];
    if (table === undefined) throw new RangeError(`no table ${number}`);
    return table;
  }
}
