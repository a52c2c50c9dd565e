/** An OpenTelemetry span for each call of the SDK. Import this module in a program that has set up OpenTelemetry. */

import { tracingChannel } from "node:diagnostics_channel";
import { isEtcdError, type TracedCall } from "@etcd-ts/client";
import { context, propagation, type Span, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";

const tracer = trace.getTracer("etcd");
const spans = new WeakMap<TracedCall, Span>();

tracingChannel<unknown, TracedCall>("etcd-ts:call").subscribe({
  start(call) {
    const span = tracer.startSpan(call.method, { kind: SpanKind.CLIENT, attributes: { "db.system.name": "etcd" } });
    spans.set(call, span);
    // The header `traceparent` makes the member's span a child of this one.
    propagation.inject(trace.setSpan(context.active(), span), call.headers);
  },
  error(call) {
    const status = { code: SpanStatusCode.ERROR, message: String(call.error) };
    spans.get(call)?.setStatus(status).setAttribute("error.type", typeOf(call.error));
  },
  asyncEnd(call) {
    spans.get(call)?.setAttributes({ "server.address": call.server?.address, "server.port": call.server?.port }).end();
  },
  end() {},
  asyncStart() {},
});

/** One of few values: the reason, such as `leaseNotFound`, the gRPC code, or the error's name. */
function typeOf(error: unknown): string {
  if (isEtcdError(error)) return error.reason ?? String(error.code);
  return error instanceof Error ? error.name : "_OTHER";
}
