/**
 * The retries of OTLP/gRPC, which the SDK's gRPC exporter lacks: exponential backoff with jitter after a transient failure,
 * and the delay that the collector asks for. Source: OTLP specification, "Failures" and "OTLP/gRPC Throttling".
 */

import { setTimeout as delay } from "node:timers/promises";
import { StatusCode } from "@etcd-ts/grpc";
import { type ExportResult, ExportResultCode } from "@opentelemetry/core";
import type { ReadableSpan, SpanExporter } from "@opentelemetry/sdk-trace";
import type { Logger } from "../../env.js";

const transientCodes: ReadonlySet<unknown> = new Set([
  StatusCode.cancelled,
  StatusCode.deadlineExceeded,
  StatusCode.aborted,
  StatusCode.outOfRange,
  StatusCode.unavailable,
  StatusCode.dataLoss,
]);
const backoff = { firstMs: 500, maxMs: 5000 } as const;

/** An error of `@grpc/grpc-js`. */
interface CallError {
  readonly code?: unknown;
  readonly metadata?: { get(name: string): readonly unknown[] };
}

export class RetryingExporter implements SpanExporter {
  readonly #exporter: SpanExporter;
  readonly #timeoutMs: number;
  readonly #logger: Logger;
  readonly #stop = new AbortController();
  #isFailing = false;

  /** A batch is dropped when it has not been accepted within `timeoutMs`. */
  constructor(exporter: SpanExporter, timeoutMs: number, logger: Logger) {
    this.#exporter = exporter;
    this.#timeoutMs = timeoutMs;
    this.#logger = logger;
  }

  export(spans: ReadableSpan[], done: (result: ExportResult) => void): void {
    this.#export(spans).then(done, (error: Error) => done({ code: ExportResultCode.FAILED, error }));
  }

  /** A batch that waits for its next attempt gets it now, and no further one. */
  stopRetrying(): void {
    this.#stop.abort();
  }

  shutdown(): Promise<void> {
    return this.#exporter.shutdown();
  }

  async #export(spans: ReadableSpan[]): Promise<ExportResult> {
    const { signal } = this.#stop;
    const deadlineMs = performance.now() + this.#timeoutMs;
    for (let backoffMs: number = backoff.firstMs; ; backoffMs = Math.min(2 * backoffMs, backoff.maxMs)) {
      const result = await new Promise<ExportResult>((resolve) => this.#exporter.export(spans, resolve));
      const hasFailed = result.code !== ExportResultCode.SUCCESS;
      if (hasFailed && !this.#isFailing)
        this.#logger.log("warn", "failed to export traces", { error: String(result.error) });
      this.#isFailing = hasFailed;
      const waitMs = hasFailed ? retryDelayMs((result.error ?? {}) as CallError, backoffMs) : undefined;
      if (waitMs === undefined || signal.aborted || performance.now() + waitMs >= deadlineMs) return result;
      await delay(waitMs, undefined, { signal }).catch(() => undefined);
    }
  }
}

/** Undefined when the failure is permanent. */
function retryDelayMs({ code, metadata }: CallError, backoffMs: number): number | undefined {
  const [details] = metadata?.get("grpc-status-details-bin") ?? [];
  const askedMs = details instanceof Uint8Array ? askedDelayMs(details) : undefined;
  const isTransient = transientCodes.has(code) || (code === StatusCode.resourceExhausted && askedMs !== undefined);
  return isTransient ? Math.max(askedMs ?? 0, backoffMs * (0.5 + Math.random())) : undefined;
}

/** The delay of the RetryInfo among the details of a google.rpc.Status. */
function askedDelayMs(status: Uint8Array): number | undefined {
  const retryInfo = valuesOf(status, 3).find((any) => String(valuesOf(any, 1)[0]).endsWith("/google.rpc.RetryInfo"));
  if (retryInfo === undefined) return undefined;
  const [duration] = valuesOf(valuesOf(retryInfo, 2)[0], 1);
  const [seconds = 0, nanoseconds = 0] = [1, 2].map((number) => Number(valuesOf(duration, number)[0] ?? 0) || 0);
  return seconds * 1000 + nanoseconds / 1e6;
}

/** The values of one field of a protobuf message that has only varints and length-prefixed fields. */
function valuesOf(message: Uint8Array | number | undefined, number: number): (Buffer | number)[] {
  if (!(message instanceof Uint8Array)) return [];
  const values: (Buffer | number)[] = [];
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80 && shift < 70; shift += 7) {
      byte = message[at++] ?? 0;
      value += (byte & 0x7f) * 2 ** shift;
    }
    return value;
  };
  while (at < message.length) {
    const [tag, value] = [varint(), varint()];
    const isPrefixed = tag % 8 === 2;
    if (tag >>> 3 === number) values.push(isPrefixed ? Buffer.from(message.subarray(at, at + value)) : value);
    if (isPrefixed) at += value;
  }
  return values;
}
