/** Short HTTP requests to a member, limited in time and size. */

import { type IncomingHttpHeaders, type IncomingMessage, request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import type { TlsOptions } from "@etcd-ts/client";
import { clientTlsSource, httpDialer, inForeground, wasChainRefused } from "@etcd-ts/grpc/internal";

export interface HttpOptions {
  readonly tls: TlsOptions | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Without it the request is a GET. */
  readonly post?: { readonly headers: Readonly<Record<string, string>>; readonly body: string };
}

export interface HttpResponse {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** The metrics of a Go member with `--metrics=extensive` take about a megabyte. */
const responseLengthMax = 16 << 20;

/** The body of the response; undefined if its status is not 200. Rejects if no whole response arrives in time. */
export async function getText(url: URL, options: HttpOptions): Promise<string | undefined> {
  const { status, text } = await getResponse(url, options);
  return status === 200 ? text : undefined;
}

/** Rejects if no whole response arrives in time. */
export function getResponse(url: URL, options: HttpOptions): Promise<HttpResponse> {
  return inForeground(request(url, options));
}

async function request(url: URL, { tls, timeoutMs, post, signal: given }: HttpOptions): Promise<HttpResponse> {
  const signal = AbortSignal.timeout(timeoutMs);
  const options = { signal, ...(post && { method: "POST", headers: post.headers }) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const send = ({ mayRepeat }: { readonly mayRepeat: boolean }): void => {
      const sent =
        url.protocol === "http:"
          ? requestHttp(url, { ...options, createConnection: httpDialer() }, resolve)
          : requestHttps(
              url,
              { ...options, defaultPort: 443, createConnection: httpDialer(clientTlsSource(tls)) },
              resolve,
            );
      sent.on("error", (error) =>
        mayRepeat && wasChainRefused(sent.socket) ? send({ mayRepeat: false }) : reject(error),
      );
      given?.addEventListener("abort", () => sent.destroy(), { once: true });
      sent.end(post?.body);
    };
    send({ mayRepeat: true });
  });
  let text = "";
  for await (const part of response.setEncoding("utf8")) {
    text += part;
    if (text.length > responseLengthMax) throw new Error("the response is too large");
  }
  return { status: response.statusCode, headers: response.headers, text };
}
