/** The client's latest write under each lease of interest. If that write is still in the history, so are all before it. */

import type { PutRequestInit, ResponseHeader, TxnResponse } from "@etcd-ts/api/etcdserverpb";
import type { Txn } from "./ops.js";

export interface LeaseWrite {
  readonly key: Uint8Array;
  readonly revision: number;
}

export class LeaseWrites {
  readonly #latest: Map<bigint, LeaseWrite | undefined> = new Map();

  /** Records the writes under the lease until `forget` is called. */
  track(lease: bigint): void {
    this.#latest.set(lease, undefined);
  }

  forget(lease: bigint): void {
    this.#latest.delete(lease);
  }

  latest(lease: bigint): LeaseWrite | undefined {
    return this.#latest.get(lease);
  }

  put({ key, lease }: PutRequestInit, { revision }: ResponseHeader): void {
    if (key === undefined || lease === undefined || !this.#latest.has(lease)) return;
    // A lower revision is a response that was overtaken, or follows a restore, which the earlier write then shows.
    if (revision > (this.#latest.get(lease)?.revision ?? 0)) this.#latest.set(lease, { key: key.slice(), revision });
  }

  txn(request: Txn, { succeeded, responses }: Omit<TxnResponse, "header">, header: ResponseHeader): void {
    if (this.#latest.size === 0) return;
    for (const [index, { request: done }] of ((succeeded ? request.success : request.failure) ?? []).entries()) {
      const response = responses[index]?.response;
      if (done?.kind === "requestPut") this.put(done.value, header);
      if (done?.kind === "requestTxn" && response?.kind === "responseTxn") this.txn(done.value, response.value, header);
    }
  }
}
