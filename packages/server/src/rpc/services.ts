/** All gRPC services of a member, behind admission. */

import type { ServiceTable } from "@etcd-ts/grpc";
import type { Member } from "../member/member.js";
import type { CallListener } from "../observability/telemetry/call-listeners.js";
import { SlowCalls } from "../observability/telemetry/slow-requests.js";
import { Admission } from "./admission.js";
import { authServices } from "./auth.js";
import { backupServices } from "./backup.js";
import { type ClusterServiceOptions, clusterServices } from "./cluster.js";
import type { ResponseBudget } from "./context.js";
import { electionServices } from "./election.js";
import type { HealthService } from "./health.js";
import { type KvServiceOptions, kvServices } from "./kv.js";
import { leaseServices } from "./lease.js";
import { lockServices } from "./lock.js";
import { maintenanceServices } from "./maintenance.js";
import { ownClient } from "./own-client.js";
import { spaceServices } from "./space.js";
import { type WatchServiceOptions, watchServices } from "./watch.js";

export interface ServiceOptions extends KvServiceOptions, WatchServiceOptions, ClusterServiceOptions {
  /** See `Admission`. */
  readonly room?: ResponseBudget;
  readonly listeners?: readonly CallListener[];
}

export function memberServices(member: Member, health: HealthService, options: ServiceOptions): ServiceTable {
  const listeners = [new SlowCalls(member.clock, member.slow), ...(options.listeners ?? [])];
  member.quarantine.onChange(() => health.setQuarantined(member.quarantine.isActive));
  const admission = new Admission(member, options.room, listeners);
  const data = [kvServices(member, options), watchServices(member, options), leaseServices(member)];
  const client = ownClient(admission.admitOwn(data), member.clock);
  return admission.admit([
    ...data,
    clusterServices(member, options),
    maintenanceServices(member),
    backupServices(member),
    spaceServices(member),
    authServices(member),
    lockServices(client),
    electionServices(client),
    health.handlers(),
  ]);
}
