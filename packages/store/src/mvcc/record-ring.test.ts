import { expect, test } from "vitest";
import { RecordRing } from "./record-ring.js";

const mebibyte = 1 << 20;

test("the ring grows with the number of keys up to its limit, and keeps its records meanwhile", () => {
  let keys = 10;
  const ring = new RecordRing({ sizeBytes: 16 * mebibyte, keyCount: () => keys });
  const positions = [];
  /** Writes 20 MiB, and returns the MiB that are held. */
  const write = () => {
    for (let i = 0; i < 40; i++) {
      const position = ring.reserve(mebibyte / 2);
      ring.bufferAt(position)[ring.offsetAt(position)] = positions.push(position);
    }
    const held = positions.filter((position) => ring.holds(position));
    for (const at of held) expect(ring.bufferAt(at)[ring.offsetAt(at)]).toBe(positions.indexOf(at) + 1);
    return held.length / 2;
  };
  expect(write()).toBe(8);
  keys = 12 * 2048;
  expect(write()).toBe(12);
  keys = 1e6;
  expect(write()).toBe(16);
});
