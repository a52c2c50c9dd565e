/** What the client throws: `EtcdError` for every failed call, with etcd's code and text. */

import { brand, EtcdError, errorSpecs, quotaOfMessage, reasonOfMessage } from "@etcd-ts/api";
import type { CancelSignal } from "./transport.js";

/** gRPC status codes that the client itself makes or looks for. Source: grpc/grpc doc/statuscodes.md. */
export const Code = {
  canceled: 1,
  unknown: 2,
  deadlineExceeded: 4,
  resourceExhausted: 8,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
} as const;

/** The code that the member has sent. Go's grpc-proxy replaces it with UNKNOWN, and keeps only the text. */
export function memberCode({ code, reason }: EtcdError): number {
  return code === Code.unknown && reason !== undefined ? errorSpecs[reason].code : code;
}

/** The requested revision has been compacted. `compactRevision` is the oldest one that can still be watched or read. */
export class CompactedError extends EtcdError {
  static {
    brand(CompactedError, "CompactedError");
  }

  readonly compactRevision: number;

  constructor(compactRevision: number) {
    super(errorSpecs.compacted);
    this.compactRevision = compactRevision;
  }
}

/** Returns true for a `CompactedError` of any copy of this package. */
export function isCompactedError(error: unknown): error is CompactedError {
  return error instanceof Error && "compactRevision" in error;
}

/** No server can be reached, and there is no reason to think that this is transient. The message says why. */
export class UnreachableError extends EtcdError {
  static {
    brand(UnreachableError, "UnreachableError");
  }

  constructor(why: string) {
    super({ code: Code.unavailable, message: `no etcd server can be reached: ${why}`, unprocessed: true });
  }
}

/** The client was closed, or a call was aborted without a reason. */
export function canceledError(cause?: unknown): EtcdError {
  return new EtcdError({ code: Code.canceled, message: "context canceled" }, cause);
}

export function closedError(): EtcdError {
  return canceledError(new Error("the client is closed"));
}

/** Returns the error for a wait that a signal has ended. As with `fetch`, it is the signal's own reason. */
export function abortReason({ reason }: CancelSignal): unknown {
  return reason ?? canceledError();
}

/** The deadline has passed. `why` says what was in the way, if that is known, and `cause` is a connection's error. */
export function deadlineError(why = "", cause?: Error): EtcdError {
  const message = `context deadline exceeded${why === "" ? "" : `: ${why}`}`;
  return new EtcdError({ code: Code.deadlineExceeded, message }, cause);
}

/**
 * The error a cancel reason stands for: watches carry nothing but the text, and Go servers put gRPC's words around it.
 */
export function errorOfText(text: string): EtcdError {
  const message = text.replace(/^rpc error: code = \w+ desc = /, "");
  const reason = reasonOfMessage(message);
  const otherCode = quotaOfMessage(message) === undefined ? Code.unknown : Code.resourceExhausted;
  return new EtcdError({ code: reason === undefined ? otherCode : errorSpecs[reason].code, message });
}
