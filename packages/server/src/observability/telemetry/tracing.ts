/**
 * Traces: for each sampled call a span of the call, one of its operation, and one for each step of its way through the
 * log, the agreement and apply. A span is made when its call has ended, from times that the member keeps anyway: a call
 * that is not sampled costs a look at its metadata, and without the flag nobody listens at all.
 *
 * Whether a call is sampled is its caller's decision, if he sent a trace context, else chance.
 *
 * Source: etcd server/embed/config_tracing.go, otelgrpc's server handler.
 */

import type { AnyMethod } from "@etcd-ts/api";
import type { ServerCall, StatusCode } from "@etcd-ts/grpc";
import type { Clock, Random } from "../../env.js";
import type { CallListener, CallRecord } from "./call-listeners.js";
import type { Step } from "./slow-requests.js";
import { type Attributes, type Span, SpanKind } from "./span.js";
import { readTraceParent, type TraceContext } from "./trace-context.js";
import { type TracedOperation, tracedOperation } from "./traced-operations.js";

export interface TracingPorts {
  readonly clock: Clock;
  readonly random: Random;
  /** Calls sampled of every million that come without a context. */
  readonly samplesPerMillion: number;
  /** Takes the spans of a call. */
  export(spans: readonly Span[]): void;
  /** Where the time of the request went whose result was there last, at `endedMs`. */
  writeSteps(endedMs: number): readonly Step[];
  /** The same of the read that ended last. */
  readSteps(endedMs: number): readonly Step[];
}

/** Spans wait to be exported, and a valid trace state has at most 32 keys and values of 256 characters. */
const traceStateLengthMax = 32 * (2 * 256 + 2);
const million = 1_000_000;
const none = new Uint8Array(0);

export class Tracing implements CallListener {
  readonly #ports: TracingPorts;

  constructor(ports: TracingPorts) {
    this.#ports = ports;
  }

  hears({ service }: AnyMethod): boolean {
    return !service.startsWith("grpc.health.");
  }

  begin(call: ServerCall, method: AnyMethod): CallRecord | undefined {
    const { random, samplesPerMillion } = this.#ports;
    const sent = call.header("traceparent");
    const parent = sent === undefined ? undefined : readTraceParent(sent);
    const isSampled = parent?.isSampled ?? random.integer(million) < samplesPerMillion;
    return isSampled ? new TracedCall(this.#ports, call, method, parent) : undefined;
  }
}

class TracedCall implements CallRecord {
  readonly #ports: TracingPorts;
  readonly #call: ServerCall;
  readonly #method: AnyMethod;
  readonly #common: Pick<Span, "traceId" | "traceState">;
  readonly #parentSpanId: Uint8Array;
  readonly #spanId: Uint8Array;
  /** The wall time at which the monotonic clock read 0. */
  readonly #epochMs: number;
  #operation: TracedOperation | undefined;

  constructor(ports: TracingPorts, call: ServerCall, method: AnyMethod, parent: TraceContext | undefined) {
    this.#ports = ports;
    this.#call = call;
    this.#method = method;
    const sentState = parent === undefined ? "" : (call.header("tracestate") ?? "");
    const traceState = sentState.length <= traceStateLengthMax ? sentState : "";
    this.#common = { traceId: parent?.traceId ?? ports.random.bytes(16), traceState };
    this.#parentSpanId = parent?.spanId ?? none;
    this.#spanId = ports.random.bytes(8);
    this.#epochMs = ports.clock.wallTime() - ports.clock.now();
  }

  received(message: Uint8Array): void {
    const operation = tracedOperation(this.#method.path, message);
    if (!this.#method.clientStreaming) this.#operation = operation;
    else if (operation !== undefined) {
      // A stream may go on for months: what is asked on it is told at once.
      const now = this.#ports.clock.now();
      this.#ports.export([this.#span(operation.name, this.#spanId, now, now, operation.attributes)]);
    }
  }

  ended(code: StatusCode): void {
    const endMs = this.#ports.clock.now();
    const startMs = Math.min(this.#call.arrivedMs, endMs);
    const { path, service, name } = this.#method;
    const attributes: Attributes = {
      "rpc.system": "grpc",
      "rpc.service": service,
      "rpc.method": name,
      "client.address": this.#call.peer.address,
      "rpc.grpc.status_code": code,
    };
    const call = this.#span(path.slice(1), this.#parentSpanId, startMs, endMs, attributes);
    const server: Span = { ...call, spanId: this.#spanId, kind: SpanKind.server, error: serverFault(code) };
    this.#ports.export([server, ...this.#operationSpans(startMs, endMs, code)]);
  }

  #operationSpans(startMs: number, endMs: number, code: StatusCode): readonly Span[] {
    if (this.#operation === undefined) return [];
    const { name, attributes, isWrite } = this.#operation;
    const span = this.#span(name, this.#spanId, startMs, endMs, attributes);
    if (code !== 0) return [span];
    const { writeSteps, readSteps } = this.#ports;
    const steps: Span[] = [];
    let fromMs = startMs;
    for (const [step, untilMs] of isWrite ? writeSteps(endMs) : readSteps(endMs)) {
      if (untilMs === undefined || untilMs < fromMs) continue;
      steps.push(this.#span(step, span.spanId, fromMs, untilMs, {}));
      fromMs = untilMs;
    }
    if (!isWrite) return [span, ...steps];
    const events = [
      { name: "Send raft proposal", unixMs: span.startMs },
      { name: "Receive raft result", unixMs: span.endMs },
    ];
    return [{ ...span, events }, ...steps];
  }

  /** Times are the clock's. */
  #span(name: string, parentSpanId: Uint8Array, startMs: number, endMs: number, attributes: Attributes): Span {
    const { random } = this.#ports;
    const epochMs = this.#epochMs;
    return {
      ...this.#common,
      ...{ name, parentSpanId, attributes, spanId: random.bytes(8), kind: SpanKind.internal, events: [], error: "" },
      startMs: epochMs + startMs,
      endMs: epochMs + endMs,
    };
  }
}

/** Codes that are the server's fault; others are no errors of its span. Source: OpenTelemetry's conventions for gRPC. */
const faults: Readonly<Record<number, string>> = {
  2: "Unknown",
  4: "DeadlineExceeded",
  12: "Unimplemented",
  13: "Internal",
  14: "Unavailable",
  15: "DataLoss",
};

function serverFault(code: StatusCode): string {
  return faults[code] ?? "";
}
