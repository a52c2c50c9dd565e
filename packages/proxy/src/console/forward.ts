/** Forwards the page's requests to a member, because a page may call only its own origin. */

import type { ClientRequest, IncomingMessage } from "node:http";
import type { HttpHeaders } from "@etcd-ts/grpc";
import { wasChainRefusedByAlert, ZonedUrl } from "@etcd-ts/grpc";
import type { MemberExchange, MemberHandler } from "@etcd-ts/server/internal";
import type { MemberRequest } from "./member-request.js";
import type { ClusterMonitor } from "./monitor.js";

export interface ForwardOptions {
  readonly monitor: Pick<ClusterMonitor, "endpoint" | "failed" | "onSwitch">;
  readonly send: MemberRequest;
  /** Called for each request that got no response. */
  readonly onFailure: (endpoint: URL, error: Error) => void;
}

/** Other headers, such as cookies, are not forwarded. */
const requestHeaders = [
  "accept",
  "authorization",
  "content-type",
  "grpc-metadata-hasleader",
  "idempotency-key",
] as const;

/** The page has shorter limits, and the longest of them is for defragmentation. This one is for other callers. */
const idleMsMax = 35 * 60_000;
/** More than a default member accepts as JSON. */
const keptBytesMax = 4 << 20;

/** A request that fails is never repeated at another member, because it may have been applied. */
export function forwarding({ monitor, send, onFailure }: ForwardOptions): MemberHandler {
  return (exchange) => {
    const { endpoint } = monitor;
    const headers: Record<string, string> = {};
    for (const name of requestHeaders) {
      const value = exchange.headers[name];
      if (value !== undefined) headers[name] = value;
    }
    const url = new ZonedUrl(exchange.target, endpoint);
    let hasResponse = false;
    let hasEnded = false;
    /** The body so far, while the request may still have to be sent with the other certificate chain. */
    let kept: Uint8Array[] | undefined = [];
    let keptBytes = 0;
    const open = (): ClientRequest => {
      const opened = send(url, { method: exchange.method, headers }, (response) => {
        hasResponse = true;
        kept = undefined;
        passBack(response, exchange);
      });
      opened.on("error", (error) => {
        if (exchange.ended || opened !== request) return;
        if (kept !== undefined && wasChainRefusedByAlert(opened.socket, error)) return repeat(kept);
        monitor.failed(endpoint);
        onFailure(endpoint, error);
        if (hasResponse) exchange.abort();
        else exchange.respond(503, { "content-type": "application/json" }, unavailable);
      });
      opened.setTimeout(idleMsMax, () => opened.destroy(new Error("the member has stopped responding")));
      // A watch on a frozen or isolated member would stay silent. Once it is ended, the page resumes it at the new endpoint.
      if (exchange.target === "/v3/watch") {
        const stopListening = monitor.onSwitch(() => {
          exchange.abort();
          opened.destroy();
        });
        opened.on("close", stopListening);
      }
      return opened.on("drain", () => exchange.resumeReceiving());
    };
    const repeat = (body: readonly Uint8Array[]): void => {
      kept = undefined;
      request = open();
      for (const piece of body) request.write(piece);
      if (hasEnded) request.end();
      else exchange.resumeReceiving();
    };
    let request = open();
    exchange.onCancel(() => request.destroy());
    exchange.receive({
      onData: (bytes) => {
        // The bytes are lent for this call only.
        const piece = Uint8Array.from(bytes);
        keptBytes += piece.length;
        if (keptBytes > keptBytesMax) kept = undefined;
        kept?.push(piece);
        if (!request.write(piece)) exchange.pauseReceiving();
      },
      onEnd: () => {
        hasEnded = true;
        request.end();
      },
    });
  };
}

const unavailable = JSON.stringify({ code: 14, message: "the member did not respond" });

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
