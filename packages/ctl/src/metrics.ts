/** A member's memory, from its `/metrics`. */

import type { TlsOptions } from "@etcd-ts/client";
import { ZonedUrl } from "@etcd-ts/grpc";
import { getText } from "./member-http.js";

const metric = "process_resident_memory_bytes";
const timeoutMs = 5_000;

/** Memory of the member at an endpoint. Rejects with what went wrong. */
export async function residentMemoryBytes(endpoint: string, tls: TlsOptions | undefined): Promise<number> {
  const url = new ZonedUrl("/metrics", /^https?:\/\//.test(endpoint) ? endpoint : `http://${endpoint}`);
  const text = await getText(url, { tls, timeoutMs }).catch((error: Error) => {
    throw new Error(`fetch error: ${error.message}`);
  });
  const value = new RegExp(`^${metric} (\\S+)$`, "m").exec(text ?? "")?.[1];
  if (value === undefined) throw new Error(`could not find: ${metric}`);
  return Number(value);
}
