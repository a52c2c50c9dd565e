/** The replicated state machine: keys and their revisions, watches, leases, users, alarms and members. */

export { AlarmStore } from "./alarm/alarm-store.js";
export { readApplied } from "./apply/applied.js";
export { faultOfRequest } from "./apply/entry-check.js";
export type { CompactionOutcome, Outcome } from "./apply/outcome.js";
export type { Access, AuthPort, Sender } from "./apply/ports.js";
export { costOfKeyValue, costOfLeaseGrant, costOfTxn, Quota } from "./apply/quota.js";
export { type ApplyOptions, StateMachine } from "./apply/state-machine.js";
export { type AssignedTokens, AuthTable } from "./auth/auth-table.js";
export { noLeaseKeys } from "./auth/authorize.js";
export { type Backend, type BucketName, bucketNames, type RecordVisitor, type RowVisitor } from "./backend.js";
export { Budget, compareKeys, runToEnd, sortTask, type Task } from "./budget.js";
export { Fetches, type RowReader } from "./fetches.js";
export { decodeLeaseRow, encodeLeaseRow, leaseRowKey } from "./lease/lease-record.js";
export type { TimeToLiveResult } from "./lease/lessor.js";
export { Lessor, minLeaseTtlSeconds } from "./lease/lessor.js";
export {
  addMemberChange,
  type ConfChange,
  promoteMemberChange,
  readContext,
  removeMemberChange,
  updateMemberChange,
} from "./membership/conf-change.js";
export { type ConfState, confStateOf, storeConfState, stringifyConfState } from "./membership/conf-state.js";
export { JsonSyntaxError, parseExact, stringifyExact } from "./membership/exact-json.js";
export {
  formatInitialCluster,
  hasDuplicateUrls,
  type InitialCluster,
  initialMembers,
  parseInitialCluster,
} from "./membership/initial-cluster.js";
export { type Member, memberFromJson, memberToJson, stringifyMember } from "./membership/member.js";
export { computeMemberId } from "./membership/member-id.js";
export { Membership, type MembershipEffect, memberIdText, type RestoreRecord } from "./membership/membership.js";
export {
  type Connections,
  isLearnerReady,
  refuseAdd,
  refusePromote,
  refuseRemove,
} from "./membership/strict-reconfig.js";
export { type MemberUrl, parseUrl, parseUrls } from "./membership/urls.js";
export { MemoryBackend } from "./memory-backend.js";
export { ChangeLog } from "./mvcc/change-log.js";
export { CheckpointLoader, compactedRevisionOf } from "./mvcc/checkpoint-loader.js";
export type { DetachedHash, HeldState } from "./mvcc/detached-hash.js";
export { type KeyValueHash, KeyValueHasher } from "./mvcc/hash.js";
export { KeyIndex } from "./mvcc/key-index.js";
export { Mvcc, type MvccOptions } from "./mvcc/mvcc.js";
export type { PrefixUsage } from "./mvcc/prefix-usage.js";
export { type RangeResult, wantsWholeRecords } from "./mvcc/range.js";
export type { ReadView } from "./mvcc/read-view.js";
export { RestoringIndex } from "./mvcc/restore.js";
export { decodeRevisionKey, encodeRevisionKey } from "./mvcc/revision-key.js";
export type { SlicedRead } from "./mvcc/sliced-read.js";
export type { LeaseAttachments } from "./mvcc/write-txn.js";
export { type Pieces, Splices, sizePieces } from "./records/pieces.js";
export { decodeRecord, encodeTombstone, type StoredRecord } from "./records/record.js";
export { RecordHead } from "./records/record-head.js";
export { encodeAttachedKeys } from "./responses/attached-keys.js";
export {
  encodeDeleteRangeResponse,
  encodeHeaderResponse,
  encodePutResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  type HeaderParts,
  placePieces,
  sizeDeleteRangeResponse,
  sizeHeaderResponse,
  sizeInPieces,
  sizePutResponse,
  sizeRangeResponse,
  sizeTxnResponse,
} from "./responses/kv-responses.js";
export { SlabAllocator } from "./slab.js";
export { SortedRows } from "./sorted-rows.js";
export { checkDeleteRange, checkPutSizes, checkRange, checkRangeSizes, checkTxn } from "./txn/check-request.js";
export { answerBytesMax, isReadOnlyTxn, isSerializableTxn } from "./txn/execute-txn.js";
export { beginsWithWrite, decodeTxnStart, smallTxnBytesMax, startTxnCheck } from "./txn/large-txn.js";
export type { OpResult, Refused, TxnResult } from "./txn/outcome.js";
export { startReadTxn } from "./txn/read-txn.js";
export { type StatePart, statePartOf } from "./unversioned-state.js";
export { ResponseHeaders } from "./watch/response-headers.js";
export { WatchHub, type WatchHubOptions } from "./watch/watch-hub.js";
export { WatchSession } from "./watch/watch-session.js";
export type { WatchStream } from "./watch/watch-stream.js";
