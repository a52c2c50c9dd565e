/** Hands HTTP requests on to a member, as a browser's page could not: it may speak to its own origin only. */

import type { IncomingMessage } from "node:http";
import type { HttpHeaders } from "@etcd-ts/grpc";
import type { MemberExchange, MemberHandler } from "@etcd-ts/server/internal";
import { findLeader } from "./leader.js";
import type { MemberRequest } from "./member-request.js";

export interface ForwardOptions {
  /** At least one. */
  readonly endpoints: readonly URL[];
  readonly send: MemberRequest;
  /** Told of each endpoint that could not be asked. */
  readonly onFailure: (endpoint: URL, error: Error) => void;
}

/** What the page sends and has to be told; the rest is between it and this program. */
const requestHeaders = ["accept", "authorization", "content-type"] as const;

const lookEveryMs = 5000;

/**
 * All requests go to the same member until one cannot be asked; from then on to the next. The request that found out is
 * answered as unavailable: a part of it may have been done. If the leader is among the endpoints it is the one: it alone
 * knows how far behind the others are, and can hand over its lead.
 */
export function forwarding({ endpoints, send, onFailure }: ForwardOptions): MemberHandler {
  let current = 0;
  let lookedAt = Number.NEGATIVE_INFINITY;
  const turnToLeader = async (): Promise<void> => {
    if (endpoints.length === 1 || performance.now() - lookedAt < lookEveryMs) return;
    lookedAt = performance.now();
    current = (await findLeader({ endpoints, send })) ?? current;
  };
  return (exchange) => {
    void turnToLeader();
    const endpoint = endpoints[current % endpoints.length] as URL;
    const chosen = current;
    const headers: Record<string, string> = {};
    for (const name of requestHeaders) {
      const value = exchange.headers[name];
      if (value !== undefined) headers[name] = value;
    }
    const options = { method: exchange.method, headers };
    const request = send(new URL(exchange.target, endpoint), options, (response) => passBack(response, exchange));
    request.on("error", (error) => {
      if (exchange.ended) return;
      if (current === chosen) current++;
      onFailure(endpoint, error);
      exchange.respond(503, { "content-type": "application/json" }, unavailable);
    });
    exchange.onCancel(() => request.destroy());
    request.on("drain", () => exchange.resumeReceiving());
    exchange.receive({
      // The bytes are lent for this call only.
      onData: (bytes) => {
        if (!request.write(Uint8Array.from(bytes))) exchange.pauseReceiving();
      },
      onEnd: () => request.end(),
    });
  };
}

const unavailable = JSON.stringify({ code: 14, message: "no member answers at this endpoint" });

function passBack(response: IncomingMessage, exchange: MemberExchange): void {
  const type = response.headers["content-type"];
  const headers: HttpHeaders = { "cache-control": "no-store", "x-content-type-options": "nosniff" };
  exchange.open(response.statusCode ?? 502, type === undefined ? headers : { ...headers, "content-type": type });
  exchange.onDrain(() => response.resume());
  response.on("data", (bytes: Uint8Array) => {
    if (!exchange.send(bytes)) response.pause();
  });
  response.on("end", () => exchange.end());
  response.on("error", () => exchange.abort());
}
