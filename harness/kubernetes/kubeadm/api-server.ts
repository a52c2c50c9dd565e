/** Requests to one API server. */

import type { IncomingMessage } from "node:http";
import { type Agent, request } from "node:https";
import { text } from "node:stream/consumers";

export const apiServerPort = 6443;
const timeoutMs = 10_000;

/** A POST if there is a body, and else a GET. Returns the response's body, or undefined after any failure. */
export function callApiServer(agent: Agent, host: string, path: string, body?: object): Promise<string | undefined> {
  const method = body === undefined ? "GET" : "POST";
  const options = { agent, host, port: apiServerPort, path, method, headers: { "content-type": "application/json" } };
  return new Promise<IncomingMessage>((resolve, reject) => {
    request({ ...options, signal: AbortSignal.timeout(timeoutMs) }, resolve)
      .on("error", reject)
      .end(JSON.stringify(body));
  })
    .then(async (response) => {
      const content = await text(response);
      return response.statusCode === 200 || response.statusCode === 201 ? content : undefined;
    })
    .catch(() => undefined);
}
