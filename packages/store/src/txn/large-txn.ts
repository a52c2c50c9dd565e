/** Decoding and checking a transaction in slices. A request of a megabyte may hold a hundred thousand operations. */

import { kv, messageBytes, type Reason, wasCanonical } from "@etcd-ts/api";
import { type Compare, decodeTxnRequest, type RequestOp, type TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Budget, Task } from "../budget.js";
import { SlicedRead } from "../mvcc/sliced-read.js";
import { checkTxnTask } from "./check-request.js";

/** A transaction up to this size is decoded and checked at once. */
export const smallTxnBytesMax = 8192;

/** The tags of TxnRequest's branches, and of RequestOp.request_txn. */
const tags = { success: 0x12, failure: 0x1a, requestTxn: 0x22 } as const;
/** Deeper transactions are left to the generated decoder, which limits the depth. */
const depthMax = 128;

/** `bytes` are the request as it may be proposed. */
export type CheckedTxn =
  | { readonly request: TxnRequest; readonly bytes: Uint8Array; readonly refusal: Reason | undefined }
  | { readonly error: unknown };

/** As `decodeForLog` and `checkTxn`. The bytes must not change afterwards. */
export function startTxnCheck(bytes: Uint8Array, opsMax: number): SlicedRead<CheckedTxn> {
  function* makeTask(budget: Budget): Task<CheckedTxn> {
    try {
      const notes = { isCanonical: true };
      const request = yield* decodeTxnTask(bytes, budget, notes);
      const refusal = yield* checkTxnTask(request, opsMax, budget);
      return { request, refusal, bytes: notes.isCanonical ? bytes : messageBytes(kv.txn.request, request) };
    } catch (error) {
      return { error };
    }
  }
  return new SlicedRead(() => ({ makeTask, isStale: () => false, release: () => {} }));
}

/**
 * As `decodeTxnRequest`. All fields of the message are repeated, so any run of them is a message too, which the generated
 * decoder reads. Only large nested transactions are opened here.
 */
export function* decodeTxnTask(
  bytes: Uint8Array,
  budget: Budget,
  notes: { isCanonical: boolean } = { isCanonical: true },
  depth = 0,
): Task<TxnRequest> {
  const txn = { compare: [] as Compare[], success: [] as RequestOp[], failure: [] as RequestOp[] };
  for (let at = 0; at < bytes.length; ) {
    if (budget.spent) yield;
    const tag = bytes[at];
    const field = fieldAt(bytes, at);
    const isOp = tag === tags.success || tag === tags.failure;
    const isLarge = field !== undefined && field.end - field.start > smallTxnBytesMax;
    const inner = isOp && isLarge && bytes[field.start] === tags.requestTxn ? fieldAt(bytes, field.start) : undefined;
    if (inner !== undefined && inner.end === field?.end && depth < depthMax) {
      const value = yield* decodeTxnTask(bytes.subarray(inner.start, inner.end), budget, notes, depth + 1);
      (tag === tags.success ? txn.success : txn.failure).push({ request: { kind: "requestTxn", value } });
      at = inner.end;
      continue;
    }
    const end = endOfRun(bytes, at);
    const run = decodeTxnRequest(bytes, at, end);
    notes.isCanonical &&= wasCanonical();
    for (const compare of run.compare) txn.compare.push(compare);
    for (const op of run.success) txn.success.push(op);
    for (const op of run.failure) txn.failure.push(op);
    // A run that is larger than that is one large value, which is not copied.
    budget.left -= end - at > smallTxnBytesMax ? 1 : (end - at) / 16;
    at = end;
  }
  return txn;
}

/** One field or more, of `smallTxnBytesMax` at most unless it is one. All the rest, if the first is unusual. */
function endOfRun(bytes: Uint8Array, start: number): number {
  let end = fieldAt(bytes, start)?.end ?? bytes.length;
  for (let next = fieldAt(bytes, end); next !== undefined && next.end - start <= smallTxnBytesMax; ) {
    end = next.end;
    next = fieldAt(bytes, end);
  }
  return end;
}

/** The content of a length-delimited field with a tag of one byte, as an encoder writes it; undefined for anything else. */
function fieldAt(bytes: Uint8Array, at: number): { readonly start: number; readonly end: number } | undefined {
  if (((bytes[at] ?? 0) & 0x87) !== 2) return undefined;
  let length = 0;
  for (let i = 0; i < 4; i++) {
    const byte = bytes[at + 1 + i];
    if (byte === undefined || (byte === 0 && i > 0)) return undefined;
    length |= (byte & 0x7f) << (7 * i);
    const start = at + 2 + i;
    if (byte < 0x80) return start + length <= bytes.length ? { start, end: start + length } : undefined;
  }
  return undefined;
}
