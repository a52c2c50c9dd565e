/**
 * Reads the keys of a new database back while its later ones are written, and builds their index. That checks each row as a
 * member's start would: against its checksum, as a record, and against the earlier rows of its key.
 */

import { assert, emptyBytes } from "@etcd-ts/api";
import { Budget, type RestoringIndex, runToEnd } from "@etcd-ts/store";
import { isTombstoneKey, readMain, readSub, tombstoneKeySize } from "@etcd-ts/store/rows";
import { type Database, keyAfter, tableNames } from "../../database.js";

const keyTable = tableNames.indexOf("key");

/** The message says what is wrong with a row that is stored as it came. */
export class InvalidRowError extends Error {}

export class ReadBack {
  readonly rows: RestoringIndex;
  readonly #database: Database;
  #next: Uint8Array = emptyBytes;
  #count = 0;

  /** The keys must be committed in order. */
  constructor(database: Database, rows: RestoringIndex) {
    this.#database = database;
    this.rows = rows;
  }

  /** Reads about `bytesMax` of what is committed. Throws `InvalidRowError` or `DatabaseDamagedError`. */
  step(bytesMax: number): void {
    // Other databases cannot be read during a commit.
    if (this.#database.leaves !== undefined) this.#read(bytesMax);
  }

  /** No commit may be under way. Throws as `step`. */
  readAll(): void {
    this.#read(Number.POSITIVE_INFINITY);
  }

  #read(bytesMax: number): void {
    let bytes = 0;
    const last = new Uint8Array(tombstoneKeySize);
    let lastSize = 0;
    this.#database.refresh();
    this.#database.scan(keyTable, this.#next, undefined, (key, value) => {
      try {
        this.rows.add(readMain(key), readSub(key), isTombstoneKey(key), value);
      } catch (error) {
        throw new InvalidRowError((error as Error).message, { cause: error });
      }
      for (lastSize = 0; lastSize < key.length; lastSize++) last[lastSize] = key[lastSize] as number;
      this.#count++;
      bytes += key.length + value.length;
      return bytes < bytesMax;
    });
    if (lastSize > 0) this.#next = keyAfter(last.subarray(0, lastSize));
  }

  /** To be called after the last commit. The index is complete then. Throws as `step`. */
  finish(): void {
    this.readAll();
    const stored = this.#database.digest?.(keyTable, emptyBytes, undefined)?.rows ?? this.#count;
    assert(stored === this.#count, "every row is read back");
    runToEnd(this.rows.finishTask(new Budget(Number.POSITIVE_INFINITY)));
  }
}
