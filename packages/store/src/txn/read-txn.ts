/** Transactions that only read: not proposed, but executed on this member's state. */

import { assert } from "@etcd-ts/api";
import type { TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Mvcc } from "../mvcc/mvcc.js";
import type { SlicedRead } from "../mvcc/sliced-read.js";
import { isReadOnlyTxn, txnTask } from "./execute-txn.js";
import { fetchForTxn } from "./fetch-rows.js";
import type { Refused, TxnResult } from "./outcome.js";

const noLeases = { exists: () => false };

/** Executes a transaction for which `isReadOnlyTxn` holds, in slices, on the store as it is now. */
export function startReadTxn(
  mvcc: Pick<Mvcc, "counts" | "startRead">,
  request: TxnRequest,
): SlicedRead<TxnResult | Refused> {
  assert(isReadOnlyTxn(request), "a transaction that writes is proposed");
  const { counts } = mvcc;
  return mvcc.startRead(function* (before, budget) {
    const fetches = before.fetchesOf(budget);
    if (fetches !== undefined) {
      fetchForTxn(before, request, fetches);
      if (fetches.pending > 0) yield;
    }
    return yield* txnTask(request, { before, leases: noLeases, begin: undefined, wantsResult: true, budget, counts });
  });
}
