/** What `endpoint status` adds for a replica. etcd's status says only that it is a learner. */

import { formatMoment } from "@etcd-ts/api";
import type { StatusResponse } from "@etcd-ts/api/etcdserverpb";
import type { Connected } from "../context.js";

export interface ReplicaStatus {
  /** How long it takes to catch up with the leader. Undefined if it has none, or does not catch up in time. */
  readonly lagSeconds: number | undefined;
}

/** Undefined for any other member. `client` has one endpoint. Never rejects. */
export async function replicaStatusOf(
  client: Connected["client"],
  { isLearner, leader }: Pick<StatusResponse, "isLearner" | "leader">,
  timed: Connected["timed"],
): Promise<ReplicaStatus | undefined> {
  const beganMs = performance.now();
  if (!isLearner || !(await client.servesClients(timed).catch(() => false))) return undefined;
  if (leader === 0n) return { lagSeconds: undefined };
  const readBeganMs = performance.now();
  try {
    await client.cluster.memberList({ ...timed, linearizable: true });
  } catch {
    return { lagSeconds: undefined };
  }
  // The first call took the round trip from here, which is no part of the lag.
  const lagMs = performance.now() - readBeganMs - (readBeganMs - beganMs);
  return { lagSeconds: Math.max(0, Math.round(lagMs)) / 1000 };
}

export function lagText({ lagSeconds }: ReplicaStatus): string {
  return lagSeconds === undefined ? "unknown" : formatMoment(lagSeconds);
}
