/** What a member tells about itself at `/metrics`. */

import { get as getHttp, type IncomingMessage } from "node:http";
import { get as getHttps } from "node:https";
import { text } from "node:stream/consumers";
import type { TlsOptions } from "@etcd-ts/client";
import { clientTlsSource, httpDialer, inForeground } from "@etcd-ts/grpc/internal";

const metric = "process_resident_memory_bytes";
const timeoutMs = 5_000;

/** Memory of the member at an endpoint. Rejects with what went wrong. */
export async function residentMemoryBytes(endpoint: string, tls: TlsOptions | undefined): Promise<number> {
  const url = new URL("/metrics", /^https?:\/\//.test(endpoint) ? endpoint : `http://${endpoint}`);
  const response = new Promise<IncomingMessage>((resolve, reject) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const request =
      url.protocol === "http:"
        ? getHttp(url, { signal, createConnection: httpDialer() }, resolve)
        : getHttps(url, { signal, defaultPort: 443, createConnection: httpDialer(clientTlsSource(tls)) }, resolve);
    request.once("error", (error) => reject(new Error(`fetch error: ${error.message}`)));
  });
  const value = new RegExp(`^${metric} (\\S+)$`, "m").exec(await text(await inForeground(response)))?.[1];
  if (value === undefined) throw new Error(`could not find: ${metric}`);
  return Number(value);
}
