/** Decoding and checking a transaction in slices. A request of a megabyte may hold a hundred thousand operations. */

import { kv, messageBytes, type Reason, wasCanonical } from "@etcd-ts/api";
import { type Compare, decodeTxnRequest, type RequestOp, type TxnRequest } from "@etcd-ts/api/etcdserverpb";
import { Budget, type Task } from "../budget.js";
import { SlicedRead } from "../mvcc/sliced-read.js";
import { checkTxnTask } from "./check-request.js";

/** A transaction up to this size is decoded and checked at once. */
export const smallTxnBytesMax = 8192;

/** The tags of TxnRequest's branches, and of RequestOp.request_txn. */
const tags = { success: 0x12, failure: 0x1a, requestPut: 0x12, requestDeleteRange: 0x1a, requestTxn: 0x22 } as const;
/** Deeper transactions are left to the generated decoder, which limits the depth. */
const depthMax = 128;

/** The budget of `decodeTxnStart`. At the default `--max-txn-ops` it decodes all of a transaction that has no nested ones. */
const startUnits = 1024;

type Mutable = { readonly compare: Compare[]; readonly success: RequestOp[]; readonly failure: RequestOp[] };

/** `bytes` are the request as it may be proposed. */
export type CheckedTxn<Verdict = undefined> =
  | {
      readonly request: TxnRequest;
      readonly bytes: Uint8Array;
      readonly refusal: Reason | undefined;
      readonly verdict?: Verdict | undefined;
    }
  | { readonly error: unknown };

/**
 * Like `decodeForLog` and `checkTxn`, in slices. The bytes must not change afterwards. `inspect` is any further pass
 * over all operations, and returns the verdict. It may be abandoned and restarted.
 */
export function startTxnCheck<Verdict = undefined>(
  bytes: Uint8Array,
  opsMax: number,
  inspect?: (request: TxnRequest, budget: Budget) => Task<Verdict>,
): SlicedRead<CheckedTxn<Verdict>> {
  function* makeTask(budget: Budget): Task<CheckedTxn<Verdict>> {
    try {
      const notes = { isCanonical: true };
      const request = yield* decodeTxnTask(bytes, budget, notes);
      const refusal = yield* checkTxnTask(request, opsMax, budget);
      const verdict = inspect && (yield* inspect(request, budget));
      return { request, refusal, verdict, bytes: notes.isCanonical ? bytes : messageBytes(kv.txn.request, request) };
    } catch (error) {
      return { error };
    }
  }
  return new SlicedRead(() => ({ makeTask, isStale: () => false, release: () => {} }));
}

/** As much of a transaction as one slice decodes, which is enough to describe it. Throws DecodeError. */
export function decodeTxnStart(bytes: Uint8Array): { readonly request: TxnRequest; readonly isWhole: boolean } {
  const request = { compare: [], success: [], failure: [] };
  const step = decodeInto(request, bytes, new Budget(startUnits), { isCanonical: true }, 0).next();
  return { request, isWhole: step.done === true };
}

/** Whether one of the first operations is a put or a delete. `bytes` may be cut short. Nested transactions are not opened. */
export function beginsWithWrite(bytes: Uint8Array): boolean {
  for (let at = 0, fields = 0; fields < startUnits; fields++) {
    const field = fieldAt(bytes, at, Number.POSITIVE_INFINITY);
    if (field === undefined) return false;
    const isOp = (bytes[at] === tags.success || bytes[at] === tags.failure) && field.end > field.start;
    if (isOp && (bytes[field.start] === tags.requestPut || bytes[field.start] === tags.requestDeleteRange)) return true;
    at = field.end;
  }
  return false;
}

/**
 * As `decodeTxnRequest`. All fields of the message are repeated, so any run of them is a message too, which the generated
 * decoder reads. Only large nested transactions are opened here.
 */
export function* decodeTxnTask(
  bytes: Uint8Array,
  budget: Budget,
  notes: { isCanonical: boolean } = { isCanonical: true },
): Task<TxnRequest> {
  const txn = { compare: [], success: [], failure: [] };
  yield* decodeInto(txn, bytes, budget, notes, 0);
  return txn;
}

function* decodeInto(
  txn: Mutable,
  bytes: Uint8Array,
  budget: Budget,
  notes: { isCanonical: boolean },
  depth: number,
): Task<void> {
  for (let at = 0; at < bytes.length;) {
    if (budget.spent) yield;
    const tag = bytes[at];
    const field = fieldAt(bytes, at);
    const isOp = tag === tags.success || tag === tags.failure;
    const isLarge = field !== undefined && field.end - field.start > smallTxnBytesMax;
    const inner = isOp && isLarge && bytes[field.start] === tags.requestTxn ? fieldAt(bytes, field.start) : undefined;
    if (inner !== undefined && inner.end === field?.end && depth < depthMax) {
      const value = { compare: [], success: [], failure: [] };
      (tag === tags.success ? txn.success : txn.failure).push({ request: { kind: "requestTxn", value } });
      yield* decodeInto(value, bytes.subarray(inner.start, inner.end), budget, notes, depth + 1);
      at = inner.end;
      continue;
    }
    const end = endOfRun(bytes, at);
    const run = decodeTxnRequest(bytes, at, end);
    notes.isCanonical &&= wasCanonical();
    for (const compare of run.compare) txn.compare.push(compare);
    for (const op of run.success) txn.success.push(op);
    for (const op of run.failure) txn.failure.push(op);
    // Values are not copied, so only the number of operations counts. That of nested ones is estimated.
    const ops = [...run.success, ...run.failure];
    const isNested = ops.some(({ request }) => request?.kind === "requestTxn");
    budget.left -= isNested ? (end - at) / 16 : 1 + run.compare.length + ops.length;
    at = end;
  }
}

/**
 * The end of a run of fields: at least one, and more while they fit into `smallTxnBytesMax`. If the first field is not
 * in the usual encoding, the run is the rest of the message.
 */
function endOfRun(bytes: Uint8Array, start: number): number {
  let end = fieldAt(bytes, start)?.end ?? bytes.length;
  for (let next = fieldAt(bytes, end); next !== undefined && next.end - start <= smallTxnBytesMax;) {
    end = next.end;
    next = fieldAt(bytes, end);
  }
  return end;
}

/** The content of a length-delimited field with a tag of one byte, as an encoder writes it; undefined for anything else. */
function fieldAt(
  bytes: Uint8Array,
  at: number,
  endMax: number = bytes.length,
): { readonly start: number; readonly end: number } | undefined {
  if (((bytes[at] ?? 0) & 0x87) !== 2) return undefined;
  let length = 0;
  for (let i = 0; i < 4; i++) {
    const byte = bytes[at + 1 + i];
    if (byte === undefined || (byte === 0 && i > 0)) return undefined;
    length |= (byte & 0x7f) << (7 * i);
    const start = at + 2 + i;
    if (byte < 0x80) return start + length <= endMax ? { start, end: start + length } : undefined;
  }
  return undefined;
}
