/**
 * Transactions: comparisons, checks, execution, in slices. All comparisons and checks, of nested transactions too, see
 * the store as it was before the transaction; nothing is written unless all checks pass.
 * Source: server/etcdserver/txn/txn.go.
 */

import type { Reason } from "@etcd-ts/api";
import { assert, emptyBytes, isSingleKey, latin1FromBytes } from "@etcd-ts/api";
import type { DeleteRangeRequest, RangeRequest, RequestOp, TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Budget, Task } from "../budget.js";
import type { OperationCounts } from "../mvcc/operation-counts.js";
import { intervalOf, isPlainGet } from "../mvcc/range.js";
import type { ReadView } from "../mvcc/read-view.js";
import type { DeleteResult, WriteTxn } from "../mvcc/write-txn.js";
import { sizePieces } from "../records/pieces.js";
import { compareKey, compareTask } from "./compare.js";
import { DeletedKeys } from "./deleted-keys.js";
import { executePut, type LeaseLookup, mayBeRefused, readsPrevious, refusePut } from "./execute-put.js";
import type { OpResult, Refused, TxnResult } from "./outcome.js";

/**
 * What one gRPC message holds. Once a transaction's ranges have gathered more, the rest are not read: its result must then be
 * refused as too large. Source: etcd v3rpc maxSendBytes.
 */
export const answerBytesMax: number = 2 ** 31 - 1;
/**
 * From this size on a range's records are not copied into the transaction's response, which may have thousands of them.
 */
const ownPieceBytesMin = 16 * 1024;

/** What a put costs beyond another operation: its record, and its place in the index. */
const putUnits = 3;

export interface TxnPorts {
  /** The store before the transaction. */
  readonly before: ReadView;
  readonly leases: LeaseLookup;
  /** Opens the write transaction once all checks have passed; undefined when the request only reads. */
  readonly begin: (() => WriteTxn) | undefined;
  /** False when no caller waits for the response: ranges are then checked but not read. */
  readonly wantsResult: boolean;
  /** With `wantsResult`: ranges are read only until this is spent. The result is whole if it is not spent then. */
  readonly rangeBudget?: Budget | undefined;
  readonly budget: Budget;
  /** Without it, reads are not counted. */
  readonly counts?: OperationCounts;
}

/**
 * Whether a transaction only reads, so that it need not be proposed: all its operations are ranges, including those of
 * nested transactions. etcd proposes nested reads, which makes all writes wait while every member reads.
 */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  return allOps(request, (op) => op.request?.kind === "requestRange");
}

/** Whether a read-only transaction may be served from this member's own state. */
export function isSerializableTxn(request: TxnRequest): boolean {
  return allOps(request, (op) => op.request?.kind === "requestRange" && op.request.value.serializable);
}

function allOps({ success, failure }: TxnRequest, test: (op: RequestOp) => boolean): boolean {
  const passes = (op: RequestOp): boolean =>
    op.request?.kind === "requestTxn" ? allOps(op.request.value, test) : test(op);
  return success.every(passes) && failure.every(passes);
}

/** Runs a transaction up to, but not including, the publication of its revision. */
export function* txnTask(
  request: TxnRequest,
  ports: TxnPorts,
  bytesMax: number = answerBytesMax,
): Task<TxnResult | Refused> {
  const chosen = yield* chooseTask(request, ports);
  const reason = refuseOps(chosen, ports, new DeletedKeys());
  const txn = reason === undefined ? ports.begin?.() : undefined;
  // The ranges of a read-only transaction are counted together with its comparisons.
  const isRead = reason === undefined && txn === undefined;
  ports.counts?.read(checksOf(chosen) + (isRead ? chosen.ops.length : 0));
  if (reason !== undefined) return { kind: "refused", reason };
  const responses = yield* executeTask(chosen, txn, { ...ports, bytesLeft: bytesMax });
  const revision = txn === undefined ? ports.before.currentRevision : txn.currentRevision;
  return { kind: "txn", revision, succeeded: chosen.succeeded, responses };
}

/** Operations and comparisons of a transaction that is run at once, at most. */
const fewOps = 8;

/**
 * A fast path for a transaction on a few single keys, with the same result as `txnTask`. Returns undefined, and does
 * nothing, for any other. Most transactions qualify: a comparison, a put or delete, and a get if the comparison fails.
 * For these, the generators of a task would double the cost.
 */
export function runSmallTxn(request: TxnRequest, ports: TxnPorts): TxnResult | Refused | undefined {
  if (!isSmall(request)) return undefined;
  let succeeded = true;
  let compared = 0;
  for (const compare of request.compare) {
    compared++;
    succeeded = compareKey(ports.before, compare, ports.budget);
    if (!succeeded) break;
  }
  const ops = succeeded ? request.success : request.failure;
  const chosen = { succeeded, compared, ops, nested: noneNested };
  const reason = refuseOps(chosen, ports, new DeletedKeys());
  ports.counts?.read(checksOf(chosen));
  if (reason !== undefined) return { kind: "refused", reason };
  const txn = ports.begin?.();
  const responses: OpResult[] = [];
  for (const { request } of ops) {
    switch (request?.kind) {
      case "requestRange":
        responses.push(executeGet(txn, request.value, ports));
        break;
      case "requestPut":
        assert(txn !== undefined, "a transaction that puts is no read");
        responses.push(
          executePut(txn, latin1FromBytes(request.value.key), request.value.value, request.value, ports.budget),
        );
        break;
      case "requestDeleteRange":
        assert(txn !== undefined, "a transaction that deletes is no read");
        responses.push(txn.deletePoint(latin1FromBytes(request.value.key), request.value, ports.budget));
        break;
      default:
        assert(false, "a small transaction has no other operations");
    }
  }
  const revision = txn === undefined ? ports.before.currentRevision : txn.currentRevision;
  return { kind: "txn", revision, succeeded, responses };
}

function isSmall({ compare, success, failure }: TxnRequest): boolean {
  if (compare.length > fewOps || success.length > fewOps || failure.length > fewOps) return false;
  return (
    compare.every(({ rangeEnd }) => isSingleKey(rangeEnd)) && success.every(isOfOneKey) && failure.every(isOfOneKey)
  );
}

function isOfOneKey({ request }: RequestOp): boolean {
  switch (request?.kind) {
    case "requestPut":
      return true;
    case "requestDeleteRange":
      return isSingleKey(request.value.rangeEnd);
    case "requestRange":
      return isPlainGet(request.value);
    default:
      return false;
  }
}

function executeGet(txn: WriteTxn | undefined, request: RangeRequest, ports: TxnPorts): OpResult {
  const view = txn === undefined ? ports.before : txn.view();
  if (!ports.wantsResult) return unread(view);
  txn?.countRange();
  const result = view.getCopy(request);
  assert(result.kind === "range", "the revisions of a transaction's ranges were checked before");
  ports.budget.spendOnBytes(sizePieces(result.kvs));
  return result;
}

/** A transaction whose comparisons have been made, with its nested ones in the order of their operations. */
interface Chosen {
  readonly succeeded: boolean;
  /** Comparisons made, up to the first that failed. */
  readonly compared: number;
  readonly ops: readonly RequestOp[];
  readonly nested: readonly Chosen[];
}

const noneNested: readonly Chosen[] = [];

/** Ranges that etcd reads to compare, and to check, before anything is executed. */
function checksOf({ compared, ops, nested }: Chosen): number {
  let count = compared;
  for (const { request } of ops) if (request?.kind === "requestPut" && readsPrevious(request.value)) count++;
  for (const chosen of nested) count += checksOf(chosen);
  return count;
}

function* chooseTask(request: TxnRequest, ports: TxnPorts): Task<Chosen> {
  let succeeded = true;
  let compared = 0;
  for (const compare of request.compare) {
    if (ports.budget.spent) yield;
    ports.budget.left--;
    compared++;
    if (yield* compareTask(ports.before, compare, ports.budget)) continue;
    succeeded = false;
    break;
  }
  const ops = succeeded ? request.success : request.failure;
  const nested: Chosen[] = [];
  for (const op of ops) {
    if (op.request?.kind === "requestTxn") nested.push(yield* chooseTask(op.request.value, ports));
  }
  return { succeeded, compared, ops, nested };
}

/**
 * The first reason why the chosen operations cannot be executed. `deleted` collects what they delete on the way: a put
 * that keeps the value or lease of a key deleted earlier in the same transaction is refused like one of a missing key.
 * etcd lets it through and then every member aborts.
 */
function refuseOps(chosen: Chosen, ports: TxnPorts, deleted: DeletedKeys): Reason | undefined {
  let nestedAt = 0;
  for (const { request } of chosen.ops) {
    let reason: Reason | undefined;
    switch (request?.kind) {
      case "requestRange":
        reason = refuseRange(ports.before, request.value);
        break;
      case "requestPut": {
        if (!mayBeRefused(request.value)) break;
        const key = latin1FromBytes(request.value.key);
        reason = refusePut(ports.before, ports.leases, key, request.value);
        const keeps = request.value.ignoreValue || request.value.ignoreLease;
        if (reason === undefined && keeps && deleted.has(key)) reason = "keyNotFound";
        break;
      }
      case "requestDeleteRange":
        deleted.add(intervalOf(request.value.key, request.value.rangeEnd));
        break;
      case "requestTxn":
        reason = refuseOps(chosen.nested[nestedAt++] as Chosen, ports, deleted);
        break;
      case undefined:
        // The API layer refuses it; in a log of another version it does nothing.
        break;
    }
    if (reason !== undefined) return reason;
  }
  return undefined;
}

/** Unlike in a Range request, a negative revision does not mean the current one, unless it is the compact revision. */
function refuseRange(before: ReadView, request: RangeRequest): Reason | undefined {
  if (request.revision === 0) return undefined;
  if (request.revision > before.currentRevision) return "futureRev";
  return request.revision < before.compactRevision ? "compacted" : undefined;
}

interface Execution extends TxnPorts {
  /** The bytes that ranges may still add to the response. */
  bytesLeft: number;
}

function* executeTask(chosen: Chosen, txn: WriteTxn | undefined, ports: Execution): Task<OpResult[]> {
  const responses: OpResult[] = [];
  let nestedAt = 0;
  for (const { request } of chosen.ops) {
    if (ports.budget.spent) yield;
    ports.budget.left--;
    switch (request?.kind) {
      case "requestRange":
        responses.push(yield* executeRange(txn, request.value, ports));
        break;
      case "requestPut":
        assert(txn !== undefined, "a transaction that puts is no read");
        ports.budget.left -= putUnits;
        responses.push(
          executePut(txn, latin1FromBytes(request.value.key), request.value.value, request.value, ports.budget),
        );
        break;
      case "requestDeleteRange":
        assert(txn !== undefined, "a transaction that deletes is no read");
        responses.push(yield* executeDelete(txn, request.value, ports.budget));
        break;
      case "requestTxn": {
        const nested = chosen.nested[nestedAt++] as Chosen;
        const inner = yield* executeTask(nested, txn, ports);
        responses.push({ kind: "txn", revision: 0, succeeded: nested.succeeded, responses: inner });
        break;
      }
      case undefined:
        break;
    }
  }
  return responses;
}

function* executeRange(txn: WriteTxn | undefined, request: RangeRequest, ports: Execution): Task<OpResult> {
  const view = txn === undefined ? ports.before : txn.view();
  if (!ports.wantsResult || ports.bytesLeft < 0) return unread(view);
  txn?.countRange();
  const result =
    ports.rangeBudget === undefined
      ? yield* view.rangeTask(request, ports.budget)
      : rangeWithin(view, request, ports.rangeBudget, ports.budget);
  assert(result.kind === "range", "the revisions of a transaction's ranges were checked before");
  const { kvs } = result;
  ports.bytesLeft -= sizePieces(kvs);
  return kvs instanceof Uint8Array && kvs.length >= ownPieceBytesMin ? { ...result, kvs: [kvs] } : result;
}

/** Reads a range in one step, or gives it up and leaves `limit` spent. */
function rangeWithin(view: ReadView, request: RangeRequest, limit: Budget, budget: Budget): OpResult | Refused {
  if (limit.spent) return unread(view);
  const before = limit.left;
  const step = view.rangeTask(request, limit).next();
  budget.left -= before - limit.left;
  if (step.done === true) return step.value;
  limit.left = 0;
  return unread(view);
}

/** The placeholder for a range whose result no caller waits for. */
function unread({ currentRevision: revision }: ReadView): OpResult {
  return { kind: "range", revision, count: 0, more: false, kvs: emptyBytes, kvCount: 0, lastKey: undefined };
}

/** Deletes a range in a transaction. */
function executeDelete(txn: WriteTxn, request: DeleteRangeRequest, budget: Budget): Task<DeleteResult> {
  return txn.deleteTask(intervalOf(request.key, request.rangeEnd), { prevKv: request.prevKv }, budget);
}
