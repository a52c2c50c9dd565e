/** Leaves on their way from one database to another. Both ends check every row against its checksum. */

import type { Batch, Leaf } from "../../database.js";
import { viewOperations } from "../backend/batch.js";
import { Block, blockKind, type Codec, type Entry, encodeBlock, newRow } from "./block.js";
import { BlockBuffer } from "./block-buffer.js";
import { type BlockLimits, blockLimits, TreeBuilder } from "./tree-builder.js";

/** LZ4 cannot shrink anything further. */
const compressionMax = 256;
/** A single row may be as large as a Raft message. Writers end a leaf of several rows at a sixteenth of its limit. */
const decodedBytesMax = { oneRow: 1 << 30, severalRows: 1 << 20 };

const rewritten = new BlockBuffer();
const received = new BlockBuffer();

/**
 * The leaf that has only `rows`, which are checked rows of `stored`. If that has any others, it is rewritten, so that no
 * deleted value is passed on. The result is valid until the next call.
 */
export function leafToCopy(stored: Block, rows: readonly Entry[], codec: Codec): Leaf {
  if (rows.length === stored.count && stored.isWellFormed()) return { stored: stored.bytes, rows };
  const plain = encodeBlock(blockKind.leaf, rows, (size) => rewritten.take(size));
  return { stored: (stored.isPlain ? plain : (plain.compress(codec) ?? plain)).bytes, rows };
}

/** See `Leaves.pack`. They are the leaves of a tree of these rows. */
export function packLeaves(
  batch: Batch,
  codec: Codec,
  limits: BlockLimits | undefined,
  visit: (firstKey: Uint8Array, stored: Uint8Array) => void,
): void {
  const builder = new TreeBuilder(codec, limits ?? blockLimits, (bytes) => {
    const block = new Block(bytes);
    if (!block.isBranch) visit(block.key(0), bytes);
    return 0;
  });
  viewOperations(batch, (_table, key, value) => builder.addRow(newRow(key, value as Uint8Array, codec)));
  builder.finish();
}

/** See `Leaves.check`. */
export function checkLeaf(bytes: Uint8Array, codec: Codec): Leaf | undefined {
  const stored = new Block(bytes);
  if (stored.isBranch || !stored.isWellFormed()) return undefined;
  const sizeMax = stored.count === 1 ? decodedBytesMax.oneRow : decodedBytesMax.severalRows;
  if (stored.decodedSize > Math.min(sizeMax, bytes.length * compressionMax)) return undefined;
  const leaf = stored.isPlain ? stored : stored.decodeInto(received.take(stored.decodedSize), codec);
  const rows: Entry[] = [];
  for (let position = 0; position < leaf.count; position++) {
    if (!leaf.isIntact(position, codec)) return undefined;
    rows.push(leaf.entry(position));
  }
  return { stored: bytes, rows };
}
