/**
 * `/livez` and `/readyz` on the plain metrics ports while a process waits to found or join a cluster, so that its
 * supervisor does not restart it for that. A founder that waits for its backup store responds on the client ports too, because
 * only an operator may be able to end that wait, and `etcdctl doctor` asks there.
 */

import { absenceHeader } from "@etcd-ts/api";
import { GrpcServer, type PortService } from "@etcd-ts/grpc";
import type { Logger } from "../env.js";

import { guarding } from "../http/guarded-exchange.js";
import { plainError, respondToGet } from "../http/response.js";
import type { ClientPort, MemberPorts } from "../platform/network/ports.js";

const connectionsMax = 1024;
const waiting = "waiting to found or join a cluster";

/** The ports stay bound, and the member's own server takes them over. */
export class WaitingProbes {
  readonly #ports: MemberPorts;
  readonly #logger: Logger;
  #server: GrpcServer | undefined;
  #description: string | undefined;
  #closed: Promise<void> | undefined;

  constructor(ports: MemberPorts, logger: Logger) {
    this.#ports = ports;
    this.#logger = logger;
  }

  /** Does nothing after the first call. */
  serve(): GrpcServer {
    if (this.#server !== undefined) return this.#server;
    const handler = respondToGet(({ path }) => {
      if (path === "/livez") return plainError(200, "ok");
      if (this.#description === undefined) return plainError(503, waiting);
      return plainError(503, this.#description, { [absenceHeader]: "backup-store" });
    });
    const http = guarding(handler, this.#logger);
    const server = new GrpcServer({ services: new Map(), http, refusal: () => waiting, connectionsMax });
    this.#server = server;
    for (const { port, isSecure } of this.#ports.metrics) if (!isSecure) port.serve((socket) => server.accept(socket));
    return server;
  }

  /** Says on all ports that the process waits for its backup store. */
  explain(description: string, serviceOf: (port: ClientPort) => PortService): void {
    const isFirst = this.#description === undefined;
    this.#description = description;
    if (!isFirst) return;
    const server = this.serve();
    for (const client of this.#ports.clients) {
      const accept = server.acceptorOf(serviceOf(client));
      client.port.serve((socket) => (this.#closed === undefined ? accept(socket) : socket.destroy()));
    }
  }

  /** Closes the connections made so far. */
  close(): Promise<void> {
    this.#closed ??= this.#server?.close(0) ?? Promise.resolve();
    return this.#closed;
  }
}
