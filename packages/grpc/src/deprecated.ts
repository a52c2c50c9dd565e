/** Names that earlier releases exported. */

import { TlsAcceptor, type TlsAcceptorOptions } from "./sockets/tls-acceptor.js";

/** @deprecated Use `TlsAcceptor`. */
export const TlsDoor: typeof TlsAcceptor = TlsAcceptor;
/** @deprecated Use `TlsAcceptor`. */
export type TlsDoor = TlsAcceptor;
/** @deprecated Use `TlsAcceptorOptions`. */
export type TlsDoorOptions = TlsAcceptorOptions;
