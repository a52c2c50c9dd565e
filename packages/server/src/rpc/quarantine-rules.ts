/** What a member whose data is corrupt still responds to (quarantine/quarantine.ts). A new RPC is refused until it is listed. */

import { auth, cluster, health, kv, lease, maintenance } from "@etcd-ts/api";
import type { Quarantine } from "../quarantine/quarantine.js";

export type QuarantineState = Pick<Quarantine, "isActive" | "refusesReads">;

/** What an operator needs to find and replace the member, and keep-alives, which the leader serves. */
const served: ReadonlySet<string> = new Set(
  [
    ...Object.values(cluster),
    ...Object.values(health),
    auth.authenticate,
    auth.authStatus,
    lease.leaseKeepAlive,
    maintenance.alarm,
    maintenance.hash,
    maintenance.hashKv,
    maintenance.moveLeader,
    maintenance.status,
  ].map(({ path }) => path),
);

const reads: ReadonlySet<string> = new Set([kv.range, kv.rangeStream, kv.txn].map(({ path }) => path));

/** Whether the RPC at `path` fails with DATA_LOSS. */
export function isQuarantined(quarantine: QuarantineState | undefined, path: string): boolean {
  if (quarantine?.isActive !== true || served.has(path)) return false;
  return quarantine.refusesReads || !reads.has(path);
}
