/**
 * The access rules for HTTP: host names of plain HTTP, pages that browsers show, and the old name of the gateway.
 *  A browser lets any page send requests to this machine. Those of foreign pages are refused unless `--cors` allows
 *  them; etcd allows all. Requests that name no page come from other programs, or from pages of our own. Source: etcd
 *  server/embed/serve.go accessController; fetch.spec.whatwg.org; w3.org/TR/fetch-metadata.
 */

import type { HttpExchange, HttpHeaders } from "@etcd-ts/grpc";
import type { LogFields, Logger } from "../env.js";
import type { HttpLogins } from "../tls/http-logins.js";
import type { MemberHandler } from "./guarded-exchange.js";
import { type HostRule, hostName } from "./hosts.js";
import { plainError, respondWith } from "./response.js";

export interface AccessOptions {
  /** Origins whose pages may call besides our own; holding `*` = all. */
  readonly cors: readonly string[];
  readonly hosts: HostRule;
}

/** Where refusals are logged, and how the program's operator can allow a host name or the origin of a page. */
export interface AccessLog {
  readonly logger?: Pick<Logger, "log">;
  readonly advice?: { readonly host: string; readonly origin: string };
}

const memberAdvice = {
  host: "to allow it, list it in --host-whitelist, together with every other name and address that clients use",
  origin:
    "to allow it, list the origin in --cors; for the console behind a proxy, let the proxy pass the Host header on",
};
const proxyHeaders = ["forwarded", "x-forwarded-for", "via", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];
/** Marks a request whose certificate may be a proxy's. A client that sends it only gives up its own user. */
export const noLoginHeader = "x-etcd-ts-no-certificate-login";
/** No host name is longer. */
const loggedLengthMax = 300;

/** Wraps the handlers of a client listener. */
export function withAccess(
  handler: MemberHandler,
  { cors, hosts }: AccessOptions,
  { logger, advice = memberAdvice }: AccessLog = {},
): MemberHandler {
  // A browser or a proxy often hides the response that explains a refusal.
  const log = ({ peer, headers }: Pick<HttpExchange, "headers" | "peer">, text: string, fields: LogFields): void => {
    const [host, origin] = [headers["host"], headers["origin"]].map((value) => value?.slice(0, loggedLengthMax));
    logger?.log("warn", text, { host: host && hostName(host), origin, "remote-addr": peer.address, ...fields });
  };
  const allowsAll = cors.includes("*");
  // A browser leaves the default port out of an origin, and writes its host in lower case.
  const webUrls = cors.filter((text) => /^https?:/.test(text) && URL.canParse(text));
  const origins = new Set([...cors, ...webUrls.map((text) => new URL(text).origin)]);
  return (exchange) => {
    // `OPTIONS *` only checks that the server is there.
    if (exchange.method === "OPTIONS" && exchange.target === "*") return exchange.respond(200, {}, "");
    const { host = "", origin = "" } = exchange.headers;
    if (!exchange.peer.tls && !hosts(exchange)) {
      log(exchange, "rejecting HTTP request to prevent DNS rebinding attacks", { advice: advice.host });
      return misdirected(hostName(host))(exchange);
    }
    exchange.target = exchange.target.replace(/^\/v3beta\//, "/v3/");
    const allowedOrigin = allowsAll ? "*" : origins.has(origin) ? origin : undefined;
    if (allowedOrigin !== undefined) exchange.commonHeaders = corsHeaders(allowedOrigin, exchange.headers);
    else if (isFromForeignPage(exchange)) {
      log(exchange, "rejecting HTTP request from a page of another origin", { advice: advice.origin });
      return foreignPageRefused(exchange);
    }
    if (exchange.method === "OPTIONS") return exchange.respond(200, {}, "");
    handler(exchange);
  };
}

/** Marks the requests whose certificate was not issued to sign in over HTTP, for `isRelayedRequest`. */
export function withCertificateLogins(handler: MemberHandler, logins: Pick<HttpLogins, "signsIn">): MemberHandler {
  return (exchange) => {
    if (exchange.peer.commonName !== undefined && !logins.signsIn(exchange.peer)) {
      exchange.headers = { ...exchange.headers, [noLoginHeader]: "true" };
    }
    handler(exchange);
  };
}

const foreignPageRefused = respondWith(() =>
  plainError(
    403,
    `This request comes from a page of another origin, which may not call this member.

To allow it, start the member with --cors and the origin of the page, e.g. --cors=http://localhost:3000, or with --cors='*' for all.`,
  ),
);

/**
 * Whether a browser sends the request for a page that is not from here. Browsers say so by `Origin` wherever a response
 * could be read or the request could change something, and by `Sec-Fetch-Site` also for images, scripts and frames.
 * What remains is a user who follows a link to us.
 */
function isFromForeignPage({ method, headers }: Pick<HttpExchange, "method" | "headers">): boolean {
  const { host = "", origin, "sec-fetch-site": site = "none", "sec-fetch-dest": destination } = headers;
  if (origin !== undefined) return !isOriginOf(origin, host);
  if (site === "none" || site === "same-origin") return false;
  return method !== "GET" || destination !== "document";
}

/**
 * Whether the holder of the connection's certificate may send the request for somebody else, so that the certificate must name no
 * user: a proxy for its clients, or a browser for a foreign page, even one that `--cors` allows.
 */
export function isRelayedRequest(request: Pick<HttpExchange, "method" | "headers">): boolean {
  const { headers } = request;
  if (noLoginHeader in headers || proxyHeaders.some((name) => headers[name] !== undefined)) return true;
  // A connection with a certificate has TLS, and so has a page of our own that uses it.
  return isFromForeignPage(request) || /^http:/i.test(headers["origin"] ?? "");
}

/** The scheme is not compared: a proxy may have taken TLS off. `null`, the origin of files and sandboxes, is no one's. */
function isOriginOf(origin: string, host: string): boolean {
  const [, scheme = "", authority] = /^(https?):\/\/([^/]+)$/i.exec(origin) ?? [];
  const defaultPort = scheme.toLowerCase() === "https" ? /:443$/ : /:80$/;
  const plain = (text: string) => text.toLowerCase().replace(defaultPort, "");
  return authority !== undefined && plain(authority) === plain(host);
}

function misdirected(host: string): MemberHandler {
  return respondWith(() =>
    plainError(
      421,
      `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`,
    ),
  );
}

/** They are etcd's, unless a page asks whether it may send an idempotency key. */
function corsHeaders(origin: string, request: HttpHeaders): HttpHeaders {
  const key = /idempotency-key/i.test(request["access-control-request-headers"] ?? "") ? ", idempotency-key" : "";
  return {
    "access-control-allow-headers": `accept, content-type, authorization${key}`,
    "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
    "access-control-allow-origin": origin,
  };
}
