/** Fetches the rows of single keys that a request may read. Ranges fetch theirs as they go. See fetches.ts. */

import { isSingleKey, latin1FromBytes } from "@etcd-ts/api";
import { Compare_CompareTarget, type RequestOp, type TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Fetches } from "../fetches.js";
import { readsPrevious } from "./execute-put.js";

/** See the methods of `Mvcc`. */
export interface RowSource {
  fetch(key: string, revision: number, fetches: Fetches): void;
  /** Absent where nothing is written. */
  fetchForObservers?(key: string, fetches: Fetches): void;
}

/** The keys of further comparisons and operations are read without a fetch. etcd allows 128 in each list by default. */
const keysMax = 512;

/** Covers both branches, since the comparisons may not have been made yet. Returns how many more keys it could cover. */
export function fetchForTxn(source: RowSource, request: TxnRequest, fetches: Fetches, keys: number = keysMax): number {
  let left = keys;
  for (const { key, rangeEnd, target } of request.compare) {
    if (left-- <= 0) return 0;
    const needsRow = target === Compare_CompareTarget.VALUE || target === Compare_CompareTarget.LEASE;
    if (needsRow && isSingleKey(rangeEnd)) source.fetch(latin1FromBytes(key), 0, fetches);
  }
  for (const ops of [request.success, request.failure]) {
    for (const { request: op } of ops) {
      if (left-- <= 0) return 0;
      if (op?.kind === "requestTxn") left = fetchForTxn(source, op.value, fetches, left);
      else if (op !== undefined) fetchForOperation(source, op, fetches);
    }
  }
  return left;
}

export type Operation = Exclude<NonNullable<RequestOp["request"]>, { readonly kind: "requestTxn" }>;

export function fetchForOperation(source: RowSource, { kind, value }: Operation, fetches: Fetches): void {
  if (kind !== "requestPut" && !isSingleKey(value.rangeEnd)) return;
  const key = latin1FromBytes(value.key);
  if (kind === "requestRange") {
    if (!value.countOnly && !value.keysOnly) source.fetch(key, value.revision, fetches);
  } else if (kind === "requestPut" ? readsPrevious(value) : value.prevKv) source.fetch(key, 0, fetches);
  else source.fetchForObservers?.(key, fetches);
}
