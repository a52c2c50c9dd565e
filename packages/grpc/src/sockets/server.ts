/** A gRPC server on Node's sockets: TCP, unix sockets and TLS; HTTP/1.1 on the same port goes to `node:http`. */

import { randomInt } from "node:crypto";
import type { Server as HttpServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import type { TLSSocket, TlsOptions } from "node:tls";
import type { OnError, ServiceTable } from "../call.js";
import type { Http2Connection } from "../core/connection.js";
import { type GrpcServices, grpcServices } from "../core/grpc-request.js";
import { type ConnectionLimits, type LimitName, serverLimits } from "../core/limits.js";
import { ErrorCode } from "../core/protocol.js";
import { ServerConnection } from "../core/server-connection.js";
import type { UploadBudget } from "../core/upload-budget.js";
import type { HttpHandler } from "../http.js";
import type { ResponseGate, ResponseHolder } from "../response-gate.js";
import { BoundPort, backlog, type PortPlace } from "./bound-port.js";
import { ConnectionPlaces, type PlacesObserver, type TrackedConnection } from "./connection-places.js";
import { closeGradually } from "./gradual-close.js";
import { createHttp1Server } from "./http1.js";
import { Http1Connection } from "./http1-connection.js";
import { enableKeepAlive } from "./keep-alive.js";
import { nodeGunzip } from "./node-gunzip.js";
import { NodeTimers } from "./node-timers.js";
import { peerOf } from "./peer.js";
import { detectProtocol } from "./preface.js";
import { ReadProgress } from "./read-progress.js";
import { clearTimeout, setTimeout } from "./real-timers.js";
import { refuseHttp2 } from "./refusal.js";
import { nodeChunkPool, SocketDriver } from "./socket-driver.js";
import { TlsAcceptor, type TlsGuard, type TlsSource } from "./tls-acceptor.js";

export interface GrpcServerOptions {
  /** The methods served. */
  readonly services: ServiceTable;
  /** Takes every request that is not gRPC, over HTTP/1.1 and HTTP/2; without it they are refused. */
  readonly http?: HttpHandler;
  /** Differences from `serverLimits`. */
  readonly limits?: Partial<ConnectionLimits>;
  /**
   * The limit on the connections of all listeners together. At the limit, a new connection replaces the one that has
   * been idle longest, or is closed at once if none is idle. Default 10 000.
   */
  readonly connectionsMax?: number;
  /** The limit on connections from one IP address; more are closed at once. Default 0: no separate limit. */
  readonly connectionsPerAddressMax?: number;
  /** Notified of connections that were dismissed or refused. */
  readonly placesObserver?: PlacesObserver;
  /** The limit on a listener's concurrent TLS handshakes. A new one beyond it evicts the oldest. Default 512. */
  readonly handshakesMax?: number;
  /** Default 10 s. */
  readonly handshakeTimeoutMs?: number;
  /** Counts the bytes that are held for clients. While it keeps others waiting, clients that do not read are closed. */
  readonly responseGate?: ResponseGate;
  /** Limits the incomplete messages of all connections together. */
  readonly partialMessages?: UploadBudget | undefined;
  /** Called whenever a client reaches a limit, with the client's IP address. */
  readonly onLimit?: (limit: LimitName, address: string) => void;
  /**
   * Receives exceptions from handlers and elsewhere, each of which ends a call or a connection. Default: a process
   * warning.
   */
  readonly onError?: OnError;
  /**
   * While it gives a reason, ports that serve gRPC refuse HTTP/2 and go on serving HTTP/1.1, and calls that fail end with
   * UNAVAILABLE. `dismissRefused` ends the connections that are open.
   */
  readonly refusal?: () => string | undefined;
  /** It needs `http`. */
  readonly adminRoute?: AdminRoute | undefined;
}

/** One path that is served over HTTP/1.1 on every port, even on those that otherwise serve only gRPC. */
export interface AdminRoute {
  readonly path: string;
  readonly handler: HttpHandler;
}

/** How a port is served. */
export interface PortService {
  /** Over TLS. */
  readonly tls?: TlsOptions | TlsSource;
  readonly guard?: TlsGuard;
  /** With `tls`: clients that begin without a handshake are also served, in plain text. */
  readonly takesPlain?: boolean;
  /** What is served there; default both. */
  readonly only?: "grpc" | "http";
}

/** Where to listen, and how. */
export type ListenTarget = PortPlace & PortService;

/** A connection whose protocol is still unknown counts as idle once it has been silent for this long. */
const silenceMs = 1000;

const allProtocols = ["h2", "http/1.1"];
const http1Only = ["http/1.1"];

const noServices = grpcServices(new Map());

const stopping = "the server is stopping";

export class GrpcServer {
  readonly #services: GrpcServices;
  readonly #http: HttpHandler | undefined;
  readonly #http1: HttpServer | undefined;
  /** It is for the ports that serve only gRPC. */
  readonly #adminHttp1: HttpServer | undefined;
  readonly #limits: ConnectionLimits;
  readonly #options: GrpcServerOptions;
  readonly #onError: OnError;
  readonly #timers: NodeTimers;
  readonly #responseGate: ResponseGate | undefined;
  readonly #places: ConnectionPlaces;
  readonly #ports: Set<BoundPort> = new Set();
  readonly #acceptors: Set<TlsAcceptor> = new Set();
  readonly #clients: Set<Client> = new Set();
  readonly #holderProgress: WeakMap<ResponseHolder, ReadProgress> = new WeakMap();
  /** Seeds the hash tables of stream ids, which clients choose. */
  readonly #seed = randomInt(2 ** 32);
  #onIdle: (() => void) | undefined;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    this.#services = grpcServices(options.services);
    this.#http = options.http;
    this.#limits = { ...serverLimits, ...options.limits };
    this.#onError = options.onError ?? warn;
    this.#timers = new NodeTimers(this.#onError);
    this.#places = new ConnectionPlaces({
      max: options.connectionsMax ?? 10_000,
      perAddressMax: options.connectionsPerAddressMax ?? 0,
      observer: options.placesObserver,
      now: () => this.#timers.now(),
    });
    this.#responseGate = options.responseGate;
    if (this.#responseGate !== undefined) this.#responseGate.onStuck = () => this.#closeStalled();
    const { http, adminRoute } = options;
    const serverOf = (others: HttpHandler): HttpServer =>
      createHttp1Server(withAdminRoute(adminRoute, others), this.#limits, this.#onError);
    this.#http1 = http && serverOf(http);
    this.#adminHttp1 = adminRoute && serverOf((exchange) => exchange.abort());
  }

  /** Open connections of all kinds, except those whose TLS handshake is in progress. */
  get connectionCount(): number {
    return this.#places.count;
  }

  get connectionUse(): ConnectionPlaces["use"] {
    return this.#places.use;
  }

  /** Starts listening; rejects with the system's error. The result is the address bound. */
  async listen(target: ListenTarget): Promise<AddressInfo | string> {
    const onSocket = this.acceptorOf(target);
    const port = await BoundPort.bind(target);
    this.#ports.add(port);
    port.serve(onSocket);
    return port.address;
  }

  /**
   * Serves a port's connections, including those that already wait there. Throws if there is no certificate for `tls`.
   */
  serve(port: BoundPort, service: PortService = {}): void {
    const onSocket = this.acceptorOf(service);
    this.#ports.add(port);
    port.serve(onSocket);
  }

  /** Serves one connected socket; a TLS socket when its handshake is done. */
  accept(socket: Socket, only?: PortService["only"]): void {
    socket.on("error", () => socket.destroy());
    enableKeepAlive(socket);
    const client = new Client(socket, this.#timers, only);
    if (!this.#places.take(client)) {
      socket.destroy();
      return;
    }
    this.#clients.add(client);
    socket.on("close", () => this.#onClosed(client));
    if ((socket as Partial<TLSSocket>).alpnProtocol === "h2") {
      this.#serveHttp2(client, undefined);
      return;
    }
    detectProtocol(socket, this.#limits.prefaceTimeoutMs, (protocol, received) => {
      if (protocol === "http2") this.#serveHttp2(client, received);
      else this.#serveHttp1(client, received);
    });
  }

  /** Ends the open connections that would be refused now. */
  dismissRefused(): void {
    for (const { http2, only } of this.#clients) {
      const why = http2 && this.#refusalAt(only);
      if (why !== undefined) http2?.dismiss(why);
    }
  }

  /**
   * Stops listening, lets open calls finish for `graceMs` and closes what is left. Resolves when every socket is
   * closed. May be called again with a shorter time.
   */
  async close(graceMs: number): Promise<void> {
    const closed = [...this.#ports].map((port) => port.close());
    for (const acceptor of this.#acceptors) acceptor.close();
    for (const client of this.#clients) {
      client.connection?.drain();
      client.http1?.drain();
      if (client.protocol === undefined) client.destroy();
    }
    const deadline = setTimeout(() => this.#closeAll(), graceMs);
    await this.#idle();
    clearTimeout(deadline);
    await Promise.all(closed);
    this.#timers.stop();
    this.#http1?.close();
    this.#adminHttp1?.close();
  }

  /**
   * As `close`, for a server whose clients can resume their streams at another one. If many connections have nothing but
   * such streams, they are closed a few at a time before the end.
   */
  async closeGradually(graceMs: number): Promise<void> {
    const stop = closeGradually<Http2Connection>({
      graceMs,
      now: () => this.#timers.now(),
      movable: () =>
        [...this.#clients].flatMap(({ connection }) => (connection?.hasOnlyClientStreams ? connection : [])),
      close: (connection) => connection.close(stopping),
    });
    await this.close(graceMs).finally(stop);
  }

  #refusalAt(only: PortService["only"]): string | undefined {
    return only === "http" ? undefined : this.#options.refusal?.();
  }

  /** Returns what takes the connections of a port. Unlike `serve`, it leaves the port open at `close`. */
  acceptorOf({ tls, guard, takesPlain = false, only }: PortService): (socket: Socket) => void {
    const accept = (socket: Socket): void => this.accept(socket, only);
    if (tls === undefined) return accept;
    const { handshakesMax, handshakeTimeoutMs, onLimit } = this.#options;
    const isRefusing = (): boolean => this.#refusalAt(only) !== undefined;
    // Browsers offer both protocols, and gRPC clients only HTTP/2.
    const protocols = (): readonly string[] => (isRefusing() ? http1Only : allProtocols);
    const onPlain = takesPlain ? accept : undefined;
    // Waiting connections hold files too, so the ports share half of the places that are left.
    const waitingMax = (): number => Math.min(backlog, this.#places.freeCount / (2 * this.#acceptors.size));
    const acceptor = new TlsAcceptor(
      { tls, guard, protocols, isRefusing, handshakesMax, waitingMax, handshakeTimeoutMs, onPlain, onLimit },
      accept,
    );
    this.#acceptors.add(acceptor);
    // Check the connection limit before the handshake, which is the most expensive step.
    return (socket) => {
      if (this.#places.mayTake(socket.remoteAddress ?? "")) acceptor.accept(socket);
      else socket.destroy();
    };
  }

  #serveHttp2(client: Client, received: Uint8Array | undefined): void {
    const { socket } = client;
    const why = this.#refusalAt(client.only);
    if (why !== undefined) return refuseHttp2(socket, why);
    this.#timers.now();
    const http2 = new ServerConnection(
      {
        services: client.only === "http" ? noServices : this.#services,
        http: client.only === "grpc" ? undefined : this.#http,
        limits: this.#limits,
        pool: nodeChunkPool,
        timers: this.#timers.wheel,
        gunzip: nodeGunzip,
        peer: peerOf(socket),
        seed: this.#seed,
        onError: this.#onError,
        refusal: this.#options.refusal,
        partialMessages: this.#options.partialMessages,
        ...(this.#responseGate && { load: this.#responseGate }),
      },
      {
        onOutput: () => driver.wake(),
        onOver: () => undefined,
        onLimit: (limit) => this.#options.onLimit?.(limit, client.address),
      },
    );
    const { connection } = http2;
    const driver = new SocketDriver(socket, connection, this.#timers, this.#onError);
    client.protocol = "http2";
    client.http2 = http2;
    connection.start();
    driver.start(received);
    if (this.#onIdle !== undefined) connection.drain();
  }

  #serveHttp1(client: Client, received: Buffer): void {
    const server = client.only === "grpc" ? this.#adminHttp1 : this.#http1;
    if (server === undefined) {
      client.destroy();
      return;
    }
    client.protocol = "http1";
    client.http1 = new Http1Connection(client.socket, received, {
      headersTimeoutMs: this.#limits.headersTimeoutMs,
      now: () => this.#timers.now(),
      onLimit: (limit) => this.#options.onLimit?.(limit, client.address),
    });
    server.emit("connection", client.http1);
  }

  /** Of the clients that do not read, closes the one for which most is held. */
  #closeStalled(): void {
    let worst: Http2Connection | undefined;
    for (const { connection, progress } of this.#clients) {
      if (connection === undefined || !progress.hasStalled(connection)) continue;
      if (connection.heldBytes > (worst?.heldBytes ?? 0)) worst = connection;
    }
    const holder = this.#worstStalledHolder();
    if (holder !== undefined && holder.heldBytes > (worst?.heldBytes ?? 0)) return holder.evict();
    worst?.reportLimit("unread-responses");
    worst?.fail(ErrorCode.enhanceYourCalm, "too many responses are not read");
  }

  #worstStalledHolder(): ResponseHolder | undefined {
    let worst: ResponseHolder | undefined;
    for (const holder of this.#responseGate?.holders ?? []) {
      const progress = this.#holderProgress.get(holder) ?? new ReadProgress();
      this.#holderProgress.set(holder, progress);
      if (progress.hasStalled(holder) && holder.heldBytes > (worst?.heldBytes ?? 0)) worst = holder;
    }
    return worst;
  }

  #onClosed(client: Client): void {
    this.#places.leave(client);
    this.#clients.delete(client);
    if (this.#clients.size === 0) this.#onIdle?.();
  }

  async #idle(): Promise<void> {
    if (this.#clients.size === 0) return;
    await new Promise<void>((resolve) => {
      const before = this.#onIdle;
      this.#onIdle = () => {
        before?.();
        resolve();
      };
    });
  }

  #closeAll(): void {
    // HTTP/2 connections get a GOAWAY and close soon. The others are closed at once.
    for (const client of this.#clients) {
      if (client.connection === undefined) client.destroy();
      else client.connection.close(stopping);
    }
  }
}

/** One connection, as `ConnectionPlaces` tracks it. */
class Client implements TrackedConnection {
  readonly socket: Socket;
  readonly address: string;
  /** Undefined until the client's first bytes have shown its protocol. */
  protocol: "http1" | "http2" | undefined;
  /** Set once the client speaks HTTP/2. */
  http2: ServerConnection | undefined;
  /** Set once it speaks HTTP/1.1. */
  http1: Http1Connection | undefined;
  readonly progress: ReadProgress = new ReadProgress();
  readonly only: PortService["only"];
  readonly #timers: NodeTimers;
  readonly #acceptedMs: number;

  constructor(socket: Socket, timers: NodeTimers, only: PortService["only"]) {
    this.socket = socket;
    this.only = only;
    this.address = socket.remoteAddress ?? "";
    this.#timers = timers;
    this.#acceptedMs = timers.now();
  }

  get connection(): Http2Connection | undefined {
    return this.http2?.connection;
  }

  get idleSinceMs(): number | undefined {
    if (this.connection !== undefined) return this.connection.idleSinceMs;
    if (this.http1 !== undefined) return this.http1.idleSinceMs;
    if (this.#timers.wheel.nowMs - this.#acceptedMs < silenceMs) return undefined;
    // A connection that has sent nothing is dismissed before all others.
    return this.#acceptedMs - Number.MAX_SAFE_INTEGER / 2;
  }

  dismiss(): void {
    if (this.http1 !== undefined) this.http1.drain();
    else if (this.connection === undefined) this.destroy();
    else this.connection.close("another client needs the place");
  }

  destroy(): void {
    this.socket.destroy();
  }
}

function withAdminRoute(route: AdminRoute | undefined, others: HttpHandler): HttpHandler {
  return route === undefined
    ? others
    : (exchange) => (exchange.target === route.path ? route.handler : others)(exchange);
}

function warn(error: unknown): void {
  process.emitWarning(error instanceof Error ? (error.stack ?? error.message) : String(error), "GrpcServerWarning");
}
