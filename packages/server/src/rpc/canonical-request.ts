/** One encoding for all the ways in which a client may send a write, such as with its JSON fields in another order. */

import { type AnyMethod, isDecodeError, kv, messageBytes } from "@etcd-ts/api";
import { smallTxnBytesMax, startTxnCheck } from "@etcd-ts/store";
import type { Requests } from "../member/requests.js";
import type { Context } from "./context.js";

/** `canonical` is undefined for an invalid request, which its handler refuses. Both are valid only during the call. */
type Done = (request: Uint8Array, canonical: Uint8Array | undefined) => void;

/** Calls `done` at once, except for a large transaction. That is decoded in slices, and its call may end instead. */
export function canonicalize(
  { requests, maxTxnOps }: { readonly requests: Pick<Requests, "checkInSlices">; readonly maxTxnOps: number },
  context: Context,
  method: AnyMethod,
  request: Uint8Array,
  done: Done,
): void {
  if (method.path !== kv.txn.path || request.length <= smallTxnBytesMax)
    return done(request, encodedAgain(method, request));
  const owned = request.slice();
  requests.checkInSlices(context, startTxnCheck(owned, maxTxnOps), owned.length, (checked) => {
    const isValid = "request" in checked && checked.refusal === undefined;
    done(owned, isValid ? messageBytes(kv.txn.request, checked.request) : undefined);
  });
}

function encodedAgain({ request: codec }: AnyMethod, request: Uint8Array): Uint8Array | undefined {
  try {
    return messageBytes(codec, codec.decode(request));
  } catch (error) {
    if (isDecodeError(error)) return undefined;
    throw error;
  }
}
