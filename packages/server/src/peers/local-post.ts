/** Gives a request for this member's own peer port to its handler, without a connection. */

import type { Clock, PostRequest, PostResponse, ServedRequest } from "../env.js";

/** For requests and responses with a whole body. */
export function postLocally(
  clock: Clock,
  { path, method, headers, body, timeoutMs }: PostRequest & { readonly path: string },
  serve: (request: ServedRequest) => void,
): Promise<PostResponse> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, () => reject(new Error(`no response in ${timeoutMs} ms`)));
    serve({
      ...{ method, headers, remoteAddress: "" },
      target: path,
      async *body() {
        if (body instanceof Uint8Array) yield body;
      },
      trailers: () => ({}),
      respond(status, responseHeaders, bytes) {
        timer.cancel();
        const whole = typeof bytes === "string" ? new TextEncoder().encode(bytes) : bytes;
        resolve({ status, headers: responseHeaders, body: whole });
      },
      openBody() {
        throw new Error("a local request has a whole response");
      },
    });
  });
}
