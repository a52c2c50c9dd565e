/** Finds the handler of a path, and says what Go's mux says when there is none. */

import type { MemberHandler } from "./guarded-exchange.js";
import { type HttpResponse, plainError, respondWith } from "./response.js";
import { pathOf } from "./target.js";

/** Handlers by exact path, or by prefix when the path ends in `/`. No prefix may begin another. */
export type Routes = ReadonlyMap<string, MemberHandler>;

const notFound = respondWith(() => plainError(404, "404 page not found"));

export function createRouter(routes: Routes): MemberHandler {
  const prefixes = [...routes.keys()].filter((path) => path.endsWith("/"));
  const find = (path: string): MemberHandler => {
    const clean = cleanPath(path);
    if (clean !== path) return redirecting(clean);
    const exact = routes.get(path);
    if (exact !== undefined) return exact;
    const prefix = prefixes.find((candidate) => path.startsWith(candidate));
    const handler = prefix === undefined ? undefined : routes.get(prefix);
    return handler ?? (routes.has(`${path}/`) ? redirecting(`${path}/`) : notFound);
  };
  return (exchange) => {
    // The target `*` means the server as a whole, which has no handler.
    if (exchange.target === "*") exchange.respond(400, {}, "");
    else find(pathOf(exchange))(exchange);
  };
}

/** Without empty, `.` and `..` segments; a trailing slash stays. Source: Go net/http cleanPath. */
function cleanPath(path: string): string {
  if (path.startsWith("/") && !/\/\/|\/\./.test(path)) return path;
  const segments: string[] = [];
  for (const segment of path.split("/")) {
    if (segment === "..") segments.pop();
    else if (segment !== "" && segment !== ".") segments.push(segment);
  }
  const trailing = path.endsWith("/") && segments.length > 0 ? "/" : "";
  return `/${segments.join("/")}${trailing}`;
}

/** Redirects to another path, with the query that was sent. Source: Go net/http Redirect. */
function redirecting(path: string): MemberHandler {
  return respondWith(({ method, query }): HttpResponse => {
    const location = query.size > 0 ? `${path}?${query}` : path;
    if (method !== "GET" && method !== "HEAD") return { status: 307, headers: { location }, body: "" };
    return {
      status: 307,
      headers: { "content-type": "text/html; charset=utf-8", location },
      body: `<a href="${escapeHtml(location)}">Temporary Redirect</a>.\n\n`,
    };
  });
}

function escapeHtml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll('"', "&#34;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}
