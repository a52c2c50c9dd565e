/**
 * Responds with the result of a range, deletion or transaction. What is large in it is handed on in pieces, not copied.
 */

import type { BufferOwner, ServerCall } from "@etcd-ts/grpc";
import { type OpResult, Splices, sizeInPieces } from "@etcd-ts/store";

/** Writes the message, less what it leaves to `splices`. */
export type Encode = (target: Uint8Array, offset: number, splices?: Splices) => void;

/** The result is encoded before this returns. Its pieces go back to `pool` when they have been sent. */
export function respondResult(
  call: ServerCall,
  result: OpResult,
  sizeBytes: number,
  encode: Encode,
  pool: BufferOwner | undefined,
): void {
  const pieces = piecesOf(result, sizeBytes, encode);
  if (pieces === undefined) call.respond(sizeBytes, encode);
  else call.respondPieces(pieces, pool);
}

/** The same for one message of a stream. Returns what `ServerCall.send` does. */
export function sendResult(
  call: ServerCall,
  result: OpResult,
  sizeBytes: number,
  encode: Encode,
  pool: BufferOwner,
): boolean {
  const pieces = piecesOf(result, sizeBytes, encode);
  return pieces === undefined ? call.send(sizeBytes, encode) : call.sendPieces(pieces, pool);
}

/** Undefined if nothing in the result is large. */
function piecesOf(result: OpResult, sizeBytes: number, encode: Encode): Uint8Array[] | undefined {
  const inPieces = sizeInPieces(result);
  if (inPieces === 0) return undefined;
  const splices = new Splices();
  const rest = new Uint8Array(sizeBytes - inPieces);
  encode(rest, 0, splices);
  return splices.join(rest);
}
