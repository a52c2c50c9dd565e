/**
 * Notices that the keys of a lease may be gone although the lease is not. A recovery or a restore goes on from an earlier state,
 * which can have the lease without the keys that were written under it later.
 */

import { isEtcdError } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import type { Session } from "../concurrency/session.js";
import { lostLeaseError } from "../keep-alive.js";
import type { LeaseWrite } from "../lease-writes.js";
import { isTemporary } from "../persist.js";

/** A recovery or a restore moves the revision by at least this much. No cluster writes as much between two renewals. */
const jumpMin = 1_000_000_000;

/** Checks each renewal until the session ends, and makes it lost if the history has changed. Never rejects. */
export async function watchHistory(session: Session, metadata: CallOptions["metadata"]): Promise<void> {
  const { client, leaseId, ended } = session;
  const { leaseWrites } = client.kv;
  const renewals = client.lease.keepAlive(leaseId, { signal: ended });
  let isCheckDue = false;
  // A write after the restore can become the latest before the next renewal, and would pass the check.
  let beforeFailure: LeaseWrite | undefined;
  renewals.observer.onFailure = () => {
    isCheckDue = true;
    beforeFailure ??= leaseWrites.latest(leaseId);
  };
  leaseWrites.track(leaseId);
  let last: ResponseHeader | undefined;
  try {
    for await (const { header } of renewals) {
      if (header === undefined) continue;
      const write = leaseWrites.latest(leaseId);
      let isChanged = hasJumped(last, header) || header.revision - (write?.revision ?? header.revision) >= jumpMin;
      last = header;
      if (!isChanged && write !== undefined && (isCheckDue || header.revision < write.revision)) {
        const earlier = beforeFailure;
        [isCheckDue, beforeFailure] = [false, undefined];
        const call = { signal: ended, metadata, isBackground: true };
        const found = await Promise.all(
          [...new Set([earlier ?? write, write])].map((each) => isUndone(client, each, call)),
        );
        if (found.includes(undefined)) [isCheckDue, beforeFailure] = [true, earlier ?? beforeFailure];
        isChanged = found.includes(true);
      }
      if (isChanged) return session.lose(lostLeaseError("the cluster was restored, so the lease's keys may be gone"));
    }
  } catch {
    // The lease is lost, which the session has seen too.
  } finally {
    renewals.stop();
    leaseWrites.forget(leaseId);
  }
}

/** Go's grpc-proxy may leave the header's fields out. */
function hasJumped(last: ResponseHeader | undefined, { clusterId, revision }: ResponseHeader): boolean {
  if (last === undefined || last.revision === 0 || revision === 0) return false;
  return last.clusterId !== clusterId || Math.abs(revision - last.revision) >= jumpMin;
}

/** Whether a linearizable read shows that the write has never happened. It is undefined if a later read may tell. */
async function isUndone(
  client: EtcdClient,
  { key, revision }: LeaseWrite,
  call: CallOptions,
): Promise<boolean | undefined> {
  try {
    return (await client.kv.get(key, { ...call, revision, keysOnly: true })).kvs[0]?.modRevision !== revision;
  } catch (error) {
    return isTemporary(error) ? undefined : isEtcdError(error) && error.reason === "futureRev";
  }
}
