/** etcd's HashKV, computed from a backup: a backup is good when it has the hash that the member gives its own keys. */

import { crc32c, latin1FromBytes, type ReadonlyStringMap, StringMap } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { KeyValueHasher } from "@etcd-ts/store";
import type { OpenChain } from "./open-chain.js";

export interface HashBounds {
  readonly revision: number;
  /**
   * The hash is that of a store that was compacted at this revision, or never if it is 0. The revision is not before
   * the backup's own compaction.
   */
  readonly compactRevision: number;
}

export interface KeyHash extends HashBounds {
  readonly hash: number;
}

/** Source: etcd server/storage/mvcc/hash.go, key_index.go keep. */
export async function hashOf(backup: OpenChain, { revision, compactRevision }: HashBounds): Promise<number> {
  const kept = await keptRecords(backup, { revision, compactRevision });
  const isKept = (record: Uint8Array, main: number): boolean =>
    kept.get(latin1FromBytes(decodeKeyValue(record).key)) === main;
  const hasher = new KeyValueHasher(crc32c, { revision, compactRevision }, isKept);
  await backup.eachRecord(revision, ({ main, sub, isTombstone, value }) => {
    hasher.write(main, sub, isTombstone, value);
    return undefined;
  });
  return hasher.hash;
}

/** Key → revision of the records that count although they are not after the compaction. */
async function keptRecords(backup: OpenChain, bounds: HashBounds): Promise<ReadonlyStringMap<number>> {
  if (bounds.compactRevision === 0) return new StringMap();
  const live = await liveRevisions(backup, bounds.revision);
  // When no key is left, etcd hashes every record that the compaction has kept.
  return live.size > 0 ? live : liveRevisions(backup, bounds.compactRevision);
}

async function liveRevisions(backup: OpenChain, revision: number): Promise<ReadonlyStringMap<number>> {
  const live = new StringMap<number>();
  await backup.eachRecord(revision, ({ main, isTombstone, value }) => {
    const key = latin1FromBytes(decodeKeyValue(value).key);
    if (isTombstone) live.delete(key);
    else live.set(key, main);
    return undefined;
  });
  return live;
}
