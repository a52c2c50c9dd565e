import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { correctedValue, differingBytes, rowsBetween, withBitCorrected } from "./stored-rows.js";
import { row } from "./testing/rows.js";

test.each([
  [0, true],
  [511, true],
  [512, false],
  [588, false],
  [589, true],
  [599, true],
])("a bit is corrected only in the first 512 and the last 11 bytes: byte %i of 600", (at, isCorrected) => {
  const written = row("a", new Uint8Array(600));
  for (const bit of [0x01, 0x80]) {
    expect(correctedValue(crc32c, { ...written, value: written.value.with(at, bit) })).toEqual(
      isCorrected ? written.value : undefined,
    );
  }
});

test.each([
  [[1, 0, 0], true],
  [[0, 0x80, 0], true],
  [[0, 0, 1], false],
  [[0, 3, 0], false],
  [[0, 0, 0], false],
])("%j is one flipped bit in the first two bytes: %s", (bytes, expected) => {
  const corrected = withBitCorrected(Uint8Array.from(bytes), 2, (tried) => tried.every((byte) => byte === 0));
  expect(corrected !== undefined).toBe(expected);
});

test("bytes that only one of two values has count as differing", () => {
  const [short, long] = [Uint8Array.of(1, 2), Uint8Array.of(1, 9, 3)];
  expect([differingBytes(short, long), differingBytes(long, short)]).toEqual([2, 2]);
});

test("a range of rows includes its start but not its end", () => {
  const [a, b, c] = [..."abc"].map((key) => row(key, ""));
  expect([...rowsBetween([a, b, c], b.key, c.key)]).toEqual([b]);
});
