/** Measures for how long the oldest unfinished item of a numbered sequence has waited, from samples of its two ends. */

/** Further samples are merged into the last one, which overstates the wait of their items. */
const samplesMax = 1024;

export class Backlog {
  /** When each number was first seen as the end of the sequence, oldest first. */
  readonly #samples: { last: number; readonly atMs: number }[] = [];

  /** The items up to `last` exist, and those up to `finished` are done. Returns the wait, counted from its first sample. */
  sample({ last, finished }: { readonly last: number; readonly finished: number }, nowMs: number): number {
    const samples = this.#samples;
    while (samples[0] !== undefined && samples[0].last <= finished) samples.shift();
    const newest = samples.at(-1);
    if (last > (newest?.last ?? finished)) {
      if (newest === undefined || samples.length < samplesMax) samples.push({ last, atMs: nowMs });
      else newest.last = last;
    }
    return nowMs - (samples[0]?.atMs ?? nowMs);
  }

  clear(): void {
    this.#samples.length = 0;
  }
}
