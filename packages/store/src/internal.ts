/** Shared with the server package, and not promised to users. */

export { ChangeLog, type Changes } from "./mvcc/change-log.js";
export { CheckpointLoader, compactedRevisionOf } from "./mvcc/checkpoint-loader.js";
export { decodeTxnStart } from "./txn/large-txn.js";
