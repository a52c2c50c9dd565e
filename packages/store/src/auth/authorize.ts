/**
 * The single rule for the permissions that a request needs, on every path. A transaction, nested ones included, needs
 * what each comparison and each operation of both its branches would need alone.
 *  Source: etcd server/etcdserver/apply/auth.go, CheckTxnAuth.
 */

import { latin1FromBytes, latin1Range, type Reason } from "@etcd-ts/api";
import type { TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Access, LeaseKeys, Operation, PutAsked } from "../apply/ports.js";
import type { Budget, Task } from "../budget.js";
import type { Grants } from "./grants.js";

/** The caller's grants, or the reason why it has no access to any key. */
export type Standing = Grants | Reason;

/** Why `operation` must not be done; undefined when it may. */
export function refuseOperation(standing: Standing, operation: Operation, leases: LeaseKeys): Reason | undefined {
  switch (operation.kind) {
    case "requestRange":
      return refuseKeys(standing, "read", operation.value);
    case "requestPut":
      return refusePut(standing, latin1FromBytes(operation.value.key), operation.value, leases);
    case "requestDeleteRange": {
      const { value } = operation;
      return refuseKeys(standing, "write", value) ?? (value.prevKv ? refuseKeys(standing, "read", value) : undefined);
    }
    case "requestTxn":
      return refuseTxn(standing, operation.value, leases);
  }
}

/** `key` and `rangeEnd` are as in a request. An empty `rangeEnd` means the key alone. */
export function refuseRange(standing: Standing, access: Access, key: string, rangeEnd: string): Reason | undefined {
  if (typeof standing === "string") return standing;
  if (standing.isRoot) return undefined;
  // A single key is the most frequent case.
  if (rangeEnd === "") return standing[access].holds(key) ? undefined : "permissionDenied";
  const { lo, hi } = latin1Range(key, rangeEnd);
  return standing[access].covers(lo, hi) ? undefined : "permissionDenied";
}

export function refuseKey(standing: Standing, access: Access, key: string): Reason | undefined {
  return refuseRange(standing, access, key, "");
}

/**
 * A user that attaches a key to a lease can revoke that lease, and so needs the permission to delete the keys already
 * attached.
 */
export function refusePut(standing: Standing, key: string, put: PutAsked, leases: LeaseKeys): Reason | undefined {
  const refused = refuseKey(standing, "write", key) ?? (put.prevKv ? refuseKey(standing, "read", key) : undefined);
  if (refused !== undefined || put.lease === 0n) return refused;
  return refuseLease(standing, "write", put.lease, leases);
}

/** The access must extend to all keys of the lease. One without keys needs no permission. */
export function refuseLease(standing: Standing, access: Access, id: bigint, leases: LeaseKeys): Reason | undefined {
  if (typeof standing === "string") return leases.firstKey(id, "") === undefined ? undefined : standing;
  if (standing.isRoot) return undefined;
  return standing[access].holdsAll((from) => leases.firstKey(id, from)) ? undefined : "permissionDenied";
}

function refuseTxn(standing: Standing, txn: TxnRequest, leases: LeaseKeys): Reason | undefined {
  for (const compare of txn.compare) {
    const reason = refuseKeys(standing, "read", compare);
    if (reason !== undefined) return reason;
  }
  for (const ops of [txn.success, txn.failure]) {
    for (const { request } of ops) {
      const reason = request === undefined ? undefined : refuseOperation(standing, request, leases);
      if (reason !== undefined) return reason;
    }
  }
  return undefined;
}

/** As `refuseTxn`, in slices. */
export function* refuseTxnTask(
  standing: Standing,
  txn: TxnRequest,
  leases: LeaseKeys,
  budget: Budget,
): Task<Reason | undefined> {
  budget.left -= 1 + txn.compare.length;
  const refused = refuseTxn(standing, { compare: txn.compare, success: [], failure: [] }, leases);
  if (refused !== undefined) return refused;
  for (const ops of [txn.success, txn.failure]) {
    for (const { request: op } of ops) {
      if (--budget.left <= 0) yield;
      const reason =
        op?.kind === "requestTxn"
          ? yield* refuseTxnTask(standing, op.value, leases, budget)
          : op && refuseOperation(standing, op, leases);
      if (reason !== undefined) return reason;
    }
  }
  return undefined;
}

/** For a check that leaves out the keys that are attached to leases. */
export const noLeaseKeys: LeaseKeys = { firstKey: () => undefined };

/**
 * Shows each lease's keys to one check only: a transaction may have thousands of puts with the same lease. `budget` pays for
 * the lookups.
 */
export function eachLeaseOnce(leases: LeaseKeys, budget?: Budget): LeaseKeys {
  let seen: Set<bigint> | undefined;
  return {
    firstKey: (id, from) => {
      seen ??= new Set();
      if (from === "" && seen.has(id)) return undefined;
      seen.add(id);
      if (budget !== undefined) budget.left--;
      return leases.firstKey(id, from);
    },
  };
}

interface RequestedRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

function refuseKeys(standing: Standing, access: Access, { key, rangeEnd }: RequestedRange): Reason | undefined {
  return refuseRange(standing, access, latin1FromBytes(key), latin1FromBytes(rangeEnd));
}
