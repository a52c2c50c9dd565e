import { expect, test } from "vitest";
import { blockKind, encodeBlock } from "./block.js";
import { BlockCache, TreeCache } from "./block-cache.js";

test.each([
  { rowBytes: 300, cachedAtLeast: 200, cachedAtMost: 200 },
  { rowBytes: 3000, cachedAtLeast: 50, cachedAtMost: 70 },
])("of 200 uncompressed leaves that are read twice, with rows of $rowBytes bytes", ({ rowBytes, ...wanted }) => {
  const rows = Array.from({ length: 30_000 / rowBytes }, (_, i) => ({
    key: Uint8Array.of(i),
    value: new Uint8Array(rowBytes),
    checksum: 0,
  }));
  const leaf = encodeBlock(blockKind.leaf, rows, (size) => new Uint8Array(size));
  const cache = new TreeCache();
  cache.resize(64 << 20, 50e6);
  const ids = Array.from({ length: 200 }, (_, i) => i + 1);
  for (const id of [...ids, ...ids]) cache.takeLeaf(id, leaf, {});
  const cached = ids.filter((id) => cache.leaf(id) !== undefined).length;
  expect(cached).toBeGreaterThanOrEqual(wanted.cachedAtLeast);
  expect(cached).toBeLessThanOrEqual(wanted.cachedAtMost);
});

test("a cleared cache has no block, and uses its memory again", () => {
  const row = { key: Uint8Array.of(1), value: Uint8Array.of(2), checksum: 0 };
  const leaf = encodeBlock(blockKind.leaf, [row], (size) => new Uint8Array(size));
  const cache = new BlockCache(0);
  const { buffer } = cache.add(1, leaf, {}).bytes;
  cache.clear();
  expect(cache.get(1)).toBeUndefined();
  expect(cache.add(2, leaf, {}).bytes.buffer).toBe(buffer);
});
