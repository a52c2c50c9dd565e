/** A map of blocks in memory, and helpers that read and write the rows above it as text. */

import { assert, bytesFromLatin1, crc32c, latin1FromBytes } from "@etcd-ts/api";
import type { Batch, Database, DatabaseSize, PinnedDatabase, ScrubPosition } from "../../../database.js";
import { BatchWriter, forEachOperation } from "../../backend/batch.js";
import { type BlockDatabase, openBlocks } from "../block-database.js";
import type { BlockMap, ReadTransaction } from "../block-map.js";
import type { BlockLimits } from "../tree-builder.js";

export const table = 6;
export const tiny: BlockLimits = {
  leafBytes: 300,
  compressedLeafBytes: 200,
  leafRows: 8,
  branchEntries: 4,
  compressedBytesMin: 40,
};

/** Blocks that a test can damage. Like LMDB's, its reads see a commit before the promise resolves. */
export class Store implements BlockMap {
  readonly keySizeMax = 100;
  tables: Map<string, Uint8Array>[] = [new Map<string, Uint8Array>(), new Map<string, Uint8Array>()];
  reads = 0;
  openTransactions = 0;
  writtenBytes = 0;
  during = (): void => {};
  refresh = (): void => {};
  size = (): DatabaseSize => ({ sizeBytes: 0, sizeInUseBytes: 0, unusedBytes: 0 });
  close = async (): Promise<void> => {};
  scan: Database["scan"] = (number, lo, hi, visit) => {
    for (const [key, value] of this.tables[number] ?? []) {
      if (key >= latin1FromBytes(lo) && (hi === undefined || key < latin1FromBytes(hi)))
        visit(bytesFromLatin1(key), value);
    }
  };
  get(number: number, key: Uint8Array, tables: Store["tables"] = this.tables): Uint8Array | undefined {
    this.reads++;
    return tables[number]?.get(latin1FromBytes(key));
  }
  pin(): ReadTransaction {
    const { tables } = this;
    this.openTransactions++;
    return {
      get: (number: number, key: Uint8Array) => this.get(number, key, tables),
      release: () => void this.openTransactions--,
    };
  }
  async commit(batch: Batch): Promise<DatabaseSize> {
    this.tables = this.tables.map((rows) => new Map(rows));
    const missing: string[] = [];
    forEachOperation(batch, (number, key, value) => {
      this.writtenBytes += value?.length ?? 0;
      const name = latin1FromBytes(key);
      if (value !== undefined) this.tables[number]?.set(name, value);
      else if (this.tables[number]?.delete(name) !== true) missing.push(name);
    });
    for (const name of missing) assert(this.tables[1]?.has(name) === true, "it is stored, or a list takes its id");
    this.during();
    return this.size();
  }
}

export const open = (store: Store, limits: BlockLimits = tiny): Promise<BlockDatabase> =>
  openBlocks(store, { path: "/data.mdb", crc32c, limits });
export const keyOf = (number: number): string => String(number).padStart(6, "0");
export type Change = readonly [key: string, value?: string | undefined];

export function commit(database: Database, changes: readonly Change[], into: number = table): Promise<unknown> {
  const writer = new BatchWriter();
  for (const [key, value] of changes) {
    writer.add(into, bytesFromLatin1(key), value === undefined ? value : bytesFromLatin1(value));
  }
  return database.commit(writer.upTo(writer.place));
}

export function rowsOf(database: Pick<PinnedDatabase, "scan">, lo = "", hi?: string): Change[] {
  const rows: Change[] = [];
  const end = hi === undefined ? hi : bytesFromLatin1(hi);
  database.scan(table, bytesFromLatin1(lo), end, (k, v) => rows.push([latin1FromBytes(k), latin1FromBytes(v)]) > 0);
  return rows;
}

export function lookUp(database: Database, key: string): string | undefined {
  const value = database.get(table, bytesFromLatin1(key));
  return value && latin1FromBytes(value);
}

export async function scrub(database: BlockDatabase): Promise<void> {
  let from: ScrubPosition | undefined;
  do from = (await database.scrub(from, 1000)).next;
  while (from !== undefined);
}

export function drawFrom(seed: number): (bound: number) => number {
  let state = seed;
  return (bound: number) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % bound;
  };
}

/** What a start after a crash at this moment would find. */
export function crashed({ tables }: Store): Store {
  return Object.assign(new Store(), { tables: tables.map((rows) => new Map(rows)) });
}

/** How many blocks and lists are stored that the root does not lead to. */
export async function leftOver(store: Store): Promise<number> {
  const copy = crashed(store);
  const unread = new Set(copy.tables.flatMap((rows) => [...rows.keys()]));
  copy.get = (number, key) => {
    unread.delete(latin1FromBytes(key));
    return store.get(number, key);
  };
  await scrub(await open(copy));
  return unread.size;
}
