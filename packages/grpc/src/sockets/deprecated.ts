/** The implementation of `GrpcServer.attach`, which earlier releases offered. */

import type { Server, Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { TlsGuard } from "./tls-acceptor.js";

/** A program's own `net` or `tls` server, whose connections go to `accept`. */
export class AttachedServer {
  readonly #server: Server;
  #isClosed = false;

  constructor(server: Server, guard: TlsGuard | undefined, accept: (socket: Socket) => void) {
    this.#server = server;
    if (!("setSecureContext" in server)) {
      server.on("connection", accept);
      return;
    }
    server.on("secureConnection", async (socket: TLSSocket) => {
      socket.on("error", () => socket.destroy());
      const isAdmitted = guard === undefined || (await guard.admits(socket));
      if (isAdmitted && !this.#isClosed && !socket.destroyed) accept(socket);
      else socket.destroy();
    });
    server.on("tlsClientError", (error: Error, socket: TLSSocket) => {
      guard?.handshakeFailed(error, socket);
      socket.destroy();
    });
  }

  /** Resolves when all of its connections are closed. */
  close(): Promise<void> {
    this.#isClosed = true;
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }
}
