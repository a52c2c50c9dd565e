/** What is kept of a write's outcome, so that a repeat gets the same response from any member. */

import { emptyBytes, lease, messageBytes, type Reason } from "@etcd-ts/api";
import {
  encodeDeleteRangeResponse,
  encodePutResponse,
  encodeTxnResponse,
  type HeaderParts,
  type Outcome,
  sizeDeleteRangeResponse,
  sizeHeaderResponse,
  sizePutResponse,
  sizeTxnResponse,
} from "@etcd-ts/store";
import type { PlainStatus, Refusal } from "../refusal.js";

export interface WriteResult {
  /** The revision in the response's header. */
  readonly revision: number;
  /** The encoded fields of the response after its header; owned. */
  readonly fields: Uint8Array;
  /** If set, the client gets this instead of a response. */
  readonly refusal: Refusal | undefined;
}

export const responseBytesMax: number = 256 * 1024;

function failure(code: number, message: string): WriteResult {
  const refusal: PlainStatus = { code, message: `etcdserver: ${message}` };
  return { revision: 0, fields: emptyBytes, refusal };
}

export const responseNotKept: WriteResult = failure(
  6,
  "a request with this idempotency key was processed before, and its response was not kept",
);
export const otherRequest: WriteResult = failure(3, "this idempotency key was used for another request");
/** The SDK recognises it by its code and text. */
export const forgottenStatus: PlainStatus = {
  code: 10,
  message: "etcdserver: this attempt was not applied, and the outcome of earlier attempts is unknown",
};
export const forgotten: WriteResult = { revision: 0, fields: emptyBytes, refusal: forgottenStatus };
export const refusedEarlier: WriteResult = failure(
  14,
  "an earlier attempt with this idempotency key had an outdated token; send the request again",
);

/** Refusals without an effect that a client cures with a new token. */
const tokenRefusals: ReadonlySet<Reason> = new Set(["authOldRevision", "invalidAuthToken", "userEmpty"]);
const revisionOnly: HeaderParts = { beforeRevision: emptyBytes, afterRevision: emptyBytes };

/** Returns undefined for an outcome that is not recorded, because the request may be sent again. */
export function resultOf(outcome: Outcome): WriteResult | undefined {
  switch (outcome.kind) {
    case "refused":
      if (tokenRefusals.has(outcome.reason)) return undefined;
      return { revision: 0, fields: emptyBytes, refusal: outcome.reason };
    case "put":
      return encoded(outcome, sizePutResponse, encodePutResponse);
    case "deleteRange":
      return encoded(outcome, sizeDeleteRangeResponse, encodeDeleteRangeResponse);
    case "txn":
      return encoded(outcome, sizeTxnResponse, encodeTxnResponse);
    case "leaseGrant": {
      const { revision, id, ttl } = outcome;
      return { revision, fields: messageBytes(lease.leaseGrant.response, { id, ttl }), refusal: undefined };
    }
    case "leaseRevoke":
      return { revision: outcome.revision, fields: emptyBytes, refusal: undefined };
    default:
      return responseNotKept;
  }
}

function encoded<Result extends { readonly revision: number }>(
  result: Result,
  size: (header: HeaderParts, result: Result) => number,
  encode: (header: HeaderParts, result: Result, target: Uint8Array, offset: number) => number,
): WriteResult {
  const { revision } = result;
  const sizeBytes = size(revisionOnly, result);
  const headerBytes = sizeHeaderResponse(revisionOnly, revision);
  if (sizeBytes === headerBytes) return { revision, fields: emptyBytes, refusal: undefined };
  if (sizeBytes > responseBytesMax) return responseNotKept;
  const response = new Uint8Array(sizeBytes);
  encode(revisionOnly, result, response, 0);
  return { revision, fields: response.slice(headerBytes), refusal: undefined };
}
