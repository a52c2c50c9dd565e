/**
 * Spans as OpenTelemetry's protocol has them: an ExportTraceServiceRequest. Written here by hand, since it is only
 * written, and needs types of numbers that none of etcd's messages has; see docs/internals/observability.md.
 *
 * Source: opentelemetry-proto, opentelemetry/proto/trace/v1/trace.proto, collector/trace/v1/trace_service.proto.
 */

import { concatBytes, encodeUtf8, sizeBigInt, sizeNumber, writeBigInt, writeNumber } from "@etcd-ts/api";

export const exportPath = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

export type AttributeValue = string | number | bigint | boolean;
export type Attributes = Readonly<Record<string, AttributeValue>>;

export const SpanKind = { internal: 1, server: 2 } as const;

export interface SpanEvent {
  readonly name: string;
  readonly unixMs: number;
}

/** Times are milliseconds since the Unix epoch, fractional. */
export interface Span {
  /** 16 bytes. */
  readonly traceId: Uint8Array;
  /** 8 bytes. */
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
  /** "" = it went well, or nobody can tell. */
  readonly error: string;
}

const wireType = { varint: 0, fixed64: 1, bytes: 2 } as const;
const statusError = 2;

/** The fields of a message, in order. Zero values are left out, as proto3 has it. */
class Fields {
  readonly #parts: Uint8Array[] = [];

  bytes(number: number, value: Uint8Array): this {
    return value.length === 0 ? this : this.#sized(number, value);
  }

  text(number: number, value: string): this {
    return this.bytes(number, encodeUtf8(value));
  }

  /** Also an empty one. */
  message(number: number, fields: Fields): this {
    return this.#sized(number, fields.done());
  }

  messages<Item>(number: number, items: readonly Item[], fieldsOf: (item: Item) => Fields): this {
    for (const item of items) this.message(number, fieldsOf(item));
    return this;
  }

  varint(number: number, value: number): this {
    return value === 0 ? this : this.member(number, BigInt(value));
  }

  /** For a oneof, where zero says something. */
  member(number: number, value: bigint): this {
    const bytes = new Uint8Array(sizeBigInt(value));
    writeBigInt(bytes, 0, value);
    this.#parts.push(varintBytes(number * 8 + wireType.varint), bytes);
    return this;
  }

  fixed64(number: number, value: bigint): this {
    const bytes = new Uint8Array(8);
    new DataView(bytes.buffer).setBigUint64(0, value, true);
    this.#parts.push(varintBytes(number * 8 + wireType.fixed64), bytes);
    return this;
  }

  done(): Uint8Array {
    return concatBytes(this.#parts);
  }

  #sized(number: number, value: Uint8Array): this {
    this.#parts.push(varintBytes(number * 8 + wireType.bytes), varintBytes(value.length), value);
    return this;
  }
}

function varintBytes(value: number): Uint8Array {
  const bytes = new Uint8Array(sizeNumber(value));
  writeNumber(bytes, 0, value);
  return bytes;
}

export function encodeExport(resource: Attributes, spans: readonly Span[]): Uint8Array {
  const scope = new Fields().text(1, "go.etcd.io/etcd");
  const scopeSpans = new Fields().message(1, scope).messages(2, spans, spanFields);
  const resourceSpans = new Fields().message(1, attributeFields(1, resource)).message(2, scopeSpans);
  return new Fields().message(1, resourceSpans).done();
}

function spanFields(span: Span): Fields {
  const fields = new Fields()
    .bytes(1, span.traceId)
    .bytes(2, span.spanId)
    .text(3, span.traceState)
    .bytes(4, span.parentSpanId)
    .text(5, span.name)
    .varint(6, span.kind)
    .fixed64(7, nanoseconds(span.startMs))
    .fixed64(8, nanoseconds(span.endMs));
  attributeFields(9, span.attributes, fields);
  fields.messages(11, span.events, ({ name, unixMs }) => new Fields().fixed64(1, nanoseconds(unixMs)).text(2, name));
  return span.error === "" ? fields : fields.message(15, new Fields().text(2, span.error).varint(3, statusError));
}

function attributeFields(number: number, attributes: Attributes, into: Fields = new Fields()): Fields {
  return into.messages(number, Object.entries(attributes), ([name, value]) => {
    return new Fields().text(1, name).message(2, valueFields(value));
  });
}

/** A oneof: also zero values are written. */
function valueFields(value: AttributeValue): Fields {
  const fields = new Fields();
  if (typeof value === "string") return value === "" ? fields.message(1, new Fields()) : fields.text(1, value);
  return fields.member(typeof value === "boolean" ? 2 : 3, BigInt(value));
}

function nanoseconds(unixMs: number): bigint {
  return BigInt(Math.round(unixMs * 1000)) * 1000n;
}
