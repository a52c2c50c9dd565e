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

/** The ports stay bound, and the member's own server takes them over. Returns what closes the connections made so far. */
export function serveWaitingProbes({ metrics }: MemberPorts, logger: Logger): () => Promise<void> {
  const handler = respondToGet(({ path }) =>
    path === "/livez" ? plainError(200, "ok") : plainError(503, "waiting to found or join a cluster"),
  );
  const server = new GrpcServer({ services: new Map(), http: guarding(handler, logger), connectionsMax });
  for (const { port, isSecure } of metrics) if (!isSecure) port.serve((socket) => server.accept(socket));
  let closed: Promise<void> | undefined;
  return () => {
    closed ??= server.close(0);
    return closed;
  };
}
