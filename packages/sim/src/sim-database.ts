/**
 * The committed tables of a simulated member: a commit takes its time, is then durable, and readers see it after
 * `refresh`. What is under way at a crash is lost as a whole, as a transaction is.
 */

import {
  type Batch,
  checksumsTable,
  type Database,
  type DatabaseRowVisitor,
  type DatabaseSize,
  DiskError,
  forEachOperation,
  MemoryTables,
  type PinnedDatabase,
  type Prefetcher,
  storedTableNames,
} from "@etcd-ts/server/internal";
import type { Incarnation } from "./incarnation.js";
import type { SimRandom } from "./random.js";
import type { FileFault } from "./sim-disk.js";
import { bytesOf } from "./text.js";

const keySizeMax = 1978;

export type RowDamage = "flipped bit" | "missing row" | "stale row";

/** One database of a machine. */
export class DatabaseContent {
  tables: MemoryTables = new MemoryTables();
  /** By table, the row that was last overwritten or deleted, as it was. */
  readonly #replaced: (readonly [key: Uint8Array, value: Uint8Array] | undefined)[] = [];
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
    for (const table of storedTableNames.keys()) content.#set(table, bytesOf("root"), new Uint8Array(1));
    return content;
  }

  /** What has been committed. */
  copy(): DatabaseContent {
    const { sizeBytes, commits, isDamaged, format } = this;
    const tables = this.tables.copy();
    return Object.assign(new DatabaseContent(), { sizeBytes, commits, isDamaged, format, tables });
  }

  /** Changes one row, mostly of the largest table and mostly a recent one, which requests are likely to meet. */
  damage(kind: RowDamage, random: SimRandom): void {
    const tables = storedTableNames
      .map((_, table) => ({ table, keys: this.tables.keys(table) }))
      .filter(({ keys }) => keys.length > 0);
    const [largest] = tables.toSorted((a, b) => b.keys.length - a.keys.length);
    if (largest === undefined) return;
    this.isDamaged = true;
    const { table, keys } = random.chance(0.7) ? largest : random.pick(tables);
    const count = keys.length;
    const key = keys[count - 1 - random.integer(random.chance(0.7) ? Math.min(count, 10) : count)] as Uint8Array;
    const value = Uint8Array.from(this.tables.get(table, key) as Uint8Array);
    const replaced = this.#replaced[table];
    if (kind === "stale row" && replaced !== undefined) return this.#set(table, ...replaced);
    if (kind !== "flipped bit" || value.length === 0) return this.#set(table, key, undefined);
    const byte = random.integer(value.length);
    value[byte] = (value[byte] as number) ^ (1 << random.integer(8));
    this.tables.table(table).set(key, value);
  }

  #set(table: number, key: Uint8Array, value: Uint8Array | undefined): void {
    const before = this.tables.get(table, key);
    if (before !== undefined) this.#replaced[table] = [key, before];
    this.tables.table(table).set(key, value);
  }

  begin(batch: Batch): void {
    this.#pending = batch;
  }

  finish(): void {
    const batch = this.#pending;
    this.#pending = undefined;
    if (batch === undefined) return;
    this.commits++;
    forEachOperation(batch, (table, key, value) => {
      this.#set(table, key, value);
      if (value !== undefined && table !== checksumsTable) this.sizeBytes += key.length + value.length;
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
  prefetcher: Prefetcher | undefined;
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

  makeCold(): void {
    this.prefetcher = {
      threads: 3,
      isCold: () => this.#incarnation.world.now % 3000 < 2000,
      prefetch: () => this.#incarnation.complete(this.#random.exponential(2), () => {}),
    };
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.#content.tables.get(table, key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#content.tables.scan(table, lo, hi, visit);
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
    return this.#content.tables.pin();
  }

  size(): DatabaseSize {
    return { sizeBytes: this.#content.sizeBytes, sizeInUseBytes: this.#content.sizeBytes };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
