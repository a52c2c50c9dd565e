/** A decoder of what comes from outside, as the fuzzer sees it. */

import type { SeededRandom } from "./random-messages.js";

export interface FuzzTarget {
  /** Input that the decoder takes; any kind of it, as the draws will. */
  sample(random: SeededRandom): Uint8Array;
  /**
   * Has the input decoded. What is wrong with the input may only be told as the decoder documents it: whatever this
   * throws or rejects with is a fault. Draws decide what the input does not, such as where it is cut into chunks.
   */
  decode(input: Uint8Array, random: SeededRandom): Promise<void> | void;
}

/** The input in 1 to 6 pieces, as a socket might deliver it. */
export function* inChunks(input: Uint8Array, random: SeededRandom): Generator<Uint8Array> {
  let at = 0;
  for (let left = random.below(6); left > 0; left--) {
    const end = at + random.below(input.length - at + 1);
    yield input.slice(at, end);
    at = end;
  }
  yield input.slice(at);
}

/** Runs `decode`; passes over what `isRefusal` knows. */
export function expectRefusal(isRefusal: (error: unknown) => boolean, decode: () => void): void {
  try {
    decode();
  } catch (error) {
    if (!isRefusal(error)) throw error;
  }
}

export function latin1(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}
