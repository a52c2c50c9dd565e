/** Shows the senders of long requests that a peer port still works on them. `Patience` in peers/silence.ts is the other end. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { awaitedIdHeader, directOption, requestIdHeader, stillServedStatus } from "../../peers/silence.js";
import { listOf } from "./response-head.js";

export class SignsOfLife {
  /** The ids of the requests that have shown life and are not finished. A connection has at most one. */
  readonly #served = new Set<unknown>();

  /** Sends an interim response, unless the request has come through a proxy. Its sender then asks instead. */
  show({ headers, httpVersion }: IncomingMessage, response: ServerResponse): void {
    if (response.headersSent || response.destroyed) return;
    const id = headers[requestIdHeader];
    if (id !== undefined && !this.#served.has(id)) {
      this.#served.add(id);
      response.once("close", () => this.#served.delete(id));
    }
    // A sender of an earlier release cannot ask. HTTP/1.0 has no interim responses. Source: RFC 9110, 15.2.
    const takesInterim = id === undefined || listOf(headers.connection).includes(directOption);
    if (takesInterim && httpVersion !== "1.0") response.writeProcessing();
  }

  /** Responds if the request asks about another one, and returns whether it does. */
  handle({ headers }: IncomingMessage, response: ServerResponse): boolean {
    const id = headers[awaitedIdHeader];
    if (id === undefined) return false;
    response.writeHead(this.#served.has(id) ? stillServedStatus : 404, { "content-length": "0" }).end();
    return true;
  }
}
