/**
 * Connections over sockets: one for each endpoint, used round-robin while ready. A connection that ends is made again
 * after a growing pause, for as long as the client lives.
 */

import { clientTlsSource, type DialTls, GrpcChannel, isRefusalText } from "@etcd-ts/grpc";
import { type Endpoint, parseEndpoint, shownEndpoint } from "./endpoint.js";
import { abortReason, closedError, deadlineError, UnreachableError } from "./errors.js";
import type { CancelSignal, ClientClock, Connection, Timer, Transport } from "./transport.js";

/** TLS as users set it up. Certificates and keys are PEM. */
export interface TlsOptions {
  /** Trusted certificates, be they roots or intermediates; default: those of the system and of Node. */
  readonly ca?: string | Uint8Array | undefined;
  /** The client's own certificate and its key, when the server asks for one. */
  readonly cert?: string | Uint8Array | undefined;
  readonly key?: string | Uint8Array | undefined;
  /**
   * Paths of files that take the place of `ca`, `cert` and `key`. They are read again for each new connection, so
   * rotated certificates are picked up.
   */
  readonly caFile?: string | undefined;
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** Refuses a server whose certificate has its name in the common name only, as Go does. Default false. */
  readonly requireSubjectAltName?: boolean | undefined;
  /** The name the server's certificate must have; default: the endpoint's host. */
  readonly serverName?: string | undefined;
  /** Accepts any server certificate. For tests only. */
  readonly insecureSkipVerify?: boolean | undefined;
}

/** Where the servers are and how they are reached; times are milliseconds, sizes bytes. */
export interface SocketTransportOptions {
  readonly endpoints: readonly string[];
  readonly tls?: TlsOptions | undefined;
  readonly clock: ClientClock;
  /** One attempt to connect may take this many milliseconds. */
  readonly dialTimeoutMs: number;
  /** Calls wait although no server has ever been reached. */
  readonly waitForReady: boolean;
  /** Without `waitForReady`, calls wait this long for a server that does not listen yet. The default is 0. */
  readonly startWaitMs?: number;
  /** A PING goes out after this many milliseconds without traffic while calls are open; 0 means never. */
  readonly keepaliveTimeMs: number;
  /** The connection is given up when nothing comes within this many milliseconds after the PING. */
  readonly keepaliveTimeoutMs: number;
  readonly receiveMessageBytesMax?: number | undefined;
  readonly sendMessageBytesMax?: number | undefined;
  /** Called when an endpoint is connected, and when none is; `detail` then says what each failed with. */
  readonly onStatus?: ((status: "connected" | "disconnected", detail: string) => void) | undefined;
}

/**
 * Pause before the first new attempt; it grows up to the maximum. Source: grpc/grpc doc/connection-backoff.md,
 * shortened.
 */
const backoffMs = 100;
const backoffMaxMs = 5_000;
const backoffFactor = 1.6;
/** A working connection is replaced at most once in this time on average, and at most twice in a row. */
const redialIntervalMs = 250;

/** How a connection ends when the server refuses the client's certificate. */
const refusalSigns =
  /alert (unknown ca|bad certificate|handshake failure)|peer closed|ECONNRESET|EPIPE|before the server responded/;

/** How an attempt ends when the server may only be down for now. */
const outageSigns = /behind a proxy|ECONNREFUSED|ENOENT|E(HOST|NET)UNREACH/;

interface Waiter {
  readonly resolve: (connection: Connection) => void;
  readonly reject: (error: unknown) => void;
}

export class SocketTransport implements Transport {
  readonly #options: SocketTransportOptions;
  /** Holds one server for each endpoint. Other servers that `connectTo` has reached are in `#others`. */
  #servers: Server[];
  readonly #others: Map<string, Server> = new Map();
  readonly #waiters: Set<Waiter> = new Set();
  readonly #tls: () => DialTls;
  #serverIndex = 0;
  /** Whether a server has ever been reached. Calls then wait for one, because servers get restarted. */
  #wasReady = false;
  /** The time at which the current series of failed attempts began. No call has been told of these failures yet. */
  #downSinceMs: number | undefined;
  #closed = false;

  /** Throws TypeError for an invalid endpoint. */
  constructor(options: SocketTransportOptions) {
    if (options.endpoints.length === 0) throw new TypeError("a client needs at least one endpoint");
    this.#options = options;
    this.#tls = clientTlsSource(options.tls);
    // A file that cannot be read is reported now, and not by some later call.
    if (options.tls?.caFile || options.tls?.certFile || options.tls?.keyFile) this.#tls();
    this.#servers = options.endpoints.map((text) => this.#serverOf(text));
  }

  get endpoints(): readonly string[] {
    return this.#servers.map(({ endpoint }) => endpoint.text);
  }

  /** An endpoint is being connected to, and has not failed before. */
  get mayStillConnect(): boolean {
    return this.#servers.some(({ why }) => why === "");
  }

  /** @internal How to reach a member that refuses gRPC, as a quarantined one does, once all endpoints have failed. */
  get refusingMember(): { readonly target: Endpoint["target"]; readonly tls: (() => DialTls) | undefined } | undefined {
    const server = this.mayStillConnect ? undefined : this.#servers.find(({ why }) => isRefusalText(why));
    return server && { target: server.endpoint.target, tls: server.isSecure ? this.#tls : undefined };
  }

  setEndpoints(endpoints: readonly string[]): void {
    if (endpoints.length === 0) throw new TypeError("a client needs at least one endpoint");
    const before = this.#servers;
    this.#servers = endpoints.map(
      (text) => before.find(({ endpoint }) => endpoint.text === text) ?? this.#serverOf(text),
    );
    for (const server of before) if (!this.#servers.includes(server)) server.drain();
    // New endpoints are connected at once: calls need them when an old one stops responding without closing its connection.
    if (this.#wasReady || this.#waiters.size > 0) for (const server of this.#servers) server.start();
  }

  connect(timeoutMs: number | undefined, signal: CancelSignal | undefined): Connection | Promise<Connection> {
    if (this.#closed) return Promise.reject(closedError());
    const ready = this.#nextReady();
    if (ready !== undefined) return ready;
    // The first server to respond is used. Start with a random one, so that programs that make a single call do not all
    // make it at the first endpoint.
    const first = Math.floor(this.#options.clock.random() * this.#servers.length);
    for (const server of [...this.#servers.slice(first), ...this.#servers.slice(0, first)]) server.start();
    return this.#wait(timeoutMs, signal);
  }

  connectTo(endpoint: string): Connection {
    const known = this.#servers.find((server) => server.endpoint.text === endpoint) ?? this.#others.get(endpoint);
    const server = known ?? this.#serverOf(endpoint);
    if (known === undefined) this.#others.set(endpoint, server);
    return server.connection();
  }

  redial(connection: Connection): boolean {
    return this.#servers.find((server) => server.ready() === connection)?.redial() ?? true;
  }

  close(): void {
    this.#closed = true;
    for (const server of [...this.#servers, ...this.#others.values()]) server.close();
    this.#others.clear();
    for (const waiter of this.#waiters) waiter.reject(closedError());
    this.#waiters.clear();
  }

  #nextReady(): Connection | undefined {
    for (let i = 0; i < this.#servers.length; i++) {
      this.#serverIndex = (this.#serverIndex + 1) % this.#servers.length;
      const ready = this.#servers[this.#serverIndex]?.ready();
      if (ready !== undefined) return ready;
    }
    return undefined;
  }

  #wait(timeoutMs: number | undefined, signal: CancelSignal | undefined): Promise<Connection> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined;
      const finish = (): void => {
        timer?.cancel();
        signal?.removeEventListener("abort", onAbort);
        this.#waiters.delete(waiter);
      };
      const onAbort = (): void => waiter.reject(signal === undefined ? undefined : abortReason(signal));
      const waiter: Waiter = {
        resolve: (connection) => {
          finish();
          resolve(connection);
        },
        reject: (error) => {
          finish();
          reject(error);
        },
      };
      this.#waiters.add(waiter);
      if (timeoutMs !== undefined) {
        timer = this.#options.clock.setTimer(timeoutMs, () => {
          // The last attempt's error becomes the cause, because Node's error object says more than its message.
          const failure = this.#servers.findLast(({ socketError }) => socketError !== undefined)?.socketError;
          waiter.reject(deadlineError(this.#whyNotReady(), failure));
        });
      }
      signal?.addEventListener("abort", onAbort);
      if (signal?.aborted === true) onAbort();
    });
  }

  #whyNotReady(): string {
    return this.#servers
      .map(
        ({ endpoint, why }) =>
          `${"path" in endpoint.target ? endpoint.text : shownEndpoint(endpoint.text)}: ${why || "still connecting"}`,
      )
      .join("; ");
  }

  #serverOf(text: string): Server {
    const server = new Server(parseEndpoint(text), this.#options, {
      tls: this.#tls,
      onReady: () => {
        this.#wasReady = true;
        this.#reportStatus();
        for (const waiter of [...this.#waiters]) {
          const ready = this.#nextReady();
          if (ready !== undefined) waiter.resolve(ready);
        }
      },
      onDown: () => this.#onDown(),
    });
    if (this.#closed) server.close();
    return server;
  }

  #reportStatus(): void {
    const { onStatus } = this.#options;
    if (this.#servers.some((server) => server.ready() !== undefined)) onStatus?.("connected", "");
    else if (!this.mayStillConnect) onStatus?.("disconnected", this.#whyNotReady());
  }

  /** A wrong address, port or certificate is reported at once. The next call tries again. */
  #onDown(): void {
    this.#reportStatus();
    if (this.#wasReady || this.#options.waitForReady || !this.#servers.every(({ isDown }) => isDown)) return;
    if (this.#mayBeStarting()) return;
    this.#downSinceMs = undefined;
    const mayComeUp = this.#servers.some(({ why }) => outageSigns.test(why));
    const why = this.#whyNotReady() + (mayComeUp ? "; to wait for a server, connect with waitForReady: true" : "");
    for (const server of this.#servers) server.rest();
    for (const waiter of [...this.#waiters]) waiter.reject(new UnreachableError(why));
  }

  #mayBeStarting(): boolean {
    const { clock, startWaitMs = 0 } = this.#options;
    this.#downSinceMs ??= clock.now();
    const isUnbound = this.#servers.some(({ why }) => /ECONNREFUSED|ENOENT/.test(why));
    return isUnbound && this.#waiters.size > 0 && clock.now() - this.#downSinceMs < startWaitMs;
  }
}

interface ServerOwner {
  /** The TLS options for a new connection. */
  tls(): DialTls;
  onReady(): void;
  /** The connection is lost, or could not be made. */
  onDown(): void;
}

/** One endpoint and its connection. */
class Server {
  readonly endpoint: Endpoint;
  readonly #options: SocketTransportOptions;
  readonly #owner: ServerOwner;
  #channel: GrpcChannel | undefined;
  #timer: Timer | undefined;
  #failures = 0;
  #nextRedialAt = Number.NEGATIVE_INFINITY;
  #over = false;
  /** Says why the last attempt ended. */
  why = "";
  socketError: Error | undefined;

  constructor(endpoint: Endpoint, options: SocketTransportOptions, owner: ServerOwner) {
    this.endpoint = endpoint;
    this.#options = options;
    this.#owner = owner;
  }

  /** The last attempt has failed, and no other is under way. */
  get isDown(): boolean {
    return this.#channel === undefined && this.why !== "";
  }

  /** Stops reconnecting until the next call. */
  rest(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#failures = 0;
  }

  ready(): Connection | undefined {
    return this.#channel?.state === "ready" ? this.#channel : undefined;
  }

  /** Begins to connect, unless it does already or waits to do so again. */
  start(): void {
    if (this.#channel === undefined && this.#timer === undefined && !this.#over) this.#connect();
  }

  /** A connection to call on at once: calls wait while it is being made, and fail with it. */
  connection(): Connection {
    if (this.#channel === undefined) {
      this.#timer?.cancel();
      this.#connect();
    }
    return this.#channel ?? closedConnection;
  }

  redial(): boolean {
    const now = this.#options.clock.now();
    if (now < this.#nextRedialAt) return false;
    this.#nextRedialAt = Math.max(this.#nextRedialAt + redialIntervalMs, now);
    const former = this.#channel;
    // Replaced first, so that the end of the former channel is not reported as an outage.
    this.#connect();
    former?.drain();
    return true;
  }

  drain(): void {
    this.#over = true;
    this.#timer?.cancel();
    this.#channel?.drain();
  }

  close(): void {
    this.#over = true;
    this.#timer?.cancel();
    this.#channel?.close();
  }

  #connect(): void {
    this.#timer = undefined;
    if (this.#over) return;
    const { dialTimeoutMs, keepaliveTimeMs, keepaliveTimeoutMs, receiveMessageBytesMax, sendMessageBytesMax } =
      this.#options;
    const tls = this.isSecure ? this.#owner.tls() : undefined;
    const { target } = this.endpoint;
    let wasReady = false;
    const channel: GrpcChannel = new GrpcChannel({
      target,
      ...("path" in target ? { authority: socketAuthority(target.path) } : {}),
      ...(tls === undefined ? {} : { tls }),
      connectTimeoutMs: dialTimeoutMs,
      background: true,
      limits: {
        keepalive: {
          // The channel's timers need finite delays.
          intervalMs: Math.min(keepaliveTimeMs, Number.MAX_SAFE_INTEGER),
          timeoutMs: Math.min(keepaliveTimeoutMs, Number.MAX_SAFE_INTEGER),
          permitWithoutStream: false,
          minClientIntervalMs: 0,
        },
        ...(receiveMessageBytesMax === undefined ? {} : { receiveMessageBytesMax }),
        ...(sendMessageBytesMax === undefined ? {} : { sendMessageBytesMax }),
      },
      onState: (state, why) => {
        if (this.#channel !== channel) return;
        if (state === "ready") {
          wasReady = true;
          this.#failures = 0;
          this.why = "";
          this.#owner.onReady();
        } else if (state === "draining" || state === "closed") {
          const hasOtherChain = tls?.otherContext !== undefined && !wasReady && this.#failures === 0;
          if (hasOtherChain && !this.#over && refusalSigns.test(why)) this.#connectWithOtherChain();
          else this.#lost(why, wasReady);
        }
      },
    });
    const server = "path" in target ? { address: target.path } : { address: target.host, port: target.port };
    this.#channel = Object.assign(channel, { server });
    // `onState` reports the result.
    channel.connect().catch(() => {});
  }

  /** `dial` sends another chain after a refusal, so the endpoint has not failed before that is refused too. */
  #connectWithOtherChain(): void {
    this.#failures++;
    this.#channel = undefined;
    this.#timer = this.#options.clock.setTimer(0, () => this.#connect());
  }

  #lost(why: string, wasReady: boolean): void {
    this.socketError = this.#channel?.socketError;
    this.#channel = undefined;
    // A connection that has worked was configured correctly, so advice on TLS would mislead.
    this.why = wasReady ? withoutOpensslPlaces(why) : explained(why, { isSecure: this.isSecure });
    if (this.#over) return;
    const { clock } = this.#options;
    const delayMs =
      Math.min(backoffMaxMs, backoffMs * backoffFactor ** this.#failures++) * (0.8 + 0.4 * clock.random());
    this.#timer = clock.setTimer(delayMs, () => this.#connect());
    this.#owner.onDown();
  }

  get isSecure(): boolean {
    return this.endpoint.secure ?? this.#options.tls !== undefined;
  }
}

/** The last part of the path, as etcd's client has it. Source: etcd client/v3/internal/endpoint/endpoint.go. */
function socketAuthority(path: string): string {
  return encodeURI(path.slice(path.lastIndexOf("/") + 1)) || "localhost";
}

/** A TCP proxy accepts a connection first, and closes it when it finds no member to pass it to. */
const behindProxy = "is the member down or restarting, perhaps behind a proxy or load balancer";

/** Advice for the user, where the system's error message gives none. */
const advice: readonly { readonly sign: RegExp; readonly isSecure: boolean; readonly text: string }[] = [
  { sign: /signed by unknown authority/, isSecure: true, text: "give the authority that signed it as tls.ca" },
  {
    sign: /wrong version number|packet length too long/i,
    isSecure: true,
    text: "does the server speak TLS?",
  },
  { sign: /before secure TLS/i, isSecure: true, text: `${behindProxy}? If not, does the server speak TLS?` },
  {
    sign: /alert (certificate required|bad certificate|unknown ca|handshake failure)/i,
    isSecure: true,
    text: "give tls.cert and tls.key",
  },
  { sign: /alert no application protocol/, isSecure: true, text: "is the member quarantined?" },
  // A Node server that refuses a client certificate only closes the connection.
  {
    sign: /before the server responded|peer closed|ECONNRESET|EPIPE/,
    isSecure: true,
    text: `${behindProxy}, or does the server want tls.cert and tls.key of a client it knows?`,
  },
  {
    sign: /before the server responded|peer closed|ECONNRESET|EPIPE/,
    isSecure: false,
    text: `${behindProxy}, or does the server want TLS (https://)?`,
  },
  // Some proxies keep the connection open while they look for a member.
  ...[true, false].map((isSecure) => ({
    sign: /connection timed out/,
    isSecure,
    text: `${behindProxy}, or does a firewall drop the packets?`,
  })),
  { sign: /_ERROR: /, isSecure: false, text: "does the server want TLS (https://)?" },
];

function explained(why: string, { isSecure }: { readonly isSecure: boolean }): string {
  const text = withoutOpensslPlaces(why);
  const known = advice.find((row) => row.isSecure === isSecure && row.sign.test(text));
  return known === undefined ? text : `${text} (${known.text})`;
}

function withoutOpensslPlaces(why: string): string {
  return why.replace(opensslPlaces, "$1");
}

/** OpenSSL surrounds its message with error codes and source locations. */
const opensslPlaces = /[0-9A-F]+:error:[0-9A-F]+:[^:]*:[^:]*:([^:]+):[^:]*:\d+:.*\n?/;

const closedConnection: Connection = {
  open(_path, _options, receiver) {
    receiver.onEnd({ code: 14, message: "the client is closed", unprocessed: true });
    const nothing = (): void => {};
    return {
      ended: true,
      unsentBytes: 0,
      send: () => false,
      sendLast: nothing,
      halfClose: nothing,
      cancel: nothing,
      pauseReceiving: nothing,
      resumeReceiving: nothing,
    };
  },
};
