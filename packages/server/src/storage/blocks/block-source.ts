/** Reads the blocks of the raw database, and hands out only the one that a reference names. */

import { tableNames } from "../../database.js";
import { assertDescribes, Block, BlockDamage, type Codec } from "./block.js";
import type { Reference } from "./reference.js";
import { blockKey, blocksTable } from "./root.js";

export interface BlockReads {
  /** Reads a table of `blockTableNames`. The view is valid until the next read. */
  get(table: number, key: Uint8Array): Uint8Array | undefined;
}

export interface BlockSource {
  readonly raw: BlockReads;
  readonly codec: Codec;
}

const keyBuffer = blockKey(0);

/** The block as it is stored: a view that is valid until the next read of `raw`. Throws `BlockDamage`. */
export function readBlock({ raw, codec }: BlockSource, table: number, reference: Reference): Block {
  const { id, checksum } = reference;
  const bytes = raw.get(blocksTable, blockKey(id, keyBuffer));
  const block = bytes === undefined ? undefined : new Block(bytes);
  if (block !== undefined && block.checksumAs(id, codec) === checksum) {
    assertDescribes(reference, block);
    return block;
  }
  const state = block === undefined ? "is missing" : "does not match its checksum";
  throw new BlockDamage(`block ${id} of table "${tableNames[table]}" ${state}`);
}
