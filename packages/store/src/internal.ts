/** Shared with the server package, and not promised to users. */

export { Fetches, type RowReader } from "./fetches.js";
export { ChangeLog, type Changes } from "./mvcc/change-log.js";
export { CheckpointLoader, compactedRevisionOf } from "./mvcc/checkpoint-loader.js";
export type { DetachedHash, HeldState } from "./mvcc/detached-hash.js";
export { KeyIndex } from "./mvcc/key-index.js";
export { decodeRecord, encodeTombstone, type StoredRecord } from "./records/record.js";
export { RecordHead } from "./records/record-head.js";
export { SlabAllocator } from "./slab.js";
export { beginsWithWrite, decodeTxnStart } from "./txn/large-txn.js";
