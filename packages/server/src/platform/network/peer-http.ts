/**
 * Member to member traffic over HTTP/1.1: keep-alive connections for posts, one connection per stream, no
 * redirects followed.
 */

import http from "node:http";
import type { Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import {
  type BoundPort,
  canonicalAddress,
  type DialTls,
  enableKeepAlive,
  type LimitName,
  serializePipelined,
  setLongTimeout,
  TlsAcceptor,
  type TlsGuard,
  timerDelayMaxMs,
  ZonedUrl,
} from "@etcd-ts/grpc";
import { parseUrl } from "@etcd-ts/store";
import type { Listener, Network, PeerStream, PostRequest, ServedBody, ServedRequest } from "../../env.js";
import { withChecksums } from "../../peers/checksummed-network.js";
import type { ClientLimit } from "../../refusal.js";
import { handshakeFault } from "../../tls/handshake-faults.js";
import { nodeDigest } from "../encoding/digest.js";
import { ChunkWriter } from "./chunk-writer.js";
import { placeOf } from "./peer-dialer.js";
import { PeerPosts } from "./peer-posts.js";
import { connectTo, openStream } from "./peer-stream.js";
import { bindUrl, isOverTls } from "./ports.js";
import { headBytesMax } from "./response-head.js";
import { SignsOfLife } from "./signs-of-life.js";

/** Certificates of the two roles; asked for at each connection, so that they can be rotated. */
export interface PeerTls {
  client(): DialTls;
  /** See `DialOptions`. */
  dialled(socket: Socket): void;
  /** The same object while nothing has changed. */
  server(): TlsOptions;
  readonly guard: TlsGuard;
}

/** Far more than the members of a cluster open; one more is closed before anything is spent on it. */
const connectionsMax = 4096;

/** Milliseconds that a connection to this member may take until the head of a request is here. */
export interface ConnectionLimits {
  /** Until the headers are there: of the first request from the connection's beginning on, of others from their first byte. */
  readonly headersTimeoutMs: number;
  /** Between two requests. The default is that of etcd's peer server, whose clients keep idle connections. */
  readonly keepAliveTimeoutMs: number;
  /** How often the first of them is looked after. */
  readonly checkIntervalMs: number;
}

const defaultLimits: ConnectionLimits = {
  headersTimeoutMs: 10_000,
  keepAliveTimeoutMs: 300_000,
  checkIntervalMs: 5000,
};

/** Called with the IP address of a connection that has reached a limit of a peer port. */
export type PeerLimitListener = (limit: ClientLimit, address: string) => void;

/** A network exists before its member's metrics do. */
const limitListeners = new WeakMap<Network, PeerLimitListener>();

/** Has no effect on a network that `createNetwork` did not make. */
export function observePeerLimits(network: Network, listener: PeerLimitListener): void {
  limitListeners.set(network, listener);
}

const openSockets = new WeakMap<BoundPort, ReadonlySet<Socket>>();

/** Of the fullest of these peer ports. */
export function peerConnectionUse(ports: Iterable<BoundPort>): { readonly used: number; readonly limit: number } {
  return { used: Math.max(0, ...Array.from(ports, (port) => openSockets.get(port)?.size ?? 0)), limit: connectionsMax };
}

/** The errors with which `node:http` closes a connection that has reached a limit. */
const limitsByCode: ReadonlyMap<unknown, LimitName> = new Map([
  ["HPE_HEADER_OVERFLOW", "header-size"],
  ["ERR_HTTP_REQUEST_TIMEOUT", "request-timeout"],
]);

/** Breaks a request off when its time is over or it is given up. Returns what leaves it alone again. */
function limited(
  outgoing: { destroy(reason?: Error): unknown },
  { timeoutMs, signal }: Pick<PostRequest, "timeoutMs" | "signal">,
): () => void {
  const giveUp = (): void => void outgoing.destroy(signal?.reason as Error);
  if (signal?.aborted === true) giveUp();
  signal?.addEventListener("abort", giveUp);
  const late = (): void => void outgoing.destroy(new Error(`no response in ${timeoutMs} ms`));
  const timer = timeoutMs > 0 ? setLongTimeout(late, timeoutMs) : undefined;
  return () => {
    timer?.cancel();
    signal?.removeEventListener("abort", giveUp);
  };
}

function served(
  incoming: http.IncomingMessage,
  response: http.ServerResponse,
  { onLimit, signs }: { readonly onLimit: PeerLimitListener; readonly signs: SignsOfLife },
): ServedRequest {
  // A socket that is destroyed has no address any more.
  const address = incoming.socket.remoteAddress ?? "";
  return {
    method: incoming.method ?? "",
    target: incoming.url ?? "/",
    headers: flatten(incoming.headers),
    remoteAddress: canonicalAddress(address),
    body: () => incoming,
    trailers: () => flatten(incoming.trailers),
    showLife: () => signs.show(incoming, response),
    reportLimit: (limit) => onLimit(limit, address),
    respond(status, headers, body) {
      response.writeHead(status, headers);
      response.end(body);
    },
    openBody(status, headers, silenceMsMax = 0): ServedBody {
      response.writeHead(status, headers);
      response.flushHeaders();
      const { socket } = response;
      const isChunked = incoming.httpVersion === "1.1" && incoming.method !== "HEAD";
      let isLimited = false;
      // From then on each write costs a timer: a connection gets one when its peer first lets bytes wait.
      const limit = (): void => {
        if (!isLimited) response.setTimeout(Math.min(silenceMsMax, timerDelayMaxMs));
        isLimited = true;
      };
      const written = (isTaken: boolean): boolean => {
        if ((socket?.writableLength ?? 0) > 0) limit();
        return isTaken;
      };
      const chunks = isChunked && socket !== null ? new ChunkWriter(socket) : undefined;
      return {
        write: (bytes) => {
          // Node 24 would keep the bytes in the response until the next tick, where `written` does not see them and
          // `writeEncoded` overtakes them.
          response.cork();
          const isTaken = response.write(bytes);
          response.uncork();
          return written(isTaken);
        },
        writeEncoded: chunks && ((sizeBytesMax, encode) => written(chunks.write(sizeBytesMax, encode))),
        onDrain: (callback) => void socket?.on("drain", callback),
        onClose: (callback) => void response.on("close", callback),
        end: () => {
          // Also the last bytes may wait for a peer that does not read.
          limit();
          response.end();
          response.socket?.destroySoon();
        },
      };
    },
  };
}

/** `tls` is needed for https URLs only. `ports`: those that are bound already, by the text of their URL. */
export function createNetwork(
  tls?: PeerTls,
  limits: ConnectionLimits = defaultLimits,
  ports: ReadonlyMap<string, BoundPort> = new Map(),
): Network {
  const clientTls = (): DialTls => tls?.client() ?? {};
  const posts = new PeerPosts(clientTls, tls?.dialled);
  const onLimit: PeerLimitListener = (limit, address) => limitListeners.get(network)?.(limit, address);
  const unchecked: Network = {
    post: (options) => posts.send(options).catch(throwInGoWords),
    closeIdle: (url) => posts.closeIdle(url),

    async openStream(options): Promise<PeerStream> {
      const place = placeOf(options.url);
      const connection = connectTo(place, {
        tls: clientTls,
        dialled: tls?.dialled,
        connectTimeoutMs: options.connectTimeoutMs,
      });
      const letGo = limited(connection.socket, options);
      return openStream(connection, new ZonedUrl(place.url), options.headers).catch(throwInGoWords).finally(letGo);
    },

    serve: async (text, handler) => {
      const url = parseUrl(text);
      if (url.kind === "invalid") throw new Error(url.message);
      const port = ports.get(text) ?? (await bindUrl(url.url));
      return servePort(port, handler, { tls: isOverTls(url.url) ? tls : undefined, limits, onLimit });
    },
  };
  const network = withChecksums(unchecked, nodeDigest.crc32c);
  return network;
}

/** A peer's TLS alert is logged as `remote error: tls: ...`, which operators search for. */
function throwInGoWords(error: unknown): never {
  const reason = error instanceof Error ? /:([^:]* alert [^:]*):/.exec(error.message)?.[1] : undefined;
  throw reason === undefined
    ? error
    : new Error(handshakeFault(Object.assign(new Error(), { reason })), { cause: error });
}

type Handler = (incoming: http.IncomingMessage, response: http.ServerResponse) => void;

function servePort(
  port: BoundPort,
  handler: (request: ServedRequest) => void,
  {
    tls,
    limits,
    onLimit,
  }: { readonly tls: PeerTls | undefined; readonly limits: ConnectionLimits; readonly onLimit: PeerLimitListener },
): Listener {
  const signs = new SignsOfLife();
  const serve: Handler = serializePipelined(
    (incoming, response) => {
      response.socket?.setNoDelay(true);
      if (!signs.handle(incoming, response)) handler(served(incoming, response, { onLimit, signs }));
    },
    (socket) => onLimit("pipelined-requests", socket.remoteAddress ?? ""),
  );
  const options: http.ServerOptions = {
    maxHeaderSize: headBytesMax,
    headersTimeout: limits.headersTimeoutMs,
    keepAliveTimeout: limits.keepAliveTimeoutMs,
    connectionsCheckingInterval: limits.checkIntervalMs,
    // A snapshot may take hours: whoever reads a body sees to it that it goes on.
    requestTimeout: 0,
  };
  const server = http.createServer(options, serve);
  const serveSocket = (socket: Socket): void => {
    const address = socket.remoteAddress ?? "";
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      const limit = limitsByCode.get(code);
      if (limit !== undefined) onLimit(limit, address);
    });
    server.emit("connection", socket);
  };
  const acceptor =
    tls &&
    new TlsAcceptor({ tls: () => tls.server(), guard: tls.guard, protocols: ["http/1.1"], onLimit }, serveSocket);
  // Its limits are looked after from the moment a server listens, which this one never does by itself.
  server.emit("listening");
  const sockets = new Set<Socket>();
  openSockets.set(port, sockets);
  port.serve((socket) => {
    if (sockets.size >= connectionsMax) {
      onLimit("peer-connections", socket.remoteAddress ?? "");
      socket.destroy();
      return;
    }
    enableKeepAlive(socket);
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    if (acceptor === undefined) serveSocket(socket);
    else acceptor.accept(socket);
  });
  return {
    async close() {
      for (const socket of sockets) socket.destroy();
      await port.close();
      server.close();
    },
  };
}

function flatten(headers: http.IncomingHttpHeaders): Record<string, string> {
  const flat: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) flat[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return flat;
}
