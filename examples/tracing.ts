/** An OpenTelemetry span for each call of the SDK. Import this module in a program that has set up OpenTelemetry. */

import { tracingChannel } from "node:diagnostics_channel";
import type { TracedCall } from "@etcd-ts/client";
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
  error: (call) => spans.get(call)?.setStatus({ code: SpanStatusCode.ERROR, message: String(call.error) }),
  asyncEnd: (call) => spans.get(call)?.end(),
  end() {},
  asyncStart() {},
});
