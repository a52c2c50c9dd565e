/** Counts what the database does for each row of a list, by reading a stopped member's rows in the order of their keys. */

import { dirname } from "node:path";
import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { damagePorts, openBlocks, openLmdbDatabase, tableNames } from "@etcd-ts/server/internal";

/** Averages for one row. */
export interface ListCosts {
  /** What is copied out of LMDB, copied into the decoder, decoded, and copied into the cache, less the row's own bytes. */
  readonly extraBytes: number;
  /** New buffers that hold a block, a decoder's output or a row. */
  readonly buffers: number;
}

const keyTable = tableNames.indexOf("key");
/** The cache allocates its segments during these. */
const warmingLists = 10;

export async function countListCosts(path: string): Promise<ListCosts> {
  const { crc32c, lz4 } = damagePorts.codec;
  const buffers = new Set<ArrayBufferLike>();
  let bytes = 0;
  /** What the last read or decoding gave, if the current row needed any. */
  const last: { result?: Uint8Array | undefined } = {};
  const counted = (result: Uint8Array, cost: number): Uint8Array => {
    bytes += cost;
    buffers.add(result.buffer);
    last.result = result;
    return result;
  };
  const raw = await openLmdbDatabase(dirname(path), { mustExist: true });
  const get = raw.get.bind(raw);
  raw.get = (table, key) => {
    const block = get(table, key);
    return block && counted(block, block.length);
  };
  const decode: typeof lz4.decode = (source, start, end) =>
    counted(lz4.decode(source, start, end), source.length + end);
  const database = await openBlocks(raw, { path, crc32c, lz4: { ...lz4, decode } });
  const rows: { readonly revision: Uint8Array; readonly key: Uint8Array }[] = [];
  const list = (): void => {
    for (const { revision } of rows) {
      const row = database.get(keyTable, revision) as Uint8Array;
      buffers.add(row.buffer);
      // A row that is not a view of the last result comes from a copy of its leaf in the cache.
      if (last.result !== undefined) bytes += (row.buffer === last.result.buffer ? 0 : last.result.length) - row.length;
      last.result = undefined;
    }
  };
  try {
    database.scan(keyTable, emptyBytes, undefined, (revision, record) => {
      rows.push({ revision: revision.slice(), key: decodeKeyValue(record, 0, record.length).key.slice() });
      return true;
    });
    rows.sort((left, right) => compareBytes(left.key, right.key));
    for (let i = 0; i < warmingLists; i++) list();
    const before = { bytes, buffers: buffers.size };
    list();
    return { extraBytes: (bytes - before.bytes) / rows.length, buffers: (buffers.size - before.buffers) / rows.length };
  } finally {
    await database.close();
  }
}
