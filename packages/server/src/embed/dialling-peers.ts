/** Finds the running peers of a member that has lost its member table. They keep dialling it, and say where they are. */

import { Callers } from "../auto-membership/callers.js";
import { joinPath } from "../auto-membership/exchange.js";
import { sleep } from "../auto-membership/parts.js";
import { SharedPeerPort } from "../auto-membership/shared-peer-port.js";
import type { Clock, Env } from "../env.js";
import { hexId } from "../peers/identity.js";

/** A peer dials every 100 ms, but one that has lost its connections in silence first has to notice that. */
const electionTimeoutsMax = 10;

export class DiallingPeers {
  /** A bound port cannot be served again once it is closed, so the member takes this one over. */
  readonly port: SharedPeerPort;
  readonly #clock: Clock;
  readonly #callers: Callers;

  constructor({ clock, network }: Pick<Env, "clock" | "network">, clusterId: bigint | undefined) {
    this.#clock = clock;
    this.#callers = new Callers(clock, Number.POSITIVE_INFINITY, "");
    this.port = new SharedPeerPort(network, {
      ownRoute: { path: joinPath, serve: (request) => request.respond(404, {}, "404 page not found\n") },
      refuse: ({ headers }) => {
        if (clusterId !== undefined && headers["x-etcd-cluster-id"] === hexId(clusterId))
          this.#callers.noteDial(headers);
        return { text: "it is starting" };
      },
    });
  }

  /** Listens until a member of the cluster has called, which it checks after each election timeout. The URLs are only hints. */
  async urls(listenUrls: readonly string[], electionMs: number): Promise<readonly string[]> {
    for (const url of listenUrls) await this.port.listen(url);
    for (let i = 0; i < electionTimeoutsMax && this.#callers.urls.length === 0; i++)
      await sleep(this.#clock, electionMs);
    return this.#callers.urls;
  }
}
