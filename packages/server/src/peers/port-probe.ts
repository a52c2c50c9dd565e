/** Finds out whether anything listens at a peer's URLs. */

import type { Network } from "../env.js";

/** This machine cannot use the address at all, as with IPv6 on a host without it. */
const unusableCodes: readonly unknown[] = ["EADDRNOTAVAIL", "EAFNOSUPPORT", "ENETUNREACH"];

/** Whether every URL refuses a new connection. Any response, a timeout and all other errors count as no refusal. */
export async function refusesConnections(
  network: Network,
  urls: readonly string[],
  timeoutMs: number,
): Promise<boolean> {
  const refusals = urls.map((url) => probe(network, url, timeoutMs).then(() => false, isRefusal));
  return urls.length > 0 && (await Promise.all(refusals)).every((isRefused) => isRefused);
}

export function respondsOnNewConnection(network: Network, url: string, timeoutMs: number): Promise<boolean> {
  return probe(network, url, timeoutMs).then(
    () => true,
    () => false,
  );
}

/** A stream has a connection of its own, whereas a post might use one that is kept alive. */
async function probe(network: Network, url: string, timeoutMs: number): Promise<void> {
  const stream = await network.openStream({ url: `${url}/raft/probing`, method: "GET", headers: {}, timeoutMs });
  stream.close();
}

/** A host with several addresses fails with an `AggregateError` that has an error for each. */
function isRefusal(error: unknown): boolean {
  const errors: unknown[] = error instanceof AggregateError ? error.errors : [error];
  const codes = errors.map((each) => (each instanceof Error && "code" in each ? each.code : undefined));
  return (
    codes.includes("ECONNREFUSED") && codes.every((code) => code === "ECONNREFUSED" || unusableCodes.includes(code))
  );
}
