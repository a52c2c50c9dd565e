/** Requests to other members with a whole response, over Node's HTTP/1.1 client and a pool of connections for each peer. */

import { once } from "node:events";
import http from "node:http";
import { Agent as TlsAgent, request as tlsRequest } from "node:https";
import type { Socket } from "node:net";
import {
  clearTimeout,
  type DialTls,
  dial,
  setImmediate,
  setTimeout,
  wasChainRefused,
  wasChainRefusedByAlert,
  ZonedUrl,
} from "@etcd-ts/grpc/internal";
import type { PostRequest, PostResponse } from "../../env.js";
import { nodeClock } from "../clock.js";
import { type Connection, ConnectionPool } from "./connection-pool.js";

export const headerBytesMax: number = 16 * 1024;
/** With more pools than this, those that are empty are forgotten. */
const keptPoolsMax = 64;
/** Lets the kernel notice an idle connection that is dead, and a firewall keep one that is not. */
const keepAliveMs = 1000;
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
    pool = new ConnectionPool(nodeClock);
    this.#pools.set(peer, pool);
    return pool;
  }
}

/** An agent is how Node's client is given a socket to keep, so each connection has one that knows no other socket. */
class HttpConnection implements Connection {
  readonly socket: Socket;
  readonly ready: Promise<void>;
  readonly #agent: http.Agent;

  constructor(url: URL, socketPath: string | undefined, tls: DialTls | undefined) {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const port = Number(url.port) || (tls === undefined ? 80 : 443);
    const socket = dial(socketPath === undefined ? { host, port } : { path: socketPath }, tls);
    this.socket = socket;
    const options = { keepAlive: true, keepAliveMsecs: keepAliveMs, maxSockets: 1 };
    this.#agent = Object.assign(tls === undefined ? new http.Agent(options) : new TlsAgent(options), {
      createConnection: (_target: unknown, done: (error: Error) => void): Socket | undefined =>
        this.isUsable() ? socket.ref() : void done(new Error("the connection was closed")),
    });
    this.ready = new Promise((resolve, reject) => {
      socket.once(tls === undefined ? "connect" : "secureConnect", () => {
        // A socket that is destroyed here was refused for its certificate, and its error follows.
        if (socket.destroyed) return;
        socket.setNoDelay(true).unref();
        resolve();
      });
      // The listener stays, so that a reset of an idle connection is not an unhandled error.
      socket.on("error", reject);
      socket.on("close", () => reject(new Error("the connection was closed before its handshake ended")));
    });
  }

  isUsable(): boolean {
    return this.socket.writable && this.socket.readable;
  }

  close(): void {
    this.socket.destroy();
  }

  async exchange(url: URL, options: PostRequest): Promise<PostResponse> {
    const { method, headers } = options;
    const request = url.protocol === "https:" ? tlsRequest : http.request;
    const outgoing = request(url, { method, headers, maxHeaderSize: headerBytesMax, agent: this.#agent });
    let isClosed = false;
    outgoing.on("close", () => {
      isClosed = true;
    });
    // After an early response the connection may break while the body is still being sent.
    outgoing.on("error", () => outgoing.destroy());
    if (options.onSign !== undefined) outgoing.on("information", options.onSign);
    // Read at once: Node discards an unread response when the request is destroyed.
    const responded = responseTo(outgoing).then(async (incoming) => ({
      status: incoming.statusCode ?? 0,
      headers: flatten(incoming.headers),
      body: await collect(incoming, options.responseBytesMax),
    }));
    const [response] = await Promise.all([responded, sendBody(outgoing, options)]);
    // Node closes the request when its socket is free for the next one.
    if (!isClosed) await new Promise((resolve) => setImmediate(resolve));
    if (!isClosed) this.close();
    return response;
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

export function flatten(headers: http.IncomingHttpHeaders): Record<string, string> {
  const flat: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) flat[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return flat;
}

async function responseTo(outgoing: http.ClientRequest): Promise<http.IncomingMessage> {
  const [incoming] = (await once(outgoing, "response")) as [http.IncomingMessage];
  return incoming;
}

async function collect(incoming: http.IncomingMessage, bytesMax: number): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of incoming as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > bytesMax) {
      incoming.destroy();
      throw new RangeError(`response exceeds ${bytesMax} bytes`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

async function sendBody(outgoing: http.ClientRequest, { body, trailers }: PostRequest): Promise<void> {
  if (body === undefined || body instanceof Uint8Array) {
    // Node tells nobody how long the body of a GET is, so that it would be taken for the next request.
    if (body !== undefined) outgoing.setHeader("content-length", body.length);
    outgoing.end(body);
    return;
  }
  for await (const chunk of body) {
    // A request that was closed while this piece was being made emits neither "drain" nor another "close".
    if (!outgoing.write(chunk) && !outgoing.destroyed) await drained(outgoing);
    if (outgoing.destroyed) return;
  }
  if (trailers !== undefined) outgoing.addTrailers(trailers());
  outgoing.end();
}

/** Resolves when more may be written, or never again. Not `once`, whose other half would listen on after each wait. */
function drained(outgoing: http.ClientRequest): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      outgoing.off("drain", end).off("close", end);
      resolve();
    };
    outgoing.on("drain", end).on("close", end);
  });
}
