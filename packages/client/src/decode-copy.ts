/**
 * Messages are views of a connection's buffer, and decoded ones keep views of the bytes they are made from: so they are made from a
 * copy. Copies of small messages lie side by side in one buffer, as Node's small Buffers do, since memory of its own for each
 * costs more than all the rest of the decoding.
 */

import type { MessageCodec } from "@etcd-ts/api";

const sharedBytes = 8 * 1024;
/** A larger one would leave too much of the buffer before it empty. */
const smallBytesMax = sharedBytes / 8;

let shared = new Uint8Array(sharedBytes);
let usedBytes = 0;

/** `mayKeep` means that the bytes are not shared, and need not be copied. */
export function decodeCopy<M>(codec: Pick<MessageCodec<M, never>, "decode">, message: Uint8Array, mayKeep = false): M {
  if (mayKeep) return codec.decode(message);
  const size = message.length;
  if (size > smallBytesMax) return codec.decode(message.slice());
  if (usedBytes + size > sharedBytes) {
    shared = new Uint8Array(sharedBytes);
    usedBytes = 0;
  }
  const start = usedBytes;
  shared.set(message, start);
  usedBytes += size;
  return codec.decode(shared, start, usedBytes);
}
