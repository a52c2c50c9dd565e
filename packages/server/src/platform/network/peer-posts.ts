/** Requests to other members with a whole response, over a pool of connections for each peer. */

import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { type DialTls, wasChainRefused, wasChainRefusedByAlert, ZonedUrl } from "@etcd-ts/grpc";
import type { PostRequest, PostResponse } from "../../env.js";
import { nodeClock } from "../clock.js";
import { ConnectionPool } from "./connection-pool.js";
import { HttpConnection } from "./http-connection.js";
import { type DialOptions, type Place, placeOf } from "./peer-dialer.js";

/** With more pools than this, those that are empty are forgotten. */
const keptPoolsMax = 64;
/** Clients decide how many of these requests there are, so each route has connections of its own. */
const forwardedRoute = /^\/(?:leases.*|members\/promote)/;

export class PeerPosts {
  readonly #dialling: DialOptions;
  readonly #pools = new Map<string, ConnectionPool<HttpConnection, PostResponse>>();

  /** Both are called for each connection. */
  constructor(tls: () => DialTls, dialled?: DialOptions["dialled"]) {
    this.#dialling = { tls, dialled };
  }

  /** A member that joins asks each peer only once, so a request is repeated with the other certificate chain. */
  async send(options: PostRequest): Promise<PostResponse> {
    const place = placeOf(options.url);
    const url = new ZonedUrl(place.url);
    let socket: Socket | undefined;
    const request = {
      ...options,
      group: forwardedRoute.exec(url.pathname)?.[0] ?? "",
      connect: (): HttpConnection => {
        const connection = new HttpConnection(place, { ...this.#dialling, connectTimeoutMs: options.connectTimeoutMs });
        socket = connection.socket;
        return connection;
      },
      send: (connection: HttpConnection): Promise<PostResponse> => {
        socket = connection.socket;
        return connection.exchange(url, options);
      },
    };
    try {
      return await this.#poolOf(place).request(request);
    } catch (error) {
      const isWhole = options.body === undefined || options.body instanceof Uint8Array;
      const wasRefused = options.method === "GET" ? wasChainRefused : wasChainRefusedByAlert;
      if (!isWhole || !wasRefused(socket, error)) throw error;
      return this.#poolOf(place).request(request);
    }
  }

  closeIdle(url: string): void {
    this.#pools.get(peerOf(placeOf(url)))?.closeIdle();
  }

  #poolOf(place: Place): ConnectionPool<HttpConnection, PostResponse> {
    const peer = peerOf(place);
    let pool = this.#pools.get(peer);
    if (pool !== undefined) return pool;
    if (this.#pools.size >= keptPoolsMax) {
      for (const [other, { isEmpty }] of this.#pools) if (isEmpty) this.#pools.delete(other);
    }
    pool = new ConnectionPool({ ...nodeClock, idleMs: () => performance.nodeTiming.idleTime });
    this.#pools.set(peer, pool);
    return pool;
  }
}

function peerOf({ url, socketPath = "" }: Place): string {
  return `${url.split("/", 3).join("/")} ${socketPath}`;
}
