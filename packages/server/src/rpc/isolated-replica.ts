/**
 * The calls that a replica refuses after a long silence of the leader, so that their clients go to another member.
 * See docs/internals/replicas.md.
 *
 * Source: etcd client/v3/retry_interceptor.go isSafeRetry.
 */

import { auth, cluster, election, kv, lease, lock, maintenance } from "@etcd-ts/api";
import type { ServerCall } from "@etcd-ts/grpc";
import { isSerializableTxn } from "@etcd-ts/store";

/** With this header, `etcd grpc-proxy` says that it repeats a refused call at another member. */
export const otherEndpointsHeader = "has-other-endpoints";

/** Only unary methods belong here, because Go's client never reopens a stream that a learner has refused. */
const leaderPaths: ReadonlySet<string> = new Set(
  [
    ...Object.values(auth),
    ...Object.values(lock),
    ...[cluster.memberAdd, cluster.memberRemove, cluster.memberUpdate, cluster.memberPromote],
    ...[election.campaign, election.proclaim, election.leader, election.resign],
    ...[kv.range, kv.put, kv.deleteRange, kv.txn, kv.compact],
    ...[lease.leaseGrant, lease.leaseRevoke, lease.leaseTimeToLive],
    ...[maintenance.alarm, maintenance.downgrade],
  ].map(({ path }) => path),
);

/** Returns false for a call that is served, or waits for a leader, as on any member. */
export function isRefusedInIsolation(call: ServerCall, request: Uint8Array): boolean {
  return triesAnotherMember(call) && leaderPaths.has(call.path) && !isSerializable(call.path, request);
}

/** Other clients would take the refusal as final. The SDK leaves a silent member by itself, and waits at its only one. */
function triesAnotherMember(call: ServerCall): boolean {
  return call.header("user-agent")?.includes("grpc-go/") === true || call.header(otherEndpointsHeader) === "true";
}

/** A request that cannot be decoded counts as serializable, so that its handler says what is wrong with it. */
export function isSerializable(path: string, request: Uint8Array): boolean {
  try {
    if (path === kv.txn.path) return isSerializableTxn(kv.txn.request.decode(request));
    return path === kv.range.path && kv.range.request.decode(request).serializable;
  } catch {
    return true;
  }
}
