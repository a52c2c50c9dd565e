/** Finds the running peers of a member that has lost its member table. They keep dialling it, and say where they are. */

import { Callers } from "../auto-membership/callers.js";
import { sleep } from "../auto-membership/parts.js";
import type { Env, Listener, ServedRequest } from "../env.js";
import { hexId } from "../peers/identity.js";

export interface DiallingOptions {
  readonly listenUrls: readonly string[];
  readonly clusterId: bigint | undefined;
  readonly electionMs: number;
}

/** A peer dials every 100 ms, but one that has lost its connections in silence first has to notice that. */
const electionTimeoutsMax = 10;

/** Listens until a member of the cluster has called, which it checks after each election timeout. The URLs are only hints. */
export async function urlsOfDiallingPeers(
  { clock, network }: Pick<Env, "clock" | "network">,
  { listenUrls, clusterId, electionMs }: DiallingOptions,
): Promise<readonly string[]> {
  const callers = new Callers(clock, Number.POSITIVE_INFINITY, "");
  const note = (request: ServedRequest): void => {
    if (clusterId !== undefined && request.headers["x-etcd-cluster-id"] === hexId(clusterId))
      callers.noteDial(request.headers);
    request.respond(503, { "content-type": "text/plain; charset=utf-8", connection: "close" }, "it is starting\n");
  };
  const listeners: Listener[] = [];
  try {
    for (const url of listenUrls) listeners.push(await network.serve(url, note));
    for (let i = 0; i < electionTimeoutsMax && callers.urls.length === 0; i++) await sleep(clock, electionMs);
    return callers.urls;
  } finally {
    await Promise.all(listeners.map((listener) => listener.close()));
  }
}
