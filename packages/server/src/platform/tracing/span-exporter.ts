/**
 * Exports spans with the OpenTelemetry SDK, in batches, over OTLP/gRPC. The SDK's exporter reads the `OTEL_EXPORTER_OTLP_*`
 * variables itself. Nothing global is registered, so a program that embeds a member keeps its own OpenTelemetry setup.
 */

import { createTraceState, SpanKind as OtelKind, SpanStatusCode, TraceFlags } from "@opentelemetry/api";
import { getBooleanFromEnv, getNumberFromEnv, getStringFromEnv, millisToHrTime } from "@opentelemetry/core";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { detectResources, envDetector, type Resource, resourceFromAttributes } from "@opentelemetry/resources";
import { BatchSpanProcessor, type ReadableSpan } from "@opentelemetry/sdk-trace";
import type { TracingConfig } from "../../config/member-config.js";
import type { Logger } from "../../env.js";
import { type Span, SpanKind } from "../../observability/telemetry/span.js";
import { RetryingExporter } from "./span-exporter-retries.js";

/** The defaults of the flags. A flag with another value takes precedence over its variable. */
const defaults = { address: "localhost:4317", serviceName: "etcd" } as const;
const instrumentationScope = { name: "go.etcd.io/etcd" };

export class SpanExporter {
  readonly #exporter: RetryingExporter;
  readonly #processor: BatchSpanProcessor;
  readonly #resource: Resource;
  readonly #isDisabled = getBooleanFromEnv("OTEL_SDK_DISABLED") || getStringFromEnv("OTEL_TRACES_EXPORTER") === "none";

  /** Throws when the endpoint is no URL. */
  constructor(config: TracingConfig, logger: Logger) {
    const protocol = exporterVariable("PROTOCOL") ?? "grpc";
    if (protocol !== "grpc")
      logger.log("warn", "traces are exported over gRPC only; ignoring the protocol", { protocol });
    const exportTimeoutMillis = positiveVariable("OTEL_BSP_EXPORT_TIMEOUT") ?? 30_000;
    this.#exporter = new RetryingExporter(new OTLPTraceExporter(endpointOf(config)), exportTimeoutMillis, logger);
    this.#processor = new BatchSpanProcessor({
      exporter: this.#exporter,
      exportTimeoutMillis,
      scheduledDelayMillis: positiveVariable("OTEL_BSP_SCHEDULE_DELAY") ?? 5000,
      maxQueueSize: positiveVariable("OTEL_BSP_MAX_QUEUE_SIZE") ?? 2048,
      maxExportBatchSize: positiveVariable("OTEL_BSP_MAX_EXPORT_BATCH_SIZE") ?? 512,
    });
    this.#resource = resourceOf(config);
  }

  /** Spans that find the queue full are dropped. */
  add(spans: readonly Span[]): void {
    if (this.#isDisabled) return;
    for (const span of spans) this.#processor.onEnd(readable(span, this.#resource));
  }

  /** Makes one more attempt to send what waits. */
  async close(): Promise<void> {
    this.#exporter.stopRetrying();
    // A failed export has been logged. The processor does not shut its exporter down after one.
    await this.#processor.shutdown().catch(() => this.#exporter.shutdown());
  }
}

function exporterVariable(name: string): string | undefined {
  return getStringFromEnv(`OTEL_EXPORTER_OTLP_TRACES_${name}`) ?? getStringFromEnv(`OTEL_EXPORTER_OTLP_${name}`);
}

function positiveVariable(name: string): number | undefined {
  const value = getNumberFromEnv(name) ?? 0;
  return value >= 1 ? Math.min(Math.floor(value), 2 ** 31 - 1) : undefined;
}

/** The flag's address is reached without TLS, as by etcd, unless a variable asks for it. */
function endpointOf({ address }: TracingConfig): { readonly url?: string } {
  if (address === defaults.address && exporterVariable("ENDPOINT") !== undefined) return {};
  const hasCertificate = (exporterVariable("CERTIFICATE") ?? exporterVariable("CLIENT_CERTIFICATE")) !== undefined;
  const isSecure = hasCertificate || exporterVariable("INSECURE")?.toLowerCase() === "false";
  return { url: `${isSecure ? "https" : "http"}://${address}` };
}

function resourceOf({ serviceName, instanceId }: TracingConfig): Resource {
  const given = {
    ...(serviceName !== defaults.serviceName && { "service.name": serviceName }),
    ...(instanceId !== "" && { "service.instance.id": instanceId }),
  };
  return resourceFromAttributes({ "service.name": serviceName })
    .merge(detectResources({ detectors: [envDetector] }))
    .merge(resourceFromAttributes(given));
}

function readable(span: Span, resource: Resource): ReadableSpan {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  const trace = {
    traceId: hex(span.traceId),
    traceFlags: TraceFlags.SAMPLED,
    ...(span.traceState !== "" && { traceState: createTraceState(span.traceState) }),
  };
  const context = { ...trace, spanId: hex(span.spanId) };
  const isServer = span.kind === SpanKind.server;
  // The SDK has no 64-bit integers, which lease IDs are.
  const attributes = Object.entries(span.attributes).map(
    ([name, value]) => [name, typeof value === "bigint" ? String(value) : value] as const,
  );
  return {
    name: span.name,
    kind: isServer ? OtelKind.SERVER : OtelKind.INTERNAL,
    spanContext: () => context,
    ...(span.parentSpanId.length > 0 && {
      parentSpanContext: { ...trace, spanId: hex(span.parentSpanId), isRemote: isServer },
    }),
    startTime: millisToHrTime(span.startMs),
    endTime: millisToHrTime(span.endMs),
    duration: millisToHrTime(span.endMs - span.startMs),
    status: span.error === "" ? { code: SpanStatusCode.UNSET } : { code: SpanStatusCode.ERROR, message: span.error },
    attributes: Object.fromEntries(attributes),
    events: span.events.map(({ name, unixMs }) => ({ name, time: millisToHrTime(unixMs) })),
    ...{ resource, instrumentationScope, links: [], ended: true },
    ...{ droppedAttributesCount: 0, droppedEventsCount: 0, droppedLinksCount: 0 },
  };
}
