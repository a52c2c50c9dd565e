/** Whole responses to HTTP requests, as values, and how they are sent. */

import type { HttpHeaders } from "@etcd-ts/grpc";
import type { MemberHandler } from "./guarded-exchange.js";
import { pathOf, queryOf } from "./target.js";

/** What a handler of whole responses may know of a request. */
export interface HttpRequest {
  readonly method: string;
  /** The path as it was sent, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: HttpHeaders;
}

export interface HttpResponse {
  readonly status: number;
  /** The header names are in lower case. */
  readonly headers: HttpHeaders;
  readonly body: Uint8Array | string;
}

/** A handler that sends what `handle` returns. */
export function respondWith(handle: (request: HttpRequest) => HttpResponse | Promise<HttpResponse>): MemberHandler {
  return (exchange) => {
    const respond = ({ status, headers, body }: HttpResponse) => exchange.respond(status, headers, body);
    const { method, headers } = exchange;
    const request = { method, headers, path: pathOf(exchange), query: queryOf(exchange) };
    Promise.resolve(request)
      .then(handle)
      .then(respond)
      .catch((error: unknown) => exchange.fail(error));
  };
}

/** The same for GET; other methods, HEAD among them, get status 405. */
export function respondToGet(handle: (request: HttpRequest) => HttpResponse | Promise<HttpResponse>): MemberHandler {
  return respondWith((request) => {
    if (request.method !== "GET") return plainError(405, "Method Not Allowed", { allow: "GET" });
    return handle(request);
  });
}

/** Responds like Go's http.Error, with a line of plain text that browsers must not take for anything else. */
export function plainError(status: number, text: string, headers: HttpHeaders = {}): HttpResponse {
  return {
    status,
    headers: { ...headers, "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" },
    body: `${text}\n`,
  };
}
