/**
 * The leases whose revocation is committed but not applied here. Another member may have acknowledged it already, so
 * only their renewals have to wait for apply. The log is read only when a renewal arrives, and each entry only once, so
 * writes pay nothing.
 */

import { InternalField, InternalRequestSpan, scanInternalRequest } from "@etcd-ts/api";
import { decodeLeaseRevokeRequest } from "@etcd-ts/api/etcdserverpb";
import { EntryType, type RawNode } from "@etcd-ts/raft";

type Log = Pick<RawNode, "committed" | "committedAfter">;

export class PendingRevocations {
  readonly #log: Log;
  readonly #applier: { readonly index: number };
  readonly #span = new InternalRequestSpan();
  /** The index of each lease's last revocation, in the order of the indexes. */
  readonly #indexes = new Map<bigint, number>();
  #scannedIndex = 0;

  constructor(log: Log, applier: { readonly index: number }) {
    this.#log = log;
    this.#applier = applier;
  }

  /** Also true when the log cannot tell, because a snapshot has replaced the entries. */
  has(lease: bigint): boolean {
    const applied = this.#applier.index;
    if (applied >= this.#log.committed) return false;
    for (const [id, index] of this.#indexes) {
      if (index > applied) break;
      this.#indexes.delete(id);
    }
    const entries = this.#log.committedAfter(Math.max(applied, this.#scannedIndex));
    if (entries === "compacted") return true;
    for (const { index, type, data } of entries) {
      if (type === EntryType.normal && data !== undefined) this.#scan(index, data);
      this.#scannedIndex = index;
    }
    return this.#indexes.has(lease);
  }

  #scan(index: number, data: Uint8Array): void {
    const span = this.#span;
    scanInternalRequest(data, 0, data.length, span);
    if (span.field !== InternalField.leaseRevoke) return;
    const { id } = decodeLeaseRevokeRequest(data, span.start, span.end);
    this.#indexes.delete(id);
    this.#indexes.set(id, index);
  }
}
