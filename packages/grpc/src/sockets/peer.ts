import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { PeerInfo } from "../call.js";
import { canonicalAddress, joinHostPort } from "./ip-address.js";
import { commonNameIn, commonNameOf } from "./x509/names.js";
import { knownLeaf } from "./x509/trust.js";

/** Describes the remote end of a socket. */
export function peerOf(socket: Socket): PeerInfo {
  const { remoteAddress, remotePort } = socket;
  // A client of a unix socket has no address, and Go names it "@".
  const host = canonicalAddress(remoteAddress ?? "@");
  const address = remotePort === undefined ? host : joinHostPort(host, remotePort);
  if (!isOverTls(socket)) return { address, tls: false, commonName: undefined };
  return { address, tls: true, commonName: socket.authorized ? presentedName(socket) : undefined };
}

function presentedName(socket: TLSSocket): string | undefined {
  const leaf = knownLeaf(socket);
  return leaf === undefined ? commonNameIn(socket.getPeerCertificate()) : commonNameOf(leaf);
}

/** Avoids `instanceof`, for which a server without TLS would have to load `node:tls`. */
function isOverTls(socket: Socket): socket is TLSSocket {
  return "encrypted" in socket;
}
