/** Fetches what a step of catching up will read: first its rows, then the previous records of their keys. */

import type { Fetches } from "../fetches.js";
import type { CatchUpQueue } from "./catch-up-queue.js";
import type { SelectedRows, WatchSource } from "./source.js";
import { rowsOfStep } from "./step-rows.js";
import { keyOfRow } from "./watch-event.js";
import type { WatcherGroup } from "./watcher-group.js";

export class CatchUpFetcher {
  readonly #source: WatchSource;
  readonly #fetches: Fetches;
  readonly #bytesMax: number;
  /** What has been requested for the coming step. Nothing is requested twice, so the step is certain to come. */
  #requested: "nothing" | "rows" | "previous" = "nothing";

  constructor(source: WatchSource, fetches: Fetches, bytesMax: number) {
    this.#source = source;
    this.#fetches = fetches;
    this.#bytesMax = bytesMax;
  }

  get hasBegun(): boolean {
    return this.#requested !== "nothing";
  }

  /** `lo`: the revision at which the step begins, if there is one. True when the step has to wait. */
  fetchFor(queue: CatchUpQueue, lo: number | undefined, rowsMax: number): boolean {
    const requested = this.#requested;
    this.#requested = "nothing";
    if (lo === undefined || requested === "previous" || !this.#source.isCold()) return false;
    const stepRows = rowsOfStep(this.#source, queue, lo, rowsMax);
    if (requested === "nothing") {
      stepRows.fetch(this.#fetches);
      if (this.#fetches.pending > 0) this.#requested = "rows";
    }
    if (this.#fetches.pending === 0) {
      this.#fetchPrevious(queue, stepRows, rowsMax);
      if (this.#fetches.pending > 0) this.#requested = "previous";
    }
    return this.hasBegun;
  }

  #fetchPrevious(queue: CatchUpQueue, stepRows: SelectedRows, rowsMax: number): void {
    if (![...queue.round].some(({ prevKv }) => prevKv)) return;
    const changed: [key: string, revision: number][] = [];
    let rows = 0;
    let bytes = 0;
    stepRows.scan((main, _sub, _tombstone, value) => {
      const key = keyOfRow(value);
      if (wantsPrevious(queue.group, key)) {
        changed.push([key, main]);
        bytes += value.length;
      }
      return ++rows < rowsMax && bytes < this.#bytesMax;
    });
    for (const [key, revision] of changed) this.#source.fetch(key, revision - 1, this.#fetches);
  }
}

/** Whether a watcher of the group gets the previous record with an event of this key. */
export function wantsPrevious(group: WatcherGroup, key: string): boolean {
  let isWanted = false;
  group.visit(key, ({ prevKv }) => {
    isWanted ||= prevKv;
  });
  return isWanted;
}
