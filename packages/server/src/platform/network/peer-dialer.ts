/** Opens a connection to a peer's URL, for a stream or for the pool. */

import type { OnReadOpts, Socket } from "node:net";
import { clearTimeout, type DialTls, dial, setImmediate, setTimeout, ZonedUrl } from "@etcd-ts/grpc";

/** The URL of a unix socket has no place for a path: it ends where what the peer protocol asks for begins. */
const socketUrl = /^(unixs?):(?:\/\/)?(.+)(\/(?:raft|members|version|leases|downgrade)(?:[/?].*)?)$/;

export interface Place {
  /** As HTTP has it. */
  readonly url: string;
  readonly isSecure: boolean;
  /** For a unix socket. */
  readonly socketPath?: string;
}

export function placeOf(url: string): Place {
  const [, scheme, socketPath, target] = socketUrl.exec(url) ?? [];
  if (socketPath === undefined) return { url, isSecure: url.startsWith("https:") };
  const isSecure = scheme === "unixs";
  return { url: `${isSecure ? "https" : "http"}://localhost${target}`, isSecure, socketPath };
}

export interface DialOptions {
  /** Gets each TLS socket before its handshake, at whose end it may still refuse the peer. */
  readonly dialled?: ((socket: Socket) => void) | undefined;
  /** It is called only for a secure place. */
  tls(): DialTls;
  /** Limits the time for TCP to connect, but not the TLS handshake. */
  readonly connectTimeoutMs?: number | undefined;
}

export interface Dialled {
  readonly socket: Socket;
  /** Settles when the handshake has ended. */
  readonly ready: Promise<void>;
}

export function dialPeer(
  { url, isSecure, socketPath }: Place,
  { tls, dialled, connectTimeoutMs }: DialOptions,
  { keepAliveMs, ...reading }: { readonly keepAliveMs: number; readonly onread?: OnReadOpts },
): Dialled {
  const { hostname, port } = new ZonedUrl(url);
  const address = { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) || (isSecure ? 443 : 80) };
  const where = socketPath === undefined ? address : { path: socketPath };
  const socket = dial({ ...where, ...reading }, isSecure ? tls() : undefined);
  if (isSecure) dialled?.(socket);
  if (connectTimeoutMs !== undefined) limitConnecting(socket, connectTimeoutMs);
  const ready = new Promise<void>((resolve, reject) => {
    socket.once(isSecure ? "secureConnect" : "connect", () => {
      // A socket that is destroyed here was refused for its certificate, and its error follows.
      if (socket.destroyed) return;
      socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
      resolve();
    });
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the connection was closed before its handshake ended")));
  });
  return { socket, ready };
}

export function limitConnecting(socket: Socket, timeoutMs: number): void {
  const check = (): void => {
    if (socket.connecting) socket.destroy(new Error(`no connection in ${timeoutMs} ms`));
  };
  // An event loop that was blocked first handles what has arrived meanwhile.
  const timer = setTimeout(() => setImmediate(check), timeoutMs);
  for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(timer));
}
