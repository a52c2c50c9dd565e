/** Short HTTP requests to a member's client port, limited in time and size. */

import type { IncomingMessage } from "node:http";
import { wasChainRefused } from "@etcd-ts/grpc/internal";
import { probeTimeoutMs } from "@etcd-ts/server/internal";
import type { MemberRequest } from "./member-request.js";

export interface TextRequest {
  readonly url: URL;
  readonly send: MemberRequest;
  /** Makes it a POST. */
  readonly body?: string;
  readonly token?: string | undefined;
}

/** The metrics of a Go member with `--metrics=extensive` take about a megabyte. */
const responseLengthMax = 16 << 20;

/** The body of the response; undefined if its status is not 200. Rejects if no whole response arrives in time. */
export async function fetchText({ url, send, body, token }: TextRequest): Promise<string | undefined> {
  const signal = AbortSignal.timeout(probeTimeoutMs);

  const headers = token === undefined ? {} : { authorization: token };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // The POSTs only read, so they can be repeated with the other certificate chain too.
      const attempt = ({ mayRepeat }: { readonly mayRepeat: boolean }): void => {
        const request = send(url, { signal, headers, method: body === undefined ? "GET" : "POST" }, resolve);
        request.on("error", (error) =>
          mayRepeat && wasChainRefused(request.socket) ? attempt({ mayRepeat: false }) : reject(error),
        );
        request.end(body);
      };
      attempt({ mayRepeat: true });
    });
    let text = "";
    for await (const part of response.setEncoding("utf8")) {
      text += part;
      if (text.length > responseLengthMax) throw new Error("the response is too large");
    }
    return response.statusCode === 200 ? text : undefined;
  } catch (error) {
    throw signal.aborted ? new Error(`no response within ${probeTimeoutMs / 1000} s`) : error;
  }
}
