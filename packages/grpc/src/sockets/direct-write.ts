/**
 * Writes past a socket's stream. For a few bytes that the system takes at once, the stream's bookkeeping (a request object,
 * a callback in the next tick) costs more than the write, above all before V8 has optimised it.
 */

import { writeSync } from "node:fs";
import type { Socket } from "node:net";

/** Node does not promise `_handle`: where it is missing, or has no descriptor as on Windows, the stream does all. */
interface SocketInside extends Socket {
  readonly encrypted?: boolean;
  readonly _handle?: { readonly fd?: number } | null;
}

/** Other runtimes have other things behind the same names. */
const isNode = process.versions["bun"] === undefined && process.versions["deno"] === undefined;

/**
 * Hands the system as much of `bytes[0, length)` as it takes without waiting, and returns how many bytes that were; the rest
 * is for `socket.write`. It is 0 over TLS, behind bytes that wait in the stream, and after any error, which the stream then
 * meets and reports itself. `socket.bytesWritten` and the socket's timeout know nothing of these bytes.
 */
export function writeDirectly(socket: Socket, bytes: Uint8Array, length: number): number {
  const { encrypted, connecting, writableLength, _handle: handle }: SocketInside = socket;
  if (!isNode || encrypted === true || connecting || writableLength > 0 || !socket.writable) return 0;
  // Asked each time: the number of a closed socket is soon that of another file.
  const fd = handle?.fd ?? -1;
  if (fd < 0) return 0;
  try {
    return writeSync(fd, bytes, 0, length);
  } catch {
    return 0;
  }
}
