import { expect, test } from "vitest";
import { areEqualBytes } from "../../harness/vitest/equal-bytes.js";

test("only arrays of the same class with the same bytes are equal without vitest's comparison", () => {
  const bytes = Uint8Array.of(1, 2);
  expect(areEqualBytes(bytes, Uint8Array.of(0, 1, 2).subarray(1))).toBe(true);
  for (const other of [Uint8Array.of(1, 3), Uint8Array.of(1), Buffer.from(bytes), [1, 2]]) {
    expect(areEqualBytes(bytes, other)).toBeUndefined();
    expect({ bytes }).not.toEqual({ bytes: other });
  }
});
