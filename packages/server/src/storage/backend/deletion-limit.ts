/**
 * How many deleted records one commit may take. Each can make it read a block from the disk and rewrite that, and writers
 * wait when a commit takes so long that the buffer behind it fills. The cost varies a thousandfold with the size of the
 * rows and with the page cache, so each compaction begins with few, and the limit follows what its commits took.
 */

import type { Generation } from "./generation.js";

/** What a deleted record counts towards the bytes of a commit: 1/32 of the largest block that it can cause to be rewritten. */
const deletionBytes = 2048;
const firstLimit = 500;
const commitMsTarget = 250;
const growthMax = 4;

export class DeletionLimit {
  readonly #limitMax: number;
  #limit = firstLimit;

  constructor(commitBytes: number) {
    this.#limitMax = commitBytes / deletionBytes;
  }

  /** However slow the disk is, a commit may delete twice as many records as it writes, so that a compaction keeps up. */
  isReached({ deletedRecords, operations }: Pick<Generation, "deletedRecords" | "operations">): boolean {
    return deletedRecords >= Math.min(this.#limitMax, Math.max(this.#limit, 2 * (operations - deletedRecords)));
  }

  committed(deletedRecords: number, tookMs: number): void {
    this.#limit = Math.max(firstLimit, deletedRecords * Math.min(growthMax, commitMsTarget / tookMs));
  }
}
