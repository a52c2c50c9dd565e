/** Requests to other members with a whole response, over a pool of connections for each peer. */

import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import {
  clearTimeout,
  type DialTls,
  setImmediate,
  setTimeout,
  wasChainRefused,
  wasChainRefusedByAlert,
  ZonedUrl,
} from "@etcd-ts/grpc/internal";
import type { PostRequest, PostResponse } from "../../env.js";
import { nodeClock } from "../clock.js";
import { ConnectionPool } from "./connection-pool.js";
import { HttpConnection } from "./http-connection.js";

/** With more pools than this, those that are empty are forgotten. */
const keptPoolsMax = 64;
/** Clients decide how many of these requests there are, so each route has connections of its own. */
const forwardedRoute = /^\/(?:leases.*|members\/promote)/;

export class PeerPosts {
  readonly #tls: () => DialTls;
  readonly #pools = new Map<string, ConnectionPool<HttpConnection, PostResponse>>();

  /** `tls` is called for each connection. */
  constructor(tls: () => DialTls) {
    this.#tls = tls;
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
        const connection = new HttpConnection(url, place.socketPath, place.isSecure ? this.#tls() : undefined);
        if (options.connectTimeoutMs !== undefined) limitConnecting(connection.socket, options.connectTimeoutMs);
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

/** The URL of a unix socket has no place for a path: it ends where what the peer protocol asks for begins. */
const socketUrl = /^(unixs?):(?:\/\/)?(.+)(\/(?:raft|members|version|leases|downgrade)(?:[/?].*)?)$/;

export interface Place {
  /** As HTTP has it. */
  readonly url: string;
  readonly isSecure: boolean;
  /** For a unix socket. */
  readonly socketPath?: string;
}

export function placeOf(url: string): Place {
  const [, scheme, socketPath, target] = socketUrl.exec(url) ?? [];
  if (socketPath === undefined) return { url, isSecure: url.startsWith("https:") };
  const isSecure = scheme === "unixs";
  return { url: `${isSecure ? "https" : "http"}://localhost${target}`, isSecure, socketPath };
}

function peerOf({ url, socketPath = "" }: Place): string {
  return `${url.split("/", 3).join("/")} ${socketPath}`;
}

export function limitConnecting(socket: Socket, timeoutMs: number): void {
  const check = (): void => {
    if (socket.connecting) socket.destroy(new Error(`no connection in ${timeoutMs} ms`));
  };
  // An event loop that was blocked first handles what has arrived meanwhile.
  const timer = setTimeout(() => setImmediate(check), timeoutMs);
  for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(timer));
}
