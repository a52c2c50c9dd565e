/** What happens to a sample before a decoder gets it. */

import { mutate, type SeededRandom } from "./random-messages.js";

/** Longest input: at this size, what takes more than linear time shows it, and what takes linear time is well within it. */
const inputBytesMax = 64 * 1024;

type Damage = (random: SeededRandom, input: Uint8Array, other: () => Uint8Array) => Uint8Array;

/** One to four kinds of damage; `other` makes further samples. */
export function damage(random: SeededRandom, sample: Uint8Array, other: () => Uint8Array): Uint8Array {
  let input = sample;
  for (let left = random.below(4); left >= 0; left--) input = random.pick(kinds)(random, input, other);
  return input.subarray(0, inputBytesMax);
}

/** Numbers at which lengths and counts go wrong. */
const extremes: readonly bigint[] = [
  ...[0n, 1n, 0x7fn, 0x80n, 0xffn, 0x7fffn, 0xffffn, 0xff_ffffn, 0x7fff_ffffn, 0x8000_0000n, 0xffff_fffen],
  ...[0xffff_ffffn, 0x1_0000_0000n, 2n ** 53n - 1n, 2n ** 53n, 2n ** 63n - 1n, 2n ** 63n, 2n ** 64n - 1n],
];

const kinds: readonly Damage[] = [
  // Bits, bytes, cuts, insertions, doubled parts and fields of protobuf; the most frequent.
  mutate,
  mutate,
  mutate,
  /** Writes an extreme number over 1 to 8 bytes, in either order. */
  function setLength(random, input) {
    const copy = input.slice();
    const size = random.pick([1, 2, 3, 4, 8]);
    if (copy.length < size) return copy;
    const at = random.below(copy.length - size + 1);
    const isLittleEndian = random.chance(2);
    let rest = random.pick(extremes);
    for (let i = 0; i < size; i++, rest >>= 8n)
      copy[isLittleEndian ? at + i : at + size - 1 - i] = Number(rest & 0xffn);
    return copy;
  },
  /** The beginning of this with the end of another. */
  function splice(random, input, other) {
    const tail = other();
    return joined(input.subarray(0, random.below(input.length + 1)), tail.subarray(random.below(tail.length + 1)));
  },
  function append(_random, input, other) {
    return joined(input, other());
  },
  /** A part many times over; seldom, as it takes the time of a hundred others. */
  function repeat(random, input) {
    if (!random.chance(20) || input.length === 0) return input;
    const start = random.below(input.length);
    const part = input.subarray(start, start + 1 + random.below(64));
    const count = Math.floor((1 + random.below(inputBytesMax)) / part.length);
    const end = start + part.length;
    return joined(input.subarray(0, start), ...Array.from({ length: count }, () => part), input.subarray(end));
  },
];

function joined(...parts: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts));
}
