/** gzip for responses, where the client accepts it. Source: RFC 9110 §12.5.3. */

import type { HttpHeaders } from "@etcd-ts/grpc";
import type { HttpResponse } from "./response.js";

export type Gzip = (body: Uint8Array | string) => Promise<Uint8Array>;

/** The response, compressed if the request's headers allow it. */
export async function compressed(
  response: HttpResponse,
  request: HttpHeaders,
  gzip: Gzip | undefined,
): Promise<HttpResponse> {
  if (gzip === undefined || response.status !== 200 || !acceptsGzip(request["accept-encoding"] ?? "")) return response;
  const headers = { ...response.headers, "content-encoding": "gzip" };
  return { ...response, headers, body: await gzip(response.body) };
}

function acceptsGzip(header: string): boolean {
  const weights = new Map(
    header.split(",").map((item) => {
      const [coding = "", weight = "q=1"] = item.toLowerCase().split(";");
      return [coding.trim(), Number(weight.trim().slice("q=".length))];
    }),
  );
  return (weights.get("gzip") ?? weights.get("*") ?? 0) > 0;
}
