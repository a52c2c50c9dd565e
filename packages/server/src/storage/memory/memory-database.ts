/**
 * The database port in memory, for `--memory`: a commit is carried out in pieces between other work, and nothing
 * outlives the process.
 */

import { assert } from "@etcd-ts/api";
import { PlainTable, RecordTable } from "@etcd-ts/store/rows";
import {
  type Batch,
  type Database,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type PinnedDatabase,
  tableNames,
} from "../../database.js";
import { deletionFlag, operationHeaderBytes } from "../backend/batch.js";
import { MemoryTables } from "./memory-tables.js";

/** What a batch's header can say. */
const keySizeMax = 0xffff;
/** Operations carried out at once: about a millisecond. */
const operationsPerPiece = 1000;
/** What a row takes besides its bytes, roughly. */
const rowOverheadBytes = 32;
const keyTable = tableNames.indexOf("key");

/** A transaction that is being carried out. */
interface Running {
  readonly blocks: Batch;
  block: number;
  offset: number;
}

export class MemoryDatabase implements Database {
  readonly keySizeMax: number = keySizeMax;
  readonly #pause: () => Promise<void>;
  readonly #tables: MemoryTables = new MemoryTables(
    tableNames.map((_, table) => (table === keyTable ? new RecordTable() : new PlainTable())),
  );
  #running: Running | undefined;
  #usedBytes = 0;
  #highWaterBytes = 0;

  /** `pause` resolves after other work of the loop. */
  constructor(pause: () => Promise<void>) {
    this.#pause = pause;
  }

  get(table: number, key: Uint8Array): Uint8Array | undefined {
    return this.#tables.get(table, key);
  }

  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    this.#tables.scan(table, lo, hi, visit);
  }

  async commit(batch: Batch): Promise<DatabaseSize> {
    assert(this.#running === undefined, "one commit at a time");
    const running: Running = { blocks: batch, block: 0, offset: 0 };
    this.#running = running;
    while (this.#carryOut(running, operationsPerPiece)) await this.#pause();
    this.#running = undefined;
    this.#highWaterBytes = Math.max(this.#highWaterBytes, this.#usedBytes);
    return this.size();
  }

  /** Reads see a commit as it is carried out; who has begun it knows what it writes. */
  refresh(): void {}

  /** A commit under way is carried out to its end first: what is pinned are whole transactions. */
  pin(): PinnedDatabase {
    if (this.#running !== undefined) this.#carryOut(this.#running, Number.POSITIVE_INFINITY);
    return this.#tables.pin();
  }

  size(): DatabaseSize {
    return { sizeBytes: Math.max(this.#highWaterBytes, this.#usedBytes), sizeInUseBytes: this.#usedBytes };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Carries out up to `operations`; false when none is left. */
  #carryOut(running: Running, operations: number): boolean {
    for (let left = operations; left > 0; left--) {
      const block = running.blocks[running.block];
      if (block === undefined) return false;
      if (running.offset === block.length) {
        running.block++;
        running.offset = 0;
        continue;
      }
      running.offset = this.#carryOutOne(block, running.offset);
    }
    return true;
  }

  /** The format is in backend/batch.ts. */
  #carryOutOne(block: Uint8Array, at: number): number {
    const header = new DataView(block.buffer, block.byteOffset + at, operationHeaderBytes);
    const operation = header.getUint8(0);
    const keyEnd = at + operationHeaderBytes + header.getUint16(1, true);
    const end = keyEnd + header.getUint32(3, true);
    const table = this.#tables.table(operation & ~deletionFlag);
    const key = block.subarray(at + operationHeaderBytes, keyEnd);
    const before = table.get(key);
    if (before !== undefined) this.#usedBytes -= key.length + before.length + rowOverheadBytes;
    if ((operation & deletionFlag) !== 0) table.set(key, undefined);
    else {
      table.set(key, block.subarray(keyEnd, end));
      this.#usedBytes += key.length + (end - keyEnd) + rowOverheadBytes;
    }
    return end;
  }
}
