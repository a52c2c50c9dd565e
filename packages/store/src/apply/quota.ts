/**
 * The quota on the size of the data. Source: server/storage/quota.go, which also counts free pages, so that in etcd the
 * space that a compaction frees is usable only after a defragmentation.
 *
 * A member checks the quota twice: before it proposes, and right before it applies. The second check is local, so it
 * decides only the response. The write takes effect on every member alike.
 */

import { limits } from "@etcd-ts/api";
import type { LeaseGrantRequest, PutRequest, RequestOp, TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Backend } from "../backend.js";

/** What a KeyValue costs besides key and value, at most. */
const keyValueOverheadBytes = 256;
/** What a lease costs. */
const leaseOverheadBytes = 64;

export function costOfPut(request: PutRequest): number {
  return costOfKeyValue(request.key.length, request.value.length);
}

export function costOfKeyValue(keySize: number, valueSize: number): number {
  return keyValueOverheadBytes + keySize + valueSize;
}

export function costOfTxn(request: TxnRequest): number {
  return Math.max(costOfOps(request.success), costOfOps(request.failure));
}

function costOfOps(ops: readonly RequestOp[]): number {
  let cost = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestPut") cost += costOfPut(request.value);
    else if (request?.kind === "requestTxn") cost += costOfTxn(request.value);
  }
  return cost;
}

export function costOfLeaseGrant(_request: LeaseGrantRequest): number {
  return leaseOverheadBytes;
}

export class Quota {
  /** Set while the member has no memory for more keys or leases. */
  isOutOfMemory = false;
  /** A member without a vote enforces no quota: the voters decide what the cluster accepts. */
  isEnforced: () => boolean = () => true;
  readonly #limitBytes: number;

  /** `quotaBytes` as `--quota-backend-bytes`: 0 = 2 GiB, negative = none. */
  constructor(quotaBytes: number) {
    if (quotaBytes < 0) this.#limitBytes = Number.POSITIVE_INFINITY;
    else this.#limitBytes = quotaBytes === 0 ? limits.defaultQuotaBytes : quotaBytes;
  }

  /** Whether a request of this cost still fits. One that costs nothing always does. */
  allows(backend: Backend, cost: number): boolean {
    if (cost === 0) return true;
    return (!this.isOutOfMemory && this.fits(backend, cost)) || !this.isEnforced();
  }

  /** Whether the data and so many more bytes are within the storage quota. */
  fits(backend: Backend, cost: number): boolean {
    return backend.dataBytes() + cost < this.#limitBytes;
  }
}
