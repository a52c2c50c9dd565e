/** Finds the longest pause in some progress since a given time. */

/** Beyond so many, the shortest pause is forgotten. */
const pausesMax = 32;

export class Pauses {
  /** Each pause is later and shorter than the one before it, so a pause is dropped once a longer one follows. */
  readonly #pauses: { readonly fromMs: number; readonly toMs: number }[] = [];
  #lastMs = Number.NEGATIVE_INFINITY;

  progressed(nowMs: number): void {
    const fromMs = this.#lastMs;
    this.#lastMs = nowMs;
    // Most progress follows within a millisecond, and allocates nothing.
    if (nowMs - fromMs < 1) return;
    const pauses = this.#pauses;
    for (
      let last = pauses.at(-1);
      last !== undefined && last.toMs - last.fromMs <= nowMs - fromMs;
      last = pauses.at(-1)
    )
      pauses.pop();
    if (pauses.length === pausesMax) pauses.pop();
    pauses.push({ fromMs, toMs: nowMs });
  }

  /** A pause that ended after `sinceMs` counts in full, and so does the current one. */
  longestMs(sinceMs: number, nowMs: number): number {
    const pause = this.#pauses.find(({ toMs }) => toMs > sinceMs);
    return Math.max(nowMs - this.#lastMs, pause === undefined ? 0 : pause.toMs - pause.fromMs);
  }
}
