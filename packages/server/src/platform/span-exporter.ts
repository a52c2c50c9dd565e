/**
 * Sends spans to a collector, some seconds late and many at a time, over gRPC without TLS as etcd does. What cannot be
 * sent, or is too much, is dropped: a collector that is away costs a member nothing but a line in the log.
 */

import { GrpcChannel, unary } from "@etcd-ts/grpc";
import type { Logger } from "../env.js";
import { type Attributes, encodeExport, exportPath, type Span } from "../observability/telemetry/otlp.js";

/** Source: OpenTelemetry's BatchSpanProcessor. */
const delayMs = 5000;
const batchMax = 512;
const waitingMax = 2048;
const timeoutMs = 10_000;

export interface SpanExporterOptions {
  /** `host:port`. */
  readonly address: string;
  readonly resource: Attributes;
  readonly logger: Logger;
}

export class SpanExporter {
  readonly #options: SpanExporterOptions;
  #channel: GrpcChannel | undefined;
  #waiting: Span[] = [];
  #timer: NodeJS.Timeout | undefined;
  #sending: Promise<void> | undefined;
  #isFailing = false;

  constructor(options: SpanExporterOptions) {
    this.#options = options;
  }

  add(spans: readonly Span[]): void {
    if (this.#waiting.length + spans.length > waitingMax) return;
    this.#waiting.push(...spans);
    if (this.#waiting.length >= batchMax) void this.#flush();
    else this.#timer ??= setTimeout(() => void this.#flush(), delayMs).unref();
  }

  /** Sends what waits. */
  async close(): Promise<void> {
    await this.#flush();
    this.#channel?.close();
  }

  #flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#sending ??= this.#sendAll().finally(() => {
      this.#sending = undefined;
    });
    return this.#sending;
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) await this.#send(this.#waiting.splice(0, batchMax));
  }

  async #send(spans: readonly Span[]): Promise<void> {
    const { address, resource, logger } = this.#options;
    const message = encodeExport(resource, spans);
    try {
      this.#channel ??= new GrpcChannel({ target: targetOf(address) });
      const write = (target: Uint8Array, offset: number): void => target.set(message, offset);
      const request = { sizeBytes: message.length, write, decode: () => undefined };
      await unary(this.#channel, exportPath, request, { timeoutMs });
      this.#isFailing = false;
    } catch (error) {
      // A channel that has failed stays so.
      this.#channel?.close();
      this.#channel = undefined;
      if (!this.#isFailing) logger.log("warn", "failed to export traces", { address, error: String(error) });
      this.#isFailing = true;
    }
  }
}

function targetOf(address: string): { readonly host: string; readonly port: number } {
  const at = address.lastIndexOf(":");
  return { host: address.slice(0, at).replace(/^\[|\]$/g, ""), port: Number(address.slice(at + 1)) };
}
