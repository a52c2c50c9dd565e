/** How rows are keyed and kept in memory. Shared with the server, whose worker threads need no more of the store. Not promised to users. */

export {
  isTombstoneKey,
  readMain,
  readSub,
  revisionKeySize,
  tombstoneKeySize,
  writeRevisionKey,
} from "./mvcc/revision-key.js";
export { PlainTable, RecordTable, type RowTable } from "./row-table.js";
export { readUint64, writeUint64 } from "./uint64.js";
