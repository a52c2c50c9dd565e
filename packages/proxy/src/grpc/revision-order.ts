/**
 * `--experimental-serializable-ordering`: no response is older than one that this proxy has given before, whichever
 * member it comes from.
 *
 * Source: etcd client/v3/ordering. Etcd's proxy has the flag, but its responses bypass the check.
 */

import { kv, type MessageCodec } from "@etcd-ts/api";
import type { RequestOp, ResponseHeader, TxnRequest } from "@etcd-ts/api/etcdserverpb";
import { isReadOnlyTxn } from "@etcd-ts/store";

/** How often all members are tried before the request fails. */
const roundsMax = 5;
/** A member that is behind is given time to catch up. */
const pauseMs = 20;

export const staleText = "etcdclient: no cluster members have a revision higher than the previously received revision";

const decoders: ReadonlyMap<string, (message: Uint8Array) => { readonly header: ResponseHeader | undefined }> = new Map(
  [kv.range, kv.put, kv.deleteRange, kv.txn].map(({ path, response }) => [path, (message) => response.decode(message)]),
);

export class RevisionOrder {
  /** The highest revision of any response so far. */
  revision = 0;

  /** The request to forward. While no revision is known, a read is made linearizable, and so gives the current one. */
  toForward(path: string, request: Uint8Array): Uint8Array {
    if (this.revision > 0 || !isRead(path, request)) return request;
    if (path === kv.txn.path) return encoded(kv.txn.request, linearizable(kv.txn.request.decode(request)));
    return encoded(kv.range.request, { ...kv.range.request.decode(request), serializable: false });
  }

  /**
   * Whether a response to a call of `path` is as new as `before`, the revision that was known when it was requested. What may
   * have written is never asked again.
   */
  accepts(path: string, request: Uint8Array, response: Uint8Array, before: number): boolean {
    const revision = decoders.get(path)?.(response).header?.revision;
    if (revision === undefined) return true;
    this.revision = Math.max(this.revision, revision);
    return revision >= before || !isRead(path, request);
  }

  /** Resolves when the next member may be asked; false: none has newer data. */
  async mayAskAgain(staleCount: number, endpointCount: number): Promise<boolean> {
    if (staleCount > roundsMax * endpointCount) return false;
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    return true;
  }
}

function isRead(path: string, request: Uint8Array): boolean {
  return path === kv.range.path || (path === kv.txn.path && isReadOnlyTxn(kv.txn.request.decode(request)));
}

function linearizable(txn: TxnRequest): TxnRequest {
  const change = ({ request }: RequestOp): RequestOp => {
    if (request?.kind === "requestTxn") return { request: { ...request, value: linearizable(request.value) } };
    if (request?.kind !== "requestRange") return { request };
    return { request: { ...request, value: { ...request.value, serializable: false } } };
  };
  return { ...txn, success: txn.success.map(change), failure: txn.failure.map(change) };
}

function encoded<Message, Init>(codec: MessageCodec<Message, Init>, message: Init): Uint8Array {
  const bytes = new Uint8Array(codec.size(message));
  codec.encode(message, bytes, 0);
  return bytes;
}
