/** Compression of responses, where the client accepts it. Source: RFC 9110 §12.5.3. */

import type { HttpHeaders } from "@etcd-ts/grpc";
import type { HttpResponse } from "./response.js";

export type Gzip = (body: Uint8Array | string) => Promise<Uint8Array>;

/** The response, compressed if the request's headers allow it. */
export async function compressed(
  response: HttpResponse,
  request: HttpHeaders,
  gzip: Gzip | undefined,
): Promise<HttpResponse> {
  if (gzip === undefined || response.status !== 200 || !preferredCoding(request, ["gzip"])) return response;
  const headers = { ...response.headers, "content-encoding": "gzip" };
  return { ...response, headers, body: await gzip(response.body) };
}

/** The offered coding to which the request gives the most weight. Among equals it is the first. */
export function preferredCoding<T extends string>(request: HttpHeaders, offered: readonly T[]): T | undefined {
  const weights = new Map(
    (request["accept-encoding"] ?? "").split(",").map((item) => {
      const [coding = "", weight = "q=1"] = item.toLowerCase().split(";");
      return [coding.trim(), Number(weight.trim().slice("q=".length))];
    }),
  );
  const weightOf = (coding: T): number => weights.get(coding) ?? weights.get("*") ?? 0;
  return offered.filter((coding) => weightOf(coding) > 0).sort((a, b) => weightOf(b) - weightOf(a))[0];
}
