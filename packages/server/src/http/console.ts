/**
 * Serves the console, the page of `packages/console`. The page is made of a few files that the build puts beside the
 * member; it calls the gateway like any other client, so nothing here needs a sign-in. Beside the files are
 * `last-hour.json`, `cluster.json` and `revision-times.json`, which hold what everybody can collect from `/metrics` and
 * `/debug/vars`, and `access.json`, which holds the result of `auth/status` and the name in the caller's own certificate.
 *  Whatever a value holds, the page cannot run it: scripts come from these files only, and text never becomes HTML.
 *  Source: w3.org/TR/CSP3, w3.org/TR/trusted-types.
 */

import type { HttpHeaders } from "@etcd-ts/grpc";
import { isRelayedRequest } from "./access.js";
import { preferredCoding } from "./compression.js";
import type { MemberExchange, MemberHandler } from "./guarded-exchange.js";
import { plainError, respondWith } from "./response.js";
import { pathOf, queryOf } from "./target.js";

/** A file as the build left it. */
export interface ConsoleFile {
  readonly plain: Uint8Array;
  readonly br: Uint8Array;
  readonly gzip: Uint8Array;
  /** Differs whenever the content does. */
  readonly tag: string;
}

/** Resolves with undefined if the file is missing, as in a repository that was compiled but not bundled. */
export type ReadConsoleFile = (name: string) => Promise<ConsoleFile | undefined>;

/** All that there is, so that no request can name another file. */
const contentTypes: ReadonlyMap<string, string> = new Map([
  ["index.html", "text/html; charset=utf-8"],
  ["console.js", "text/javascript; charset=utf-8"],
  ["code-editor.js", "text/javascript; charset=utf-8"],
  ["kubernetes.js", "text/javascript; charset=utf-8"],
  ["readers.js", "text/javascript; charset=utf-8"],
  ["yaml.js", "text/javascript; charset=utf-8"],
  ["console.css", "text/css; charset=utf-8"],
  ["icon.svg", "image/svg+xml"],
  ["text.woff2", "font/woff2"],
  ["mono.woff2", "font/woff2"],
]);

const guards: HttpHeaders = {
  "content-security-policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "font-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; "),
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

const figuresHeaders: HttpHeaders = { ...guards, "cache-control": "no-store", "content-type": "application/json" };

const notFound = respondWith(() => plainError(404, "404 page not found"));
const notBuilt = respondWith(() => plainError(503, "the console was not built; run `npm run build`"));
const badRevisions = respondWith(() => plainError(400, "revisions must be 1 to 100 numbers, separated by commas"));
const methodNotAllowed = respondWith(() => plainError(405, "Method Not Allowed", { allow: "GET, HEAD" }));

export interface ConsoleParts {
  /** Each file is read when it is first asked for, and kept. */
  readonly read: ReadConsoleFile;
  /** Serves `last-hour.json`. */
  readonly lastHour: MemberHandler;
  /** Serves `cluster.json`. */
  readonly cluster: MemberHandler;
  /** Serves `revision-times.json`. */
  readonly revisionTimes?: MemberHandler;
  /** Serves `access.json`. */
  readonly access?: MemberHandler;
}

/** Serves the JSON that `report` returns. */
export function reportHandler(report: () => string | Promise<string>): MemberHandler {
  return respondWith(async () => ({ status: 200, headers: figuresHeaders, body: await report() }));
}

/** Serves the JSON that `report` returns for a query such as `?revisions=1,2,3`. */
export function revisionsHandler(report: (revisions: readonly number[]) => string): MemberHandler {
  return (exchange) => {
    const list = queryOf(exchange).get("revisions") ?? "";
    if (!/^\d{1,15}(,\d{1,15}){0,99}$/.test(list)) return badRevisions(exchange);
    reportHandler(() => report(list.split(",").map(Number)))(exchange);
  };
}

/** The member's own state of authentication. Unlike `auth/status`, reading it writes no log entry. */
export interface AuthState {
  readonly isEnabled: boolean;
  readonly revision: number;
}

/** Serves the state, and the user that the gateway takes a caller without a token for once authentication is enabled. */
export function accessHandler(
  read: () => AuthState | undefined,
  { trustsCertificates }: { readonly trustsCertificates: boolean },
): MemberHandler {
  return (exchange) => {
    const state = read();
    if (state === undefined) return notFound(exchange);
    const certificateUser = trustsCertificates && !isRelayedRequest(exchange) ? exchange.peer.commonName : undefined;
    const report = { isEnabled: state.isEnabled, revision: String(state.revision), certificateUser };
    reportHandler(() => JSON.stringify(report))(exchange);
  };
}

/** Serves `/console/` and the paths below it. */
export function createConsole(parts: ConsoleParts): MemberHandler {
  const { read, lastHour, cluster, revisionTimes = notFound, access = notFound } = parts;
  const files = new Map<string, Promise<ConsoleFile | undefined>>();
  return (exchange) => {
    if (exchange.method !== "GET" && exchange.method !== "HEAD") return methodNotAllowed(exchange);
    const name = pathOf(exchange).slice("/console/".length) || "index.html";
    if (name === "last-hour.json") return lastHour(exchange);
    if (name === "cluster.json") return cluster(exchange);
    if (name === "revision-times.json") return revisionTimes(exchange);
    if (name === "access.json") return access(exchange);
    const contentType = contentTypes.get(name);
    if (contentType === undefined) return notFound(exchange);
    const file = files.get(name) ?? read(name);
    files.set(name, file);
    file
      .then((found) => {
        if (found !== undefined) return send(exchange, found, contentType);
        files.delete(name);
        notBuilt(exchange);
      })
      .catch((error: unknown) => {
        files.delete(name);
        exchange.fail(error);
      });
  };
}

/** Browsers ask each time whether the file is still the same: another version of the member may run now. */
function send(exchange: MemberExchange, file: ConsoleFile, contentType: string): void {
  const etag = `"${file.tag}"`;
  // The tag is weak because all codings of a file share it.
  const headers = { ...guards, "cache-control": "no-cache", etag: `W/${etag}`, vary: "accept-encoding" };
  const known = exchange.headers["if-none-match"];
  if (known === "*" || known?.includes(etag)) return exchange.respond(304, headers, "");
  const coding = preferredCoding(exchange.headers, ["br", "gzip"]);
  const encoding: HttpHeaders = coding === undefined ? {} : { "content-encoding": coding };
  exchange.respond(200, { ...headers, "content-type": contentType, ...encoding }, file[coding ?? "plain"]);
}
