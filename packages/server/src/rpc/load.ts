/** loadpb.Load: quota rules with their use, who loads this member, and its clients' certificates. */

import { load } from "@etcd-ts/api";
import type { Member } from "../member/member.js";
import { type LoadMeter, Measurement } from "../observability/top/load-meter.js";
import type { Quotas } from "../quotas/quotas.js";
import type { Refusal } from "../refusal.js";
import { waitLimits } from "../scheduler/limits.js";
import { runSlices, unitSlices } from "../scheduler/slices.js";
import type { ClientCertificates } from "../tls/client-certificates.js";
import { type Handlers, unary } from "./method.js";

const defaults = { durationMs: 2000, depth: 2, limit: 10 } as const;
const durationMsMax = 60_000;
const limitMax = 100;

const outOfRange: Refusal = {
  code: 3,
  message: `etcdserver: the duration is 0 to ${durationMsMax} ms, the limit 0 to ${limitMax}, and the depth not negative`,
};

export function loadServices(
  member: Pick<Member, "clock" | "headerFields" | "mvcc" | "requests">,
  quotas: Quotas,
  meter: LoadMeter,
  certificates: ClientCertificates | undefined,
): Handlers {
  const { clock, mvcc } = member;
  return new Map([
    unary(load.quotas, (context, _request, respond) => {
      member.requests.confirm(context, () => {
        respond({ header: member.headerFields(mvcc.currentRevision()), quotas: quotas.currentStatuses() });
      });
    }),

    unary(load.clients, (_context, _request, respond) => {
      respond({ header: member.headerFields(mvcc.currentRevision()), ...certificates?.report(clock.wallTime()) });
    }),

    unary(load.top, (context, request, respond) => {
      const durationMs = request.durationMs || defaults.durationMs;
      const depth = request.depth || defaults.depth;
      const limit = request.limit || defaults.limit;
      if (Math.min(durationMs, depth, limit) < 0 || durationMs > durationMsMax || limit > limitMax) {
        return context.refuse(outOfRange);
      }
      if (meter.measurementCount >= waitLimits.measurements) return context.refuse("requestTooManyRequests");
      const measurement = new Measurement({ depth, limit });
      meter.start(measurement);
      const beganMs = clock.now();
      const timer = clock.setTimer(durationMs, () => {
        meter.end(measurement);
        const revision = mvcc.currentRevision();
        const measured = { durationMs: Math.max(1, Math.round(clock.now() - beganMs)), ...measurement.result() };
        const lagging = unitSlices((budget) => quotas.watchStreams.laggingTask(revision, limit, budget));
        runSlices(clock, lagging, (laggingWatchers) => {
          respond({ header: member.headerFields(revision), ...measured, laggingWatchers });
        });
      });
      context.onCancel(() => {
        timer.cancel();
        meter.end(measurement);
      });
    }),
  ]);
}
