/** Finds the histories that began after a compaction had removed every key of the last backup. They need the operator. */

import type { StateModel } from "../model.js";

const allKeys = { key: "\0", rangeEnd: "\0" };

export class CompactedEvidence {
  readonly #histories = new Set<string>();
  #lastRevision = 0;

  /** The result holds only for runs with one timeline, whose model this is. */
  stored(name: string, model: Pick<StateModel, "compactRevision" | "range"> | undefined): void {
    const [, revision] = /-(?:full|changes)-(?:\d+-)?(\d+)\./.exec(name) ?? [];
    if (revision !== undefined) this.#lastRevision = Math.max(this.#lastRevision, Number(revision));
    const [, history] = /\.([0-9a-f]{8})-origin-unknown$/.exec(name) ?? [];
    const last = this.#lastRevision;
    // A history that has never had a key needs no evidence.
    if (history === undefined || model === undefined || last <= 1 || model.compactRevision <= last) return;
    const oldestKeys = model.range(allKeys, model.compactRevision);
    if (oldestKeys.every(({ modRevision }) => modRevision > last)) this.#histories.add(history);
  }

  has(history: string): boolean {
    return this.#histories.has(history);
  }
}
