/** Estimates of the time that applying a write takes, in the write queue's unit: bytes. */

import type { TxnRequest } from "@etcd-ts/api/etcdserverpb";
import { writes } from "../scheduler/limits.js";

export function workOfKeys({ rangeEnd }: { readonly rangeEnd: Uint8Array }): number {
  return rangeEnd.length === 0 ? writes.operationBytes : writes.rangeBytes;
}

/** Both branches count. The sum stops at the largest window, beyond which a write is proposed alone anyway. */
export function workOfTxn({ compare, success, failure }: TxnRequest): number {
  let work = 0;
  for (const each of compare) work += workOfKeys(each);
  for (const ops of [success, failure]) {
    for (const { request } of ops) {
      if (work >= writes.windowBytesMax) return writes.windowBytesMax;
      if (request?.kind === "requestTxn") work += workOfTxn(request.value);
      else
        work +=
          request === undefined || request.kind === "requestPut" ? writes.operationBytes : workOfKeys(request.value);
    }
  }
  return Math.min(work, writes.windowBytesMax);
}
