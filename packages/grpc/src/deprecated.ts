/** Names that earlier releases exported. */

import { TlsAcceptor, type TlsAcceptorOptions } from "./sockets/tls-acceptor.js";

/** @deprecated Use `TlsAcceptor`. */
export const TlsDoor: typeof TlsAcceptor = TlsAcceptor;
/** @deprecated Use `TlsAcceptor`. */
export type TlsDoor = TlsAcceptor;
/** @deprecated Use `TlsAcceptorOptions`. */
export type TlsDoorOptions = TlsAcceptorOptions;

/**
 * Returns how many bytes were written past the socket's stream, which is always 0: the rest is for `socket.write`.
 *
 * @deprecated Use `socket.write`.
 */
export function writeDirectly(_socket: unknown, _bytes: Uint8Array, _length: number): number {
  return 0;
}
