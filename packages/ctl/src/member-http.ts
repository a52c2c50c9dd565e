/** Short HTTP requests to a member, each over a connection of its own. */

import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { type HttpResponse, type MemberRequest, shortRequest } from "@etcd-ts/cli";
import type { TlsOptions } from "@etcd-ts/client";
import { clientTlsSource, httpDialer, inForeground } from "@etcd-ts/grpc";

export type { HttpResponse };

export interface HttpOptions {
  readonly tls: TlsOptions | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Called when the port has accepted the connection, before any handshake. */
  readonly onAccepted?: () => void;
  /** Without it the request is a GET. */
  readonly post?: { readonly headers: Readonly<Record<string, string>>; readonly body: string };
}

/** The body of the response; undefined if its status is not 200. Rejects if no whole response arrives in time. */
export async function getText(url: URL, options: HttpOptions): Promise<string | undefined> {
  const { status, text } = await getResponse(url, options);
  return status === 200 ? text : undefined;
}

/** Rejects if no whole response arrives in time. */
export async function getResponse(
  url: URL,
  { tls, timeoutMs, post, signal, onAccepted }: HttpOptions,
): Promise<HttpResponse> {
  const send: MemberRequest = (target, options, onResponse) => {
    const sent =
      target.protocol === "http:"
        ? requestHttp(target, { ...options, createConnection: httpDialer() }, onResponse)
        : requestHttps(
            target,
            { ...options, defaultPort: 443, createConnection: httpDialer(clientTlsSource(tls)) },
            onResponse,
          );
    signal?.addEventListener("abort", () => sent.destroy(), { once: true });
    if (onAccepted !== undefined) sent.once("socket", (socket) => socket.once("connect", onAccepted));
    return sent;
  };
  return inForeground(shortRequest(url, { send, timeout: AbortSignal.timeout(timeoutMs), ...post }));
}
