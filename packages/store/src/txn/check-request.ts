/**
 * What the API layer refuses before a request is proposed or read. Source: server/etcdserver/api/v3rpc/key.go.
 */

import { latin1FromBytes, type Reason, StringSet } from "@etcd-ts/api";
import type { DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest } from "@etcd-ts/api/etcdserverpb";
import { Budget, runToEnd, type Task } from "../budget.js";
import { DeletedKeys } from "./deleted-keys.js";
import type { PutOptions } from "./execute-put.js";

/** Greatest known number of sort_order and of sort_target. */
const sortOrderMax = 2;
const sortTargetMax = 4;

export function checkRange(request: RangeRequest): Reason | undefined {
  return checkRangeSizes({ keySize: request.key.length }, request);
}

/** The same for a request that has not been decoded. */
export function checkRangeSizes(
  { keySize }: { readonly keySize: number },
  options: Pick<RangeRequest, "sortOrder" | "sortTarget">,
): Reason | undefined {
  if (keySize === 0) return "emptyKey";
  if (!isEnumValue(options.sortOrder, sortOrderMax)) return "invalidSortOption";
  if (!isEnumValue(options.sortTarget, sortTargetMax)) return "invalidSortOption";
  return undefined;
}

function isEnumValue(value: number, max: number): boolean {
  return value >= 0 && value <= max;
}

export function checkPut(request: PutRequest): Reason | undefined {
  return checkPutSizes({ keySize: request.key.length, valueSize: request.value.length }, request);
}

/** The same for a request that has not been decoded. */
export function checkPutSizes(
  { keySize, valueSize }: { readonly keySize: number; readonly valueSize: number },
  options: PutOptions,
): Reason | undefined {
  if (keySize === 0) return "emptyKey";
  if (options.ignoreValue && valueSize > 0) return "valueProvided";
  if (options.ignoreLease && options.lease !== 0n) return "leaseProvided";
  return undefined;
}

export function checkDeleteRange(request: DeleteRangeRequest): Reason | undefined {
  return request.key.length === 0 ? "emptyKey" : undefined;
}

/** `opsMax` is `--max-txn-ops`; a nested transaction has what its parents leave of it. */
export function checkTxn(request: TxnRequest, opsMax: number): Reason | undefined {
  return checkOps(request, opsMax) ?? checkOverlaps(request.success) ?? checkOverlaps(request.failure);
}

/** As `checkTxn`, in slices. */
export function* checkTxnTask(request: TxnRequest, opsMax: number, budget: Budget): Task<Reason | undefined> {
  const reason = checkOps(request, opsMax);
  if (reason !== undefined) return reason;
  for (const ops of [request.success, request.failure]) {
    if ((yield* touchedBy(ops, budget)) === undefined) return "duplicateKey";
  }
  return undefined;
}

function checkOps(request: TxnRequest, opsMax: number): Reason | undefined {
  const count = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (count > opsMax) return "tooManyOps";
  for (const compare of request.compare) if (compare.key.length === 0) return "emptyKey";
  for (const ops of [request.success, request.failure]) {
    for (const op of ops) {
      const reason = checkOp(op, opsMax - count);
      if (reason !== undefined) return reason;
    }
  }
  return undefined;
}

function checkOp(op: RequestOp, nestedOpsMax: number): Reason | undefined {
  switch (op.request?.kind) {
    case "requestRange":
      return checkRange(op.request.value);
    case "requestPut":
      return checkPut(op.request.value);
    case "requestDeleteRange":
      return checkDeleteRange(op.request.value);
    case "requestTxn":
      return checkOps(op.request.value, nestedOpsMax);
    case undefined:
      return "keyNotFound";
  }
}

interface Touched {
  readonly puts: StringSet;
  readonly deletes: DeletedKeys;
}

function checkOverlaps(ops: readonly RequestOp[]): Reason | undefined {
  // What most transactions do: a single operation has nothing to overlap with.
  if (ops.length === 0 || (ops.length === 1 && ops[0]?.request?.kind !== "requestTxn")) return undefined;
  return runToEnd(touchedBy(ops, new Budget(Number.POSITIVE_INFINITY))) === undefined ? "duplicateKey" : undefined;
}

/**
 * What the ops put and delete; undefined when a key is put twice or put and deleted. The rules depend on the order of
 * nested transactions and are etcd's to the letter, since members must agree on what is a valid entry. The smaller set
 * is always merged into the larger, because transactions may be nested fifty deep around a hundred thousand keys.
 */
function* touchedBy(ops: readonly RequestOp[], budget: Budget): Task<Touched | undefined> {
  budget.left -= 1 + ops.length;
  if (budget.spent) yield;
  let deletes = new DeletedKeys();
  for (const { request } of ops) {
    if (request?.kind !== "requestDeleteRange") continue;
    const lo = latin1FromBytes(request.value.key);
    const { rangeEnd } = request.value;
    // The range end is taken literally, even if it is a single zero byte.
    deletes.add({ lo, hi: rangeEnd.length === 0 ? `${lo}\0` : latin1FromBytes(rangeEnd) });
  }
  let puts: StringSet = new StringSet();
  for (const { request } of ops) {
    if (request?.kind !== "requestTxn") continue;
    // Only one of them runs, so both may put the same key.
    const branches = [yield* touchedBy(request.value.success, budget), yield* touchedBy(request.value.failure, budget)];
    for (const branch of branches) {
      if (branch === undefined || meet(puts, branch.puts) || someDeleted(deletes, branch.puts)) return undefined;
    }
    for (const branch of branches as readonly Touched[]) {
      puts = union(puts, branch.puts);
      deletes = deletes.unitedWith(branch.deletes);
    }
  }
  const own = new StringSet();
  for (const { request } of ops) {
    if (request?.kind !== "requestPut") continue;
    const key = latin1FromBytes(request.value.key);
    if (own.has(key) || puts.has(key)) return undefined;
    own.add(key);
  }
  return someDeleted(deletes, own) ? undefined : { puts: union(puts, own), deletes };
}

function someDeleted(deletes: DeletedKeys, keys: StringSet): boolean {
  if (deletes.isEmpty) return false;
  for (const key of keys) if (deletes.has(key)) return true;
  return false;
}

function meet(left: StringSet, right: StringSet): boolean {
  const [more, less] = left.size < right.size ? [right, left] : [left, right];
  for (const key of less) if (more.has(key)) return true;
  return false;
}

/** Returns the union. Neither argument may be used afterwards. */
function union(left: StringSet, right: StringSet): StringSet {
  const [more, less] = left.size < right.size ? [right, left] : [left, right];
  for (const key of less) more.add(key);
  return more;
}
