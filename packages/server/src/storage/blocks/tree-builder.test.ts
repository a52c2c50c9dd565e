import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { Block } from "./block.js";
import { portableLz4 } from "./lz4.js";
import { drawFrom } from "./testing/block-fixture.js";
import { blockLimits, TreeBuilder } from "./tree-builder.js";

const codec = { crc32c, lz4: portableLz4 };

function leavesOf(fill, limits = blockLimits) {
  const blocks = [];
  const builder = new TreeBuilder(codec, limits, (bytes) => blocks.push(new Block(bytes.slice())));
  fill(builder);
  builder.finish();
  return blocks.filter((block) => !block.isBranch);
}

/** Rows whose values compress to about `noise` of their size. */
const rows = (count, bytes, noise) => (builder) => {
  const draw = drawFrom(1);
  for (let i = 0; i < count; i++) {
    const value = new Uint8Array(bytes).map((_, at) => (at < bytes * noise ? draw(1 << 24) >> 16 : 0));
    builder.addRow({ key: Uint8Array.of(i), value, checksum: crc32c(crc32c(0, Uint8Array.of(i)), value) | 0 });
  }
};
const countsOf = (leaves) => leaves.map(({ count }) => count);

test("compressed leaves end at 16 KiB, and uncompressed ones at about 32 KiB", () => {
  expect(countsOf(leavesOf(rows(21, 3000, 0.3)))).toEqual([5, 5, 5, 5, 1]);
  expect(countsOf(leavesOf(rows(3, 15_000, 0.3)))).toEqual([1, 1, 1]);
  expect(countsOf(leavesOf(rows(21, 3000, 1)))).toEqual([11, 10]);
});

test("rows are not compressed into leaves whose pages would take more than the rows", () => {
  const leaves = leavesOf(rows(12, 10_000, 0.83));
  expect(countsOf(leaves)).toEqual([3, 3, 3, 3]);
  expect(leaves.every(({ isPlain }) => isPlain)).toBe(true);
});

test("a compressed leaf of 64 KiB is readable, and is cut when it is copied", () => {
  const valuesOf = (leaves) =>
    leaves.flatMap((leaf) => Array.from({ length: leaf.count }, (_, i) => leaf.checkedValue(i, codec).slice()));
  const large = leavesOf(rows(20, 3000, 0.3), { ...blockLimits, compressedLeafBytes: 64 << 10 });
  const copied = leavesOf((builder) => builder.addLeaf(large[0]));
  expect([countsOf(large), countsOf(copied)]).toEqual([[20], [5, 5, 5, 5]]);
  expect(valuesOf(copied)).toEqual(valuesOf(large));
});
