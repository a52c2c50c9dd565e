/** The context that a caller sends along. Source: W3C Trace Context, https://www.w3.org/TR/trace-context/. */

export interface TraceContext {
  /** The id has 16 bytes. */
  readonly traceId: Uint8Array;
  /** The caller's: 8 bytes. */
  readonly spanId: Uint8Array;
  readonly isSampled: boolean;
}

const pattern = /^(?!ff)([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-|$)/;

/** `traceparent`; undefined when it is not valid, and then as good as absent. */
export function readTraceParent(text: string): TraceContext | undefined {
  const [, version = "", traceId = "", spanId = "", flags = "", rest = ""] = pattern.exec(text) ?? [];
  if (version === "" || (version === "00" && rest !== "") || /^0+$/.test(traceId) || /^0+$/.test(spanId)) {
    return undefined;
  }
  return { traceId: fromHex(traceId), spanId: fromHex(spanId), isSampled: (Number.parseInt(flags, 16) & 1) === 1 };
}

function fromHex(text: string): Uint8Array {
  return Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}
