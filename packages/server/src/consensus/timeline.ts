/**
 * Records when recent entries were written to this member's log and when they were known to be committed. The times are
 * always recorded, once for all entries of an iteration, because a request is known to be slow only after it has ended.
 */

/** Monotonic milliseconds; undefined where it is not known any more, or never was. */
export interface Stages {
  readonly writeBeganMs: number | undefined;
  readonly writtenMs: number | undefined;
  readonly committedMs: number | undefined;
}

/** A power of two. At full load this covers one second, and a slower request loses the times of its first stages. */
const iterationsKept = 1024;

/** A ring buffer of times, each with the index of the last entry that it applies to. */
class Marks {
  readonly #last = new Float64Array(iterationsKept);
  readonly #began = new Float64Array(iterationsKept);
  readonly #ended = new Float64Array(iterationsKept);
  #count = 0;

  add(lastIndex: number, beganMs: number, endedMs: number): void {
    const at = this.#count++ & (iterationsKept - 1);
    this.#last[at] = lastIndex;
    this.#began[at] = beganMs;
    this.#ended[at] = endedMs;
  }

  /** The times of the iteration that included `index`. */
  find(index: number): { readonly beganMs: number; readonly endedMs: number } | undefined {
    let found: { readonly beganMs: number; readonly endedMs: number } | undefined;
    for (let nth = this.#count - 1; nth >= 0 && nth >= this.#count - iterationsKept; nth--) {
      const at = nth & (iterationsKept - 1);
      if ((this.#last[at] as number) < index) return found;
      found = { beganMs: this.#began[at] as number, endedMs: this.#ended[at] as number };
    }
    // The entry may belong to an earlier iteration whose times have been overwritten.
    return this.#count > iterationsKept ? undefined : found;
  }
}

export class Timeline {
  readonly #written = new Marks();
  readonly #committed = new Marks();

  /** The log holds all entries up to `lastIndex`. */
  written(lastIndex: number, beganMs: number, endedMs: number): void {
    this.#written.add(lastIndex, beganMs, endedMs);
  }

  committed(lastIndex: number, nowMs: number): void {
    this.#committed.add(lastIndex, nowMs, nowMs);
  }

  stagesOf(index: number): Stages {
    const written = this.#written.find(index);
    return {
      writeBeganMs: written?.beganMs,
      writtenMs: written?.endedMs,
      committedMs: this.#committed.find(index)?.endedMs,
    };
  }
}
