/** Reads the blocks of the raw database, and hands out only the one that a reference names. */

import { type Database, tableNames } from "../backend/database.js";
import { Block, BlockDamage, type Codec } from "./block.js";
import type { Reference } from "./reference.js";
import { blockKey, blocksTable } from "./root.js";

export interface BlockSource {
  readonly raw: Pick<Database, "get">;
  readonly codec: Codec;
}

/** The block as it is stored: a view that is valid until the next read of `raw`. Throws `BlockDamage`. */
export function readBlock({ raw, codec }: BlockSource, table: number, { id, checksum }: Reference): Block {
  const bytes = raw.get(blocksTable, blockKey(id));
  const block = bytes === undefined ? undefined : new Block(bytes);
  if (block !== undefined && block.checksumAs(id, codec) === checksum) return block;
  const state = block === undefined ? "is missing" : "does not match its checksum";
  throw new BlockDamage(`block ${id} of table "${tableNames[table]}" ${state}`);
}
