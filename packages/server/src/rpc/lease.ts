/** etcdserverpb.Lease. Source: etcd server/etcdserver/api/v3rpc/lease.go. */

import { InternalField, lease, messageBytes } from "@etcd-ts/api";
import type { StreamReceiver } from "@etcd-ts/grpc";
import { type Budget, costOfLeaseGrant, encodeAttachedKeys, type Task } from "@etcd-ts/store";
import type { RenewOutcome } from "../member/leases.js";
import type { Member } from "../member/member.js";
import { deadlineExceeded } from "../refusal.js";
import { memberFlow } from "../scheduler/fair-queue.js";
import { waitLimits } from "../scheduler/limits.js";
import type { Context } from "./context.js";
import { decodeRequest, type Handlers, sendWith, unary } from "./method.js";
import { respondList } from "./respond-list.js";
import { countStreamFailure, malformedStream } from "./stream-failures.js";

/** Go's client looks for due renewals every 500 ms. */
const loopPauseMsMax = 100;

/** What the lease service needs of the member. */
export type LeaseMember = Pick<
  Member,
  "clock" | "headerFields" | "ids" | "leases" | "lessor" | "metrics" | "mvcc" | "requests" | "scheduler"
>;

export function leaseServices(member: LeaseMember): Handlers {
  return new Map([
    unary(lease.leaseGrant, (context, request, respond) => {
      if (member.requests.refusesEarly(context)) return;
      const id = request.id === 0n ? member.ids.nextLeaseId() : request.id;
      const bytes = messageBytes(lease.leaseGrant.request, { id, ttl: request.ttl });
      const write = {
        field: InternalField.leaseGrant,
        result: "leaseGrant",
        bytes,
        costBytes: costOfLeaseGrant(request),
        refusal: undefined,
      } as const;
      member.requests.write(context, write, (outcome) => {
        respond({ header: member.headerFields(outcome.revision), id: outcome.id, ttl: outcome.ttl });
      });
    }),

    unary(lease.leaseRevoke, (context, _request, respond, bytes) => {
      const write = {
        field: InternalField.leaseRevoke,
        result: "leaseRevoke",
        bytes,
        costBytes: 0,
        refusal: undefined,
      } as const;
      member.requests.write(context, write, (outcome) => {
        respond({ header: member.headerFields(outcome.revision) });
      });
    }),

    unary(lease.leaseTimeToLive, (context, request, respond) => {
      if (request.keys && member.scheduler.queues.reads.rejects(memberFlow)) {
        return context.refuse("requestTooManyRequests");
      }
      member.leases.timeToLive(request.id, request.keys, (result) => {
        const header = member.headerFields(member.mvcc.currentRevision());
        if ("refusal" in result) {
          if (result.refusal !== "leaseNotFound") return context.refuse(result.refusal);
          return respond({ header, id: request.id, ttl: -1 });
        }
        const { ttl, grantedTtl, keys } = result;
        // A user who may not read a key must not learn its name.
        member.requests.whenKeysAllowed(context, "read", { keys }, () => {
          respondList(member.scheduler.queues.bulk, context.call, {
            head: messageBytes(lease.leaseTimeToLive.response, { header, id: request.id, ttl, grantedTtl }),
            items: keys,
            partOf: encodeAttachedKeys,
          });
        });
      });
    }),

    unary(lease.leaseLeases, (context) => member.requests.withinShare(context, 0, () => listLeases(member, context))),

    [lease.leaseKeepAlive.path, { kind: "stream", open: (context) => keepAlive(member, context) }],
  ]);
}

function listLeases(member: LeaseMember, context: Context): void {
  const { response } = lease.leaseLeases;
  const leases = (budget: Budget): Task<bigint[]> => member.lessor.listTask(budget);
  member.requests.whenKeysAllowed(context, "read", { leases }, () => {
    respondList(member.scheduler.queues.bulk, context.call, {
      head: messageBytes(response, { header: member.headerFields(member.mvcc.currentRevision()) }),
      items: leases,
      partOf: (ids) => messageBytes(response, { leases: ids.map((id) => ({ id })) }),
    });
  });
}

/**
 * Each request has one response, and one that waits does not delay the others. An unknown lease gets TTL 0, and any other
 * failure ends the stream.
 */
function keepAlive(member: LeaseMember, context: Context): StreamReceiver {
  const { call } = context;
  let pending = 0;
  let halfClosed = false;
  let respondedAtMs: number | undefined;
  const finish = (): void => {
    if (halfClosed && pending === 0) call.end({ code: 0, message: "" });
  };
  call.onDrain(() => call.resumeReceiving());
  call.onCancel((status) => countStreamFailure(member.metrics, "lease-keepalive", status));
  return {
    onMessage(bytes) {
      const request = decodeRequest(call, lease.leaseKeepAlive.request, bytes);
      if (request === undefined) return countStreamFailure(member.metrics, "lease-keepalive", malformedStream);
      const { id } = request;
      const header = member.headerFields(member.mvcc.currentRevision());
      // A client that renews by a timer has been silent for longer. One that renews in a loop waits for each response.
      const isUrgent =
        pending === 0 && (respondedAtMs === undefined || member.clock.now() - respondedAtMs < loopPauseMsMax);
      if (++pending >= waitLimits.keepAlivesPerStream) call.pauseReceiving();
      const onRenewed = (result: RenewOutcome): void => {
        if (pending-- === waitLimits.keepAlivesPerStream) call.resumeReceiving();
        respondedAtMs = member.clock.now();
        if (call.ended) return;
        if ("refusal" in result && result.refusal !== "leaseNotFound") {
          return context.refuse(result.refusal === "timeout" ? deadlineExceeded : result.refusal);
        }
        const ttl = "ttl" in result ? result.ttl : 0;
        if (!sendWith(call, lease.leaseKeepAlive.response, { header, id, ttl })) call.pauseReceiving();
        finish();
      };
      member.requests.whenKeysAllowed(context, "write", { lease: id }, () =>
        member.leases.renew(id, onRenewed, { isUrgent }),
      );
    },
    onHalfClose() {
      halfClosed = true;
      finish();
    },
  };
}
