/**
 * Many lease renewals in one request to the leader, and the leader's part in it. Only etcd-ts has these routes.
 *
 * The request has 8 bytes for each lease: its id. The response has 16 for each, in the same order: the id and the
 * result. Numbers are signed and big-endian.
 */

import type { Clock } from "../env.js";
import type { Leases, RenewOutcome } from "../member/leases.js";

/** The leader responds when it has confirmed that it leads. A renewal that would have to wait longer gets no result. */
export const batchPath = "/leases/batch";
/** For the renewals that got no result. The leader lets them wait, and responds when the first has ended. */
export const waitingBatchPath = "/leases/batch/waiting";

/** As many as one stream may have waiting. */
export const batchLeasesMax = 1024;
const idBytes = 8;
const resultBytes = 16;
/** Any other result is the lease's time to live. */
const notFound = -1n;
const noResult = -2n;

/** Undefined says nothing about the lease. */
export type BatchResult = RenewOutcome | undefined;

export function encodeBatch(ids: readonly bigint[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(ids.length * idBytes));
  for (const [index, id] of ids.entries()) view.setBigInt64(index * idBytes, id);
  return new Uint8Array(view.buffer);
}

/** Undefined for what is not a batch. */
export function decodeBatch(body: Uint8Array): bigint[] | undefined {
  if (body.length === 0 || body.length % idBytes !== 0) return undefined;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  return Array.from({ length: body.length / idBytes }, (_, index) => view.getBigInt64(index * idBytes));
}

/** Undefined for what is not the response to these ids. */
export function decodeResults(body: Uint8Array, ids: readonly bigint[]): BatchResult[] | undefined {
  if (body.length !== ids.length * resultBytes) return undefined;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  if (ids.some((id, index) => view.getBigInt64(index * resultBytes) !== id)) return undefined;
  return ids.map((_, index) => {
    const result = view.getBigInt64(index * resultBytes + idBytes);
    if (result === notFound) return { refusal: "leaseNotFound" };
    return result < 0n ? undefined : { ttl: Number(result) };
  });
}

/** Renews the leases on this member, and calls `respond` once with the body of the response. */
export function renewBatch(
  { clock, leases }: { readonly clock: Clock; readonly leases: Pick<Leases, "renewHere" | "renewWithoutWaiting"> },
  { ids, mayWait }: { readonly ids: readonly bigint[]; readonly mayWait: boolean },
  respond: (body: Uint8Array) => void,
): void {
  const view = new DataView(new ArrayBuffer(ids.length * resultBytes));
  let ended = 0;
  for (const [index, id] of ids.entries()) {
    view.setBigInt64(index * resultBytes, id);
    view.setBigInt64(index * resultBytes + idBytes, noResult);
  }
  // A copy, because renewals that end later still write their results.
  const send = (): void => respond(new Uint8Array(view.buffer.slice(0)));
  for (const [index, id] of ids.entries()) {
    const done = (result: BatchResult): void => {
      view.setBigInt64(index * resultBytes + idBytes, encodeResult(result));
      ended++;
      if (mayWait && ended === 1) clock.defer(send);
      if (!mayWait && ended === ids.length) send();
    };
    if (mayWait) leases.renewHere(id, done);
    else leases.renewWithoutWaiting(id, done);
  }
}

function encodeResult(result: BatchResult): bigint {
  if (result === undefined) return noResult;
  if ("ttl" in result) return BigInt(result.ttl);
  return result.refusal === "leaseNotFound" ? notFound : noResult;
}
