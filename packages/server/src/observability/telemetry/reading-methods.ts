/** The calls that `--audit-log-writes-only` leaves out. A new method is logged until it is listed here. */

import {
  type AnyMethod,
  auth,
  backup,
  cluster,
  election,
  health,
  kv,
  lease,
  load,
  maintenance,
  space,
  watch,
} from "@etcd-ts/api";
import { AlarmRequest_AlarmAction } from "@etcd-ts/api/etcdserverpb";
import { decodeTxnStart, isReadOnlyTxn } from "@etcd-ts/store";

const reads: ReadonlySet<string> = new Set(
  [
    ...[kv.range, kv.rangeStream, watch.watch, election.leader, election.observe],
    ...[lease.leaseKeepAlive, lease.leaseTimeToLive, lease.leaseLeases],
    ...[auth.authenticate, auth.authStatus, auth.userGet, auth.userList, auth.roleGet, auth.roleList],
    ...[cluster.memberList, maintenance.status, maintenance.hash, maintenance.hashKv, maintenance.snapshot],
    ...[backup.journal, space.usage, load.clients, load.quotas, load.top, ...Object.values(health)],
  ].map(({ path }) => path),
);

export function isRead({ path }: AnyMethod): boolean {
  return reads.has(path);
}

/** For the methods that read or write, depending on the request. A request that cannot be told counts as a write. */
export function onlyReads({ path }: AnyMethod, message: Uint8Array): boolean {
  try {
    if (path === maintenance.alarm.path)
      return maintenance.alarm.request.decode(message).action === AlarmRequest_AlarmAction.GET;
    if (path !== kv.txn.path) return false;
    const { request, isWhole } = decodeTxnStart(message);
    return isWhole && isReadOnlyTxn(request);
  } catch {
    return false;
  }
}
