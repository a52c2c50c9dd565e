/**
 * What the span of a call's operation is called, and what it tells. Source: etcd server/etcdserver/v3_server.go,
 * tracing.go, server/etcdserver/api/v3rpc/watch.go.
 */

import { kv, lease, watch } from "@etcd-ts/api";
import type { Compare, LeaseGrantRequest, RangeRequest, RequestOp, WatchRequest } from "@etcd-ts/api/etcdserverpb";
import { decodeTxnStart, isReadOnlyTxn } from "@etcd-ts/store";
import { keyText } from "./shown-request.js";
import type { Attributes } from "./span.js";

export interface TracedOperation {
  readonly name: string;
  readonly attributes: Attributes;
  /** Whether it becomes an entry of the log. */
  readonly isWrite: boolean;
}

type Describe = (message: Uint8Array) => TracedOperation | undefined;

const rangeOf = ({ key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">): Attributes => ({
  range_begin: keyText(key),
  range_end: keyText(rangeEnd),
});

function range(name: string, message: Uint8Array): TracedOperation {
  const request = kv.range.request.decode(message);
  const { revision, limit, countOnly, keysOnly } = request;
  const attributes = { ...rangeOf(request), rev: revision, limit, count_only: countOnly };
  return {
    name,
    isWrite: false,
    attributes: name === "range" ? { ...attributes, keys_only: keysOnly } : attributes,
  };
}

/** A large transaction is described by its beginning, without the counts. */
function txn(message: Uint8Array): TracedOperation {
  const { request, isWhole } = decodeTxnStart(message);
  const { compare, success, failure } = request;
  const isReadOnly = isReadOnlyTxn(request);
  const first = success.find((op) => keyOf(op) !== "");
  const put = success.find(({ request: op }) => op?.kind === "requestPut")?.request;
  const counts = {
    compare_len: compare.length,
    success_len: success.length,
    failure_len: failure.length,
    read_only: isReadOnly,
  };
  return {
    name: "txn",
    isWrite: !isReadOnly,
    attributes: {
      compare_first_key: compare.map(({ key }: Compare) => keyText(key)).find((key) => key !== "") ?? "",
      success_first_key: first === undefined ? "" : keyOf(first),
      success_first_type: typeNames[success[0]?.request?.kind ?? ""] ?? "",
      success_first_lease: put?.kind === "requestPut" ? put.value.lease : -1,
      ...(isWhole ? counts : {}),
    },
  };
}

const typeNames: Readonly<Record<string, string>> = {
  requestPut: "put",
  requestRange: "range",
  requestDeleteRange: "delete_range",
  requestTxn: "txn",
};

function keyOf({ request }: RequestOp): string {
  return request === undefined || request.kind === "requestTxn" ? "" : keyText(request.value.key);
}

function watched({ requestUnion }: WatchRequest): TracedOperation | undefined {
  if (requestUnion?.kind !== "createRequest") return undefined;
  const { key, rangeEnd, startRevision, progressNotify, prevKv, fragment } = requestUnion.value;
  const attributes = { start_rev: startRevision, progress_notify: progressNotify, prev_kv: prevKv, fragment };
  return {
    name: "watch",
    isWrite: false,
    attributes: { key: keyText(key), range_end: keyText(rangeEnd), ...attributes },
  };
}

const granted = ({ id, ttl }: LeaseGrantRequest): Attributes => ({ id, ttl });

const operations: ReadonlyMap<string, Describe> = new Map<string, Describe>([
  [kv.range.path, (message) => range("range", message)],
  [kv.rangeStream.path, (message) => range("range_streaming", message)],
  [
    kv.put.path,
    (message) => {
      return { name: "put", isWrite: true, attributes: { key: keyText(kv.put.request.decode(message).key) } };
    },
  ],
  [
    kv.deleteRange.path,
    (message) => ({
      name: "delete_range",
      isWrite: true,
      attributes: rangeOf(kv.deleteRange.request.decode(message)),
    }),
  ],
  [kv.txn.path, txn],
  [
    kv.compact.path,
    (message) => {
      const { physical, revision } = kv.compact.request.decode(message);
      return { name: "compact", isWrite: true, attributes: { is_physical: physical, rev: revision } };
    },
  ],
  [
    lease.leaseGrant.path,
    (message) => {
      return { name: "lease_grant", isWrite: true, attributes: granted(lease.leaseGrant.request.decode(message)) };
    },
  ],
  [
    lease.leaseRevoke.path,
    (message) => {
      const { id } = lease.leaseRevoke.request.decode(message);
      return { name: "lease_revoke", isWrite: true, attributes: { id } };
    },
  ],
  [
    lease.leaseKeepAlive.path,
    (message) => {
      const { id } = lease.leaseKeepAlive.request.decode(message);
      return { name: "lease_renew", isWrite: false, attributes: { id } };
    },
  ],
  [watch.watch.path, (message) => watched(watch.watch.request.decode(message))],
]);

/** Returns undefined for calls that have no span but their own, and for bytes that cannot be decoded. */
export function tracedOperation(path: string, message: Uint8Array): TracedOperation | undefined {
  try {
    return operations.get(path)?.(message);
  } catch {
    return undefined;
  }
}
