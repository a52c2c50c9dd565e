/** Makes members negotiate snapshots and repairs as streams of rows, which otherwise only members with `--memory` send. */

import type { Network, ServedRequest } from "@etcd-ts/server/internal";

const acceptedTypes = "application/octet-stream, application/vnd.etcd-ts.rows.v1";
const acceptLeavesHeader = "x-repair-accept-leaves";

export function withoutLeafStreams(network: Network): Network {
  return { ...network, serve: (url, handler) => network.serve(url, (request) => handler(withoutOffer(request))) };
}

/** The receiver of a repair offers to take leaves in its request, and that of a snapshot in a response. */
function withoutOffer(request: ServedRequest): ServedRequest {
  if (acceptLeavesHeader in request.headers) {
    const { [acceptLeavesHeader]: _, ...headers } = request.headers;
    return { ...request, headers };
  }
  if (request.target !== "/raft/snapshot") return request;
  return {
    ...request,
    respond: (status, headers, body) =>
      request.respond(status, "accept-post" in headers ? { ...headers, "accept-post": acceptedTypes } : headers, body),
  };
}
