import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { PeerInfo } from "../call.js";
import { canonicalAddress, joinHostPort } from "./ip-address.js";

/** Who is at the other end of a socket. */
export function peerOf(socket: Socket): PeerInfo {
  const { remoteAddress, remotePort } = socket;
  // A client of a unix socket has no name; Go calls it so.
  const host = canonicalAddress(remoteAddress ?? "@");
  const address = remotePort === undefined ? host : joinHostPort(host, remotePort);
  if (!isOverTls(socket)) return { address, tls: false, commonName: undefined };
  const certificate = socket.authorized ? socket.getPeerCertificate() : undefined;
  const commonName = certificate?.subject?.CN;
  // The last of several names counts, as in Go.
  return { address, tls: true, commonName: Array.isArray(commonName) ? commonName.at(-1) : commonName };
}

/** Not by its class, for which a server without TLS would have to load that. */
function isOverTls(socket: Socket): socket is TLSSocket {
  return "encrypted" in socket;
}
