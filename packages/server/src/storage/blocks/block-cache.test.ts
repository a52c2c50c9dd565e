import { expect, test } from "vitest";
import { blockKind, encodeBlock } from "./block.js";
import { BlockCache, TreeCache } from "./block-cache.js";

test("a leaf is cached only when it is soon needed again, and the leaves take 4 MiB at most", () => {
  const row = { key: Uint8Array.of(1), value: new Uint8Array(16_000), checksum: 0 };
  const leaf = encodeBlock(blockKind.leaf, [row], (size) => new Uint8Array(size));
  const cache = new TreeCache();
  cache.resize(64 << 20, 50e6);
  const ids = Array.from({ length: 1024 }, (_, i) => i + 1);
  const cached = () => ids.filter((id) => cache.leaf(id) !== undefined);
  for (const id of [...ids, ...ids]) expect(cache.takeLeaf(id, leaf, {})).toBe(leaf);
  expect(cached()).toEqual([]);
  for (const id of ids.flatMap((each) => [each, each])) cache.takeLeaf(id, leaf, {});
  expect(cached()).toEqual(ids.slice(-256));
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
