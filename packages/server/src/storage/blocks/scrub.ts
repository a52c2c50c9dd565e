/** Checks the stored blocks of one root, a bounded step at a time, past all caches. It runs on any thread. */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import type { ScrubPosition } from "../../database.js";
import { describeRow } from "../checksums/damage.js";
import { BlockDamage } from "./block.js";
import { BlockBuffer } from "./block-buffer.js";
import { TreeCache } from "./block-cache.js";
import { type BlockSource, readBlock } from "./block-source.js";
import { isDeleted, type Reference } from "./reference.js";
import { emptyRoot, encodeRoot, type Root, rootKey, rootTable } from "./root.js";
import { type Cursor, TreeReader } from "./tree-reader.js";

export interface ScrubFinding {
  /** Contains no key and no value. */
  readonly text: string;
  /** The row as it is now, when its block can be read. */
  readonly row?: { readonly table: number; readonly key: Uint8Array; readonly value: Uint8Array };
}

export interface ScrubReport {
  /** Undefined after the last block. */
  readonly next: ScrubPosition | undefined;
  /** Uncompressed bytes that were checked. */
  readonly bytes: number;
  readonly findings: readonly ScrubFinding[];
}

const buffer = new BlockBuffer();
/** Holds the branches of one step. A new one for each step would leave as much garbage as there are data. */
const cache = new TreeCache();
/** What a damaged block counts as, so that a step through nothing but damage ends, too. */
const damagedBlockBytes = 4096;

/** Checks leaves, and the branches above them, from `from` (undefined: the beginning) until `bytesMax` are reached. */
export function scrubBlocks(
  source: BlockSource,
  root: Root,
  from: ScrubPosition | undefined,
  bytesMax: number,
): ScrubReport {
  cache.branches.clear();
  const reader = new TreeReader(source, root, cache);
  const findings: ScrubFinding[] = [];
  if (from === undefined && !isStored(source, root))
    findings.push({ text: "its root is not the one that was written" });
  let bytes = 0;
  for (let table = from?.table ?? 0; table < root.trees.length; table++) {
    const tree = root.trees[table];
    const cursor: Cursor = { next: table === from?.table ? from.key : emptyBytes };
    while (tree !== undefined && cursor.next !== undefined) {
      if (bytes >= bytesMax) return { next: { table, key: cursor.next }, bytes, findings };
      try {
        bytes += checkLeaf(source, table, reader.findLeaf(table, tree, cursor.next, cursor), findings);
      } catch (error) {
        if (!(error instanceof BlockDamage)) throw error;
        findings.push({ text: error.message });
        bytes += damagedBlockBytes;
      }
    }
  }
  return { next: undefined, bytes, findings };
}

function isStored({ raw }: BlockSource, root: Root): boolean {
  return compareBytes(raw.get(rootTable, rootKey) ?? encodeRoot(emptyRoot), encodeRoot(root)) === 0;
}

/** Returns the leaf's size. */
function checkLeaf(source: BlockSource, table: number, reference: Reference, findings: ScrubFinding[]): number {
  const stored = readBlock(source, table, reference);
  const leaf = stored.isPlain ? stored : stored.decodeInto(buffer.take(stored.decodedSize), source.codec);
  if (leaf.areIntact(0, leaf.count, source.codec)) return leaf.decodedSize;
  for (let position = 0; position < leaf.count; position++) {
    if (isDeleted(reference, position) || leaf.isIntact(position, source.codec)) continue;
    const row = { table, key: leaf.key(position).slice(), value: leaf.value(position).slice() };
    findings.push({ text: `${describeRow(table, row.key)} does not match its checksum`, row });
  }
  return leaf.decodedSize;
}
