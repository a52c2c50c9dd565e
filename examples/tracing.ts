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
    const name = call.error instanceof Error ? call.error.name : "_OTHER";
    // The type has few values: the reason, such as `leaseNotFound`, the gRPC code, or the error's name.
    const type = isEtcdError(call.error) ? (call.error.reason ?? String(call.error.code)) : name;
    const status = { code: SpanStatusCode.ERROR, message: String(call.error) };
    spans.get(call)?.setStatus(status).setAttribute("error.type", type);
  },
  asyncEnd(call) {
    spans.get(call)?.setAttributes({ "server.address": call.server?.address, "server.port": call.server?.port }).end();
  },
  end() {},
  asyncStart() {},
});
