/**
 * `/livez` and `/readyz` on the plain metrics ports while a process waits to found or join a cluster, so that its
 * supervisor does not restart it for that.
 */

import { GrpcServer } from "@etcd-ts/grpc";
import type { Logger } from "../env.js";

import { guarding } from "../http/guarded-exchange.js";
import { plainError, respondToGet } from "../http/response.js";
import type { MemberPorts } from "../platform/network/ports.js";

const connectionsMax = 1024;

/** The ports stay bound, and the member's own server takes them over. */
export class WaitingProbes {
  readonly #ports: MemberPorts;
  readonly #logger: Logger;
  #server: GrpcServer | undefined;
  #closed: Promise<void> | undefined;

  constructor(ports: MemberPorts, logger: Logger) {
    this.#ports = ports;
    this.#logger = logger;
  }

  /** Does nothing after the first call. */
  serve(): void {
    if (this.#server !== undefined) return;
    const handler = respondToGet(({ path }) =>
      path === "/livez" ? plainError(200, "ok") : plainError(503, "waiting to found or join a cluster"),
    );
    const server = new GrpcServer({ services: new Map(), http: guarding(handler, this.#logger), connectionsMax });
    this.#server = server;
    for (const { port, isSecure } of this.#ports.metrics) if (!isSecure) port.serve((socket) => server.accept(socket));
  }

  /** Closes the connections made so far. */
  close(): Promise<void> {
    this.#closed ??= this.#server?.close(0) ?? Promise.resolve();
    return this.#closed;
  }
}
