/**
 * Tells whether a client reads its responses. It is sampled about once a second, and only while the response budget is
 * exhausted and the reads of other clients wait.
 */

/** A client has stalled when it has read no more than this in each of several samples in a row, */
const stalledBytes = 16 * 1024;
const stalledSamples = 3;
/** or this, for longer: otherwise a trickle could keep all other clients waiting for ever. */
const slowBytes = 1024 * 1024;
const slowSamples = 20;

export class ReadProgress {
  /** −1 before the first sample. */
  #takenBytes = -1;
  #stalledCount = 0;
  #slowCount = 0;

  /** Takes a sample of the connection's counters and returns whether the client has stalled. */
  hasStalled({ takenBytes, heldBytes }: { readonly takenBytes: number; readonly heldBytes: number }): boolean {
    const isBehind = this.#takenBytes >= 0 && heldBytes > 0;
    const readBytes = isBehind ? takenBytes - this.#takenBytes : Number.POSITIVE_INFINITY;
    this.#takenBytes = takenBytes;
    this.#stalledCount = readBytes <= stalledBytes ? this.#stalledCount + 1 : 0;
    this.#slowCount = readBytes <= slowBytes ? this.#slowCount + 1 : 0;
    return this.#stalledCount >= stalledSamples || this.#slowCount >= slowSamples;
  }
}
