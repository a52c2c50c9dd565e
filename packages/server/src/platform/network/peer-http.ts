/**
 * Member to member traffic over Node's HTTP/1.1: keep-alive connections for posts, one connection per stream, no
 * redirects followed.
 */

import { once } from "node:events";
import http from "node:http";
import { Agent as TlsAgent, request as tlsRequest } from "node:https";
import type { Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import {
  type BoundPort,
  enableKeepAlive,
  type LimitName,
  serializePipelined,
  TlsAcceptor,
  type TlsGuard,
} from "@etcd-ts/grpc";
import {
  canonicalAddress,
  clearTimeout,
  type DialTls,
  httpDialer,
  setImmediate,
  setLongTimeout,
  setTimeout,
  timerDelayMaxMs,
  wasChainRefused,
  wasChainRefusedByAlert,
} from "@etcd-ts/grpc/internal";
import { parseUrl } from "@etcd-ts/store";
import type { Listener, Network, PeerStream, PostRequest, PostResponse, ServedBody, ServedRequest } from "../../env.js";
import type { ClientLimit } from "../../refusal.js";
import { handshakeFault } from "../../tls/handshake-faults.js";
import { ChunkWriter } from "./chunk-writer.js";
import { connectTo, openStream } from "./peer-stream.js";
import { bindUrl, isOverTls } from "./ports.js";

/** Certificates of the two roles; asked for at each connection, so that they can be rotated. */
export interface PeerTls {
  client(): DialTls;
  /** The same object while nothing has changed. */
  server(): TlsOptions;
  readonly guard: TlsGuard;
}

const headerBytesMax = 16 * 1024;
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

/** The errors with which `node:http` closes a connection that has reached a limit. */
const limitsByCode: ReadonlyMap<unknown, LimitName> = new Map([
  ["HPE_HEADER_OVERFLOW", "header-size"],
  ["ERR_HTTP_REQUEST_TIMEOUT", "request-timeout"],
]);

function flatten(headers: http.IncomingHttpHeaders): Record<string, string> {
  const flat: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) flat[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return flat;
}

const agentOptions = { keepAlive: true, maxFreeSockets: 8 };

interface Agents {
  readonly http: http.Agent;
  readonly https: TlsAgent;
}

/** The URL of a unix socket has no place for a path: it ends where what the peer protocol asks for begins. */
const socketUrl = /^(unixs?):(?:\/\/)?(.+)(\/(?:raft|members|version|leases|downgrade)(?:[/?].*)?)$/;

interface Place {
  /** As HTTP has it. */
  readonly url: string;
  readonly isSecure: boolean;
  /** For a unix socket. */
  readonly socketPath?: string;
}

function placeOf(url: string): Place {
  const [, scheme, socketPath, target] = socketUrl.exec(url) ?? [];
  if (socketPath === undefined) return { url, isSecure: url.startsWith("https:") };
  const isSecure = scheme === "unixs";
  return { url: `${isSecure ? "https" : "http"}://localhost${target}`, isSecure, socketPath };
}

function request(options: Pick<PostRequest, "url" | "method" | "headers">, agents: Agents): http.ClientRequest {
  const common = { method: options.method, headers: options.headers, maxHeaderSize: headerBytesMax };
  const { url, isSecure, ...socket } = placeOf(options.url);
  const outgoing = isSecure
    ? tlsRequest(url, { ...common, ...socket, agent: agents.https })
    : http.request(url, { ...common, ...socket, agent: agents.http });
  // A connection reset during the response also emits an error on the request, which nobody awaits by then. The
  // response itself ends with an error.
  outgoing.on("error", () => {});
  return outgoing;
}

async function responseTo(outgoing: http.ClientRequest): Promise<http.IncomingMessage> {
  const [incoming] = (await once(outgoing, "response")) as [http.IncomingMessage];
  return incoming;
}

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

function limitConnecting(outgoing: http.ClientRequest | Socket, timeoutMs: number): void {
  const check = (): void => {
    const socket = outgoing instanceof http.ClientRequest ? outgoing.socket : outgoing;
    if (socket?.connecting === true) outgoing.destroy(new Error(`no connection in ${timeoutMs} ms`));
  };
  // An event loop that was blocked first handles what has arrived meanwhile.
  const timer = setTimeout(() => setImmediate(check), timeoutMs);
  outgoing.once("close", () => clearTimeout(timer));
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

function served(
  incoming: http.IncomingMessage,
  response: http.ServerResponse,
  onLimit: PeerLimitListener,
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
    showLife: () => response.writeProcessing(),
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
        write: (bytes) => written(response.write(bytes)),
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
  const agents: Agents = {
    http: Object.assign(new http.Agent(agentOptions), { createConnection: httpDialer() }),
    https: Object.assign(new TlsAgent(agentOptions), { createConnection: httpDialer(() => tls?.client() ?? {}) }),
  };
  const onLimit: PeerLimitListener = (limit, address) => limitListeners.get(network)?.(limit, address);
  const network: Network = {
    post: (options) => sendPost(options, agents).catch(throwInGoWords),

    async openStream(options): Promise<PeerStream> {
      const { url, isSecure, socketPath } = placeOf(options.url);
      const place = { url: new URL(url), tls: isSecure ? (tls?.client() ?? {}) : undefined, socketPath };
      const connection = connectTo(place);
      const letGo = limited(connection.socket, options);
      if (options.connectTimeoutMs !== undefined) limitConnecting(connection.socket, options.connectTimeoutMs);
      return openStream(connection, place, options.headers).catch(throwInGoWords).finally(letGo);
    },

    serve: async (text, handler) => {
      const url = parseUrl(text);
      if (url.kind === "invalid") throw new Error(url.message);
      const port = ports.get(text) ?? (await bindUrl(url.url));
      return servePort(port, handler, { tls: isOverTls(url.url) ? tls : undefined, limits, onLimit });
    },
  };
  return network;
}

/** A peer's TLS alert is logged as `remote error: tls: ...`, which operators search for. */
function throwInGoWords(error: unknown): never {
  const reason = error instanceof Error ? /:([^:]* alert [^:]*):/.exec(error.message)?.[1] : undefined;
  throw reason === undefined
    ? error
    : new Error(handshakeFault(Object.assign(new Error(), { reason })), { cause: error });
}

/** A member that joins asks each peer only once, so a request is repeated with the other certificate chain. */
function sendPost(options: PostRequest, agents: Agents): Promise<PostResponse> {
  const outgoing = request(options, agents);
  return exchange(outgoing, options).catch((error: unknown) => {
    const isWhole = options.body === undefined || options.body instanceof Uint8Array;
    const wasRefused = options.method === "GET" ? wasChainRefused : wasChainRefusedByAlert;
    if (!isWhole || !wasRefused(outgoing.socket, error)) throw error;
    return exchange(request(options, agents), options);
  });
}

async function exchange(outgoing: http.ClientRequest, options: PostRequest): Promise<PostResponse> {
  const letGo = limited(outgoing, options);
  if (options.connectTimeoutMs !== undefined) limitConnecting(outgoing, options.connectTimeoutMs);
  // After an early response the connection may break while the body is still being sent.
  outgoing.on("error", () => outgoing.destroy());
  if (options.onSign !== undefined) outgoing.on("information", options.onSign);
  // Read at once: Node discards an unread response when the request is destroyed.
  const responded = responseTo(outgoing).then(async (incoming) => ({
    status: incoming.statusCode ?? 0,
    headers: flatten(incoming.headers),
    body: await collect(incoming, options.responseBytesMax),
  }));
  const sent = sendBody(outgoing, options).catch((error: unknown) => {
    // The peer must not wait for the rest.
    outgoing.destroy();
    throw error;
  });
  try {
    const [response] = await Promise.all([responded, sent]);
    return response;
  } finally {
    letGo();
  }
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
  const serve: Handler = serializePipelined(
    (incoming, response) => {
      response.socket?.setNoDelay(true);
      handler(served(incoming, response, onLimit));
    },
    (socket) => onLimit("pipelined-requests", socket.remoteAddress ?? ""),
  );
  const options: http.ServerOptions = {
    maxHeaderSize: headerBytesMax,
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
