/** A client's connection to one server. It never reconnects: the caller makes a new channel for that. */
import { Buffer } from "node:buffer";
import type { NetConnectOpts, OnReadOpts, Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { StatusCode } from "../call.js";
import type { CallOpener, ClientCall, ClientCallOptions, ClientReceiver } from "../client-call.js";
import { ClientConnection } from "../core/client-connection.js";
import { connectTimeoutReason } from "../core/connection-timeouts.js";
import { GrpcClientCall } from "../core/grpc-client-call.js";
import { type ConnectionLimits, clientLimits } from "../core/limits.js";
import { type DialTls, dial } from "./dial.js";
import { type LongTimer, setLongTimeout } from "./long-timer.js";
import { nodeGunzip } from "./node-gunzip.js";
import { NodeTimers } from "./node-timers.js";
import { nodeChunkPool, SocketDriver } from "./socket-driver.js";

/**
 * *idle*: not connected yet. *connecting*: calls may be made and wait. *ready*: the server has responded. *draining*:
 * open calls continue, new ones are refused. *closed*: for good.
 */
export type ChannelState = "idle" | "connecting" | "ready" | "draining" | "closed";

export interface ChannelOptions {
  /** `{ host, port }`, or `{ path }` of a unix socket. */
  readonly target: NetConnectOpts;
  /** Over TLS, with these options. */
  readonly tls?: DialTls;
  /** `:authority` of the calls; default `host:port`, or "localhost" for a unix socket. */
  readonly authority?: string;
  readonly userAgent?: string;
  /** Differences from `clientLimits`. */
  readonly limits?: Partial<ConnectionLimits>;
  /** Until the server's SETTINGS have come. Default 20 s. */
  readonly connectTimeoutMs?: number;
  /** The connection alone does not keep the process alive, even while calls are open. */
  readonly background?: boolean;
  /** Called at every change, with the reason where there is one. */
  readonly onState?: (state: ChannelState, why: string) => void;
}

/** The most that is read from the socket at once. */
const readBytesMax = 256 * 1024;

/** All channels of the process share one timer wheel. */
let sharedTimers: NodeTimers | undefined;

export class GrpcChannel implements CallOpener {
  readonly #options: ChannelOptions;
  readonly #timers: NodeTimers;
  readonly #client: ClientConnection;
  #state: ChannelState = "idle";
  #why = "";
  #socketError: Error | undefined;
  #socket: Socket | undefined;
  #driver: SocketDriver | undefined;
  #connectTimeout: LongTimer | undefined;
  #waiters: { resolve: () => void; reject: (error: Error) => void }[] = [];

  constructor(options: ChannelOptions) {
    this.#options = options;
    sharedTimers ??= new NodeTimers();
    this.#timers = sharedTimers;
    this.#timers.now();
    const connectTimeoutMs = options.connectTimeoutMs ?? 20_000;
    this.#client = new ClientConnection(
      {
        scheme: options.tls === undefined ? "http" : "https",
        authority: options.authority ?? defaultAuthority(options.target),
        userAgent: options.userAgent ?? "grpc-etcd-ts/2.0.0",
        limits: { ...clientLimits, prefaceTimeoutMs: connectTimeoutMs, ...options.limits },
        pool: nodeChunkPool,
        timers: this.#timers.wheel,
        gunzip: nodeGunzip,
      },
      {
        onOutput: () => this.#driver?.wake(),
        onReady: () => this.#setState("ready", ""),
        onGoAway: (why) => this.#setState("draining", why),
        onOver: (why) => this.#setState("closed", why),
      },
    );
  }

  get state(): ChannelState {
    return this.#state;
  }

  /** Why the channel is draining or closed. */
  get why(): string {
    return this.#why;
  }

  /** What the socket failed with before there was a connection, as Node gave it. */
  get socketError(): Error | undefined {
    return this.#socketError;
  }

  /** Begins to connect; resolves when the server has responded, rejects with the reason when it will not. */
  connect(): Promise<void> {
    if (this.#state === "idle") this.#start();
    if (this.#state === "ready") return Promise.resolve();
    if (this.#state !== "connecting") return Promise.reject(new Error(this.#why));
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** Starts a call, and connects first if the channel is idle. */
  open(path: string, options: ClientCallOptions, receiver: ClientReceiver): ClientCall {
    if (this.#state === "idle") this.#start();
    if (this.#state === "connecting" || this.#state === "ready") {
      this.#timers.now();
      return this.#client.open(path, options, receiver);
    }
    const { connection } = this.#client;
    const call = new GrpcClientCall({ connection, timers: this.#timers.wheel, gunzip: undefined }, options, receiver);
    const status = { code: StatusCode.unavailable, message: this.#why || "the connection is draining" };
    call.fail(status, true);
    return call;
  }

  /** Opens no new calls, lets the open ones finish, then closes. */
  drain(): void {
    if (this.#state === "idle") this.close();
    if (this.#state === "closed") return;
    this.#setState("draining", "the connection is draining");
    this.#client.connection.drain();
  }

  /** Closes at once; open calls end with UNAVAILABLE. */
  close(): void {
    this.#client.connection.close("the connection is closed");
  }

  #start(): void {
    this.#setState("connecting", "");
    // Calls may be made from now on; what they send waits for the socket.
    this.#client.connection.start();
    const { target, tls, background = false } = this.#options;
    const socket = dial({ ...target, onread: this.#reading() }, tls && { ALPNProtocols: ["h2"], ...tls });
    this.#socket = socket;
    if (background) socket.unref();
    const timeoutMs = this.#options.connectTimeoutMs ?? 20_000;
    this.#connectTimeout = setLongTimeout(() => this.#fail(connectTimeoutReason), timeoutMs, { background });
    // The driver reports errors itself once it has the socket.
    const onEarlyError = (error: Error): void => {
      this.#socketError = error;
      this.#fail(`connection error: ${messageOf(error)}`);
    };
    socket.on("error", onEarlyError);
    socket.on("close", () => this.#fail("connection closed before the server responded"));
    socket.once(tls === undefined ? "connect" : "secureConnect", () => {
      // A server that is not trusted: the error follows.
      if (socket.destroyed) return;
      socket.off("error", onEarlyError);
      if (tls !== undefined && (socket as TLSSocket).alpnProtocol !== "h2") {
        this.#fail("the server did not agree to speak HTTP/2");
        return;
      }
      if (this.#state === "closed") return;
      this.#driver = new SocketDriver(socket, this.#client.connection, this.#timers);
      this.#driver.start(undefined);
    });
  }

  /**
   * All reads use one buffer, because V8 collects its whole heap after every few tens of megabytes of new ones. Node
   * ignores this for a socket that is layered on another, as in a tunnel. The driver then gets its `data` events.
   */
  #reading(): OnReadOpts {
    // Bun passes a buffer of its own.
    const callback = (sizeBytes: number, { buffer, byteOffset }: Uint8Array): boolean => {
      // A server that was refused after its handshake has no driver.
      if (this.#driver === undefined) return true;
      try {
        this.#client.connection.receive(new Uint8Array(buffer, byteOffset, sizeBytes), this.#timers.now());
      } catch (error) {
        // The connection's state may be inconsistent.
        this.#socket?.destroy();
        throw error;
      }
      return true;
    };
    // It is not cleared, so the part that no read reaches takes no memory.
    return { buffer: Buffer.allocUnsafeSlow(readBytesMax), callback };
  }

  #fail(why: string): void {
    this.#client.connection.lost(why);
    this.#socket?.destroy();
  }

  #setState(state: ChannelState, why: string): void {
    if (this.#state === state || this.#state === "closed") return;
    this.#state = state;
    this.#why = why;
    if (state !== "connecting") this.#connectTimeout?.cancel();
    if (state === "closed" && this.#driver === undefined) this.#socket?.destroy();
    this.#options.onState?.(state, why);
    if (state === "connecting") return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { resolve, reject } of waiters) {
      if (state === "ready") resolve();
      else reject(new Error(why));
    }
  }
}

/** A host with several addresses fails with an error for each, and an empty text for all. */
function messageOf(error: Error): string {
  return error instanceof AggregateError ? error.errors.map(messageOf).join(", ") : error.message;
}

function defaultAuthority(target: NetConnectOpts): string {
  if (!("port" in target)) return "localhost";
  const host = target.host ?? "localhost";
  return `${host.includes(":") ? `[${host}]` : host}:${target.port}`;
}
