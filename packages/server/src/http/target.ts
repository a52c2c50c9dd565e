/** Path and query of what a request asks for. */

import type { HttpExchange } from "@etcd-ts/grpc";

type Target = Pick<HttpExchange, "target">;

/** Returns the path without the query. */
export function pathOf({ target }: Target): string {
  const end = target.search(/[?#]/);
  return end < 0 ? target : target.slice(0, end);
}

export function queryOf({ target }: Target): URLSearchParams {
  const start = target.indexOf("?");
  return new URLSearchParams(start < 0 ? "" : target.slice(start + 1));
}
