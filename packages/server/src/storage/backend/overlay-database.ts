/** A raw database over a file that is only read. Its commits stay in memory, and end with it. */

import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import { SortedRows } from "@etcd-ts/store";
import type { Batch, Database, DatabaseRowVisitor, DatabaseSize, DataFormat, PinnedDatabase } from "../../database.js";
import { forEachOperation } from "./batch.js";
import type { RawFile } from "./raw-file.js";

/** Stands for the value of a deleted row. */
const deleted = new Uint8Array(0);

export interface OverlayOptions {
  readonly format: DataFormat;
  /** By number. */
  readonly tableNames: readonly string[];
  readonly keySizeMax: number;
}

export class OverlayDatabase implements Database {
  readonly format: DataFormat;
  readonly keySizeMax: number;
  readonly #file: RawFile;
  readonly #names: readonly string[];
  /** By table. A commit replaces those that it changes, so a pin needs no copy. */
  #changes: readonly SortedRows[];
  #commits = 0;

  /** Takes over `file`. */
  constructor(file: RawFile, { format, tableNames, keySizeMax }: OverlayOptions) {
    this.format = format;
    this.keySizeMax = keySizeMax;
    this.#file = file;
    this.#names = tableNames;
    this.#changes = tableNames.map(() => new SortedRows());
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.#get(this.#changes, table, key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#scan(this.#changes, table, lo, hi, visit);
  }

  async commit(batch: Batch): Promise<DatabaseSize> {
    const changes = [...this.#changes];
    forEachOperation(batch, (table, key, value) => {
      if (changes[table] === this.#changes[table]) changes[table] = (changes[table] as SortedRows).snapshot();
      changes[table]?.set(latin1FromBytes(key), value ?? deleted);
    });
    this.#changes = changes;
    this.#commits++;
    return this.size();
  }

  lastCommitId(): number {
    return this.#file.lastCommitId + this.#commits;
  }

  refresh(): void {}

  pin(): PinnedDatabase {
    const changes = this.#changes;
    return {
      get: (table, key) => this.#get(changes, table, key),
      scan: (table, lo, hi, visit) => this.#scan(changes, table, lo, hi, visit),
      release: () => {},
    };
  }

  size(): DatabaseSize {
    return { sizeBytes: this.#file.sizeBytes, sizeInUseBytes: this.#file.sizeBytes };
  }

  async close(): Promise<void> {
    this.#file.close();
  }

  #get(changes: readonly SortedRows[], table: number, key: Uint8Array): Uint8Array | undefined {
    const changed = changes[table]?.get(latin1FromBytes(key));
    return changed === deleted ? undefined : (changed ?? this.#file.get(this.#names[table] ?? "", key));
  }

  #scan(
    changes: readonly SortedRows[],
    table: number,
    lo: Uint8Array,
    hi: Uint8Array | undefined,
    visit: DatabaseRowVisitor,
  ): void {
    const changed = changes[table] as SortedRows;
    const end = hi === undefined ? undefined : latin1FromBytes(hi);
    let from = latin1FromBytes(lo);
    let goesOn = true;
    const visitChanged = (key: string, value: Uint8Array): boolean => {
      goesOn = value === deleted || visit(bytesFromLatin1(key), value);
      return goesOn;
    };
    for (const [key, value] of this.#file.rows(this.#names[table] ?? "", lo)) {
      const text = latin1FromBytes(key);
      if (end !== undefined && text >= end) break;
      changed.scan(from, text, visitChanged);
      from = text;
      if (!goesOn || (changed.get(text) === undefined && !visit(key, value))) return;
    }
    changed.scan(from, end, visitChanged);
  }
}
