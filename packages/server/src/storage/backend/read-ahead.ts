/**
 * Fetches the rows ahead of a reader of the whole database. Updates scatter consecutive leaves over the file, so the
 * kernel's read-ahead misses them, and each would block the event loop for a read from the disk.
 */

import type { Database, WantedRows } from "../../database.js";
import { memberFlow } from "../../scheduler/fair-queue.js";

/** Limits what a reader takes between two pauses. */
export type ScanStep = Required<Pick<WantedRows, "rows" | "bytes">> & Pick<WantedRows, "isForSizes">;

const stepsAhead = 16;
const reader = { flow: memberFlow };

export class ReadAhead {
  readonly #source: Pick<Database, "isCold" | "fetch">;
  #isFetchingAhead = false;

  constructor(source: Pick<Database, "isCold" | "fetch">) {
    this.#source = source;
  }

  /** Resolves when the step from `key` on is in memory, and never rejects. Returns undefined if it is there already. */
  fetch(table: number, key: Uint8Array, step: ScanStep): Promise<void> | undefined {
    if (this.#source.isCold?.() !== true) return undefined;
    const fetching = this.#source.fetch?.(table, key, { ...step, reader });
    if (fetching === undefined || this.#isFetchingAhead) return fetching;
    this.#isFetchingAhead = true;
    const ahead = { ...step, rows: step.rows * stepsAhead, bytes: step.bytes * stepsAhead, reader };
    void Promise.resolve(this.#source.fetch?.(table, key, ahead)).then(() => {
      this.#isFetchingAhead = false;
    });
    return fetching;
  }
}
