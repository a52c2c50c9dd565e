/** A finished span, as `platform/tracing/span-exporter.ts` takes it. Source: opentelemetry-proto, trace/v1/trace.proto. */

export type AttributeValue = string | number | bigint | boolean;
export type Attributes = Readonly<Record<string, AttributeValue>>;

export const SpanKind = { internal: 1, server: 2 } as const;

export interface SpanEvent {
  readonly name: string;
  readonly unixMs: number;
}

/** Times are milliseconds since the Unix epoch, fractional. */
export interface Span {
  /** The id has 16 bytes. */
  readonly traceId: Uint8Array;
  /** The id has 8 bytes. */
  readonly spanId: Uint8Array;
  /** 8 bytes, or none. */
  readonly parentSpanId: Uint8Array;
  readonly traceState: string;
  readonly name: string;
  readonly kind: (typeof SpanKind)[keyof typeof SpanKind];
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes: Attributes;
  readonly events: readonly SpanEvent[];
  /** It is empty if the operation succeeded, or if its outcome is unknown. */
  readonly error: string;
}
