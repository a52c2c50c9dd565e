/** All gRPC services of a member, behind admission. */

import type { ServiceTable } from "@etcd-ts/grpc";
import type { Member } from "../member/member.js";
import type { AuditLog } from "../observability/telemetry/audit-log.js";
import type { CallListener } from "../observability/telemetry/call-listeners.js";
import { SlowCalls } from "../observability/telemetry/slow-requests.js";
import { LoadMeter } from "../observability/top/load-meter.js";
import { Quotas } from "../quotas/quotas.js";
import type { ClientCertificates } from "../tls/client-certificates.js";
import { Admission } from "./admission.js";
import { authServices } from "./auth.js";
import { backupServices } from "./backup.js";
import { type ClusterServiceOptions, clusterServices } from "./cluster.js";
import type { ResponseBudget } from "./context.js";
import { electionServices } from "./election.js";
import type { HealthService } from "./health.js";
import { type KvServiceOptions, kvServices } from "./kv.js";
import { leaseServices } from "./lease.js";
import { loadServices } from "./load.js";
import { lockServices } from "./lock.js";
import { maintenanceServices } from "./maintenance.js";
import { ownClient } from "./own-client.js";
import { QuotaChecks } from "./quota-checks.js";
import { retryServices, withWriteIds } from "./retries.js";
import { spaceServices } from "./space.js";
import { type WatchServiceOptions, watchServices } from "./watch.js";

export interface ServiceOptions extends KvServiceOptions, WatchServiceOptions, ClusterServiceOptions {
  /** See `Admission`. */
  readonly room?: ResponseBudget;
  readonly audit?: Pick<AuditLog, "applied" | "txnDecoded" | "watchHandled"> | undefined;
  readonly certificates?: ClientCertificates;
  readonly listeners?: readonly CallListener[];
}

export function memberServices(member: Member, health: HealthService, options: ServiceOptions): ServiceTable {
  const { quotas = new Quotas(member) } = options;
  const checks = new QuotaChecks(member, quotas);
  const meter = new LoadMeter(member);
  const listeners = [new SlowCalls(member.clock, member.slow), checks, meter, ...(options.listeners ?? [])];
  const updateHealth = (): void =>
    health.setRefusing(member.quarantine.isActive || (member.isLearner && !member.learner.isServing));
  member.learner.onChange(updateHealth);
  member.quarantine.onChange(updateHealth);
  member.onMembershipChanged = updateHealth;
  updateHealth();
  const admission = new Admission(member, options.room, listeners);
  const kv = kvServices(member, {
    ...options,
    onApplied: options.audit?.applied.bind(options.audit),
    *inspectLargeTxn(context, request, budget) {
      if (options.audit !== undefined) yield* options.audit.txnDecoded(context.call, request, budget);
      return yield* checks.largeTxnRefusal(context, request, budget);
    },
  });
  const data = [kv, watchServices(member, { ...options, quotas }), leaseServices(member)];
  const client = ownClient(admission.admitOwn(data.map((handlers) => checks.guard(handlers, "own"))), member.clock);
  return admission.admit([
    ...[...data, lockServices(client), electionServices(client)].map((handlers) =>
      withWriteIds(member, checks.guard(handlers, "client"), options.maxTxnOps),
    ),
    retryServices(member),
    loadServices(member, quotas, meter, options.certificates),
    clusterServices(member, options),
    maintenanceServices(member),
    backupServices(member),
    spaceServices(member),
    authServices(member),
    health.handlers(),
  ]);
}
