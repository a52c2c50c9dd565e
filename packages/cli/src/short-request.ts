/** Short HTTP requests to a member, limited in time and size. `etcdctl` and `etcd console` bring their own connections. */

import type { ClientRequest, IncomingHttpHeaders, IncomingMessage, RequestOptions } from "node:http";
import { wasChainRefused } from "@etcd-ts/grpc";

export type MemberRequest = (
  url: URL,
  options: RequestOptions,
  onResponse: (response: IncomingMessage) => void,
) => ClientRequest;

export interface ShortRequest {
  readonly send: MemberRequest;
  /** Aborted when the time for the whole response is over. */
  readonly timeout: AbortSignal;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Without it the request is a GET. */
  readonly body?: string | undefined;
}

export interface HttpResponse {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** The metrics of a Go member with `--metrics=extensive` take about a megabyte. */
const responseLengthMax = 16 << 20;

/** If the member refuses the certificate chain, the request is repeated once with the other chain. */
export async function shortRequest(
  url: URL,
  { send, timeout, headers = {}, body }: ShortRequest,
): Promise<HttpResponse> {
  const options = { signal: timeout, headers, method: body === undefined ? "GET" : "POST" };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const attempt = ({ mayRepeat }: { readonly mayRepeat: boolean }): void => {
      const request = send(url, options, resolve);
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
  return { status: response.statusCode, headers: response.headers, text };
}
