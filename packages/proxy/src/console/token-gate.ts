/**
 * Keeps other users of the machine from acting with the console's client certificate. The token is the first segment of the
 * path, which the page's relative URLs keep. A browser would send a cookie to every other port of the host as well.
 */

import { randomBytes, timingSafeEqual } from "node:crypto";
import type { MemberHandler } from "@etcd-ts/server/internal";

const tokenSizeBytes = 24;
const refusal = "This console needs its token. Open the URL that etcd console printed when it started.\n";

/** Returns a handler that serves `handler` under `base` only. */
export function behindToken(handler: MemberHandler): { readonly base: string; readonly handler: MemberHandler } {
  const base = `/${randomBytes(tokenSizeBytes).toString("hex")}`;
  const expected = Buffer.from(`${base}/`);
  return {
    base,
    handler: (exchange) => {
      const given = Buffer.from(exchange.target).subarray(0, expected.length);
      if (given.length !== expected.length || !timingSafeEqual(given, expected)) {
        return exchange.respond(403, { "content-type": "text/plain; charset=utf-8" }, refusal);
      }
      exchange.target = exchange.target.slice(base.length);
      handler(exchange);
    },
  };
}
