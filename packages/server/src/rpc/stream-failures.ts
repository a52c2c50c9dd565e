/** Streams that ended because of what came, or could not be sent; clients that went away are none of them. */

import { type Status, StatusCode, slowClient } from "@etcd-ts/grpc";
import type { MemberMetrics } from "../metrics/member-metrics.js";

/** What arrived on the stream is not a message. */
export const malformedStream: Status = { code: StatusCode.internal, message: "" };

const clientsOwn: ReadonlySet<StatusCode> = new Set([
  StatusCode.cancelled,
  StatusCode.deadlineExceeded,
  StatusCode.unavailable,
]);

/** `status` says why the stream was cancelled. Source: etcd server/etcdserver/api/v3rpc/util.go isClientCtxErr. */
export function countStreamFailure(
  { streamFailures }: Pick<MemberMetrics, "streamFailures">,
  api: "watch" | "lease-keepalive",
  status: Status,
): void {
  if (!clientsOwn.has(status.code)) streamFailures.with(api, status === slowClient ? "send" : "receive").value++;
}
