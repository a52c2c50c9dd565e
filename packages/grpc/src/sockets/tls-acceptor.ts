/**
 * The TLS handshakes of a server that accepts connections itself. Half-open handshakes have their own limit. At the
 * limit, connections that have not sent a ClientHello are evicted first, and the oldest first. A client that completes
 * its handshake quickly therefore gets in, however many others do not.
 */

import type { Socket } from "node:net";
import { createServer, type TLSSocket, type TlsOptions, type Server as TlsServer } from "node:tls";
import { acceptPriority } from "./accept-priority.js";
import { clearTimeout, setImmediate, setTimeout } from "./real-timers.js";
import { alertRecord, alertSecret, type TlsAlert } from "./tls-alert.js";

/** Decides whether a TLS connection is admitted, once its handshake has ended. */
export interface TlsGuard {
  /** Called first. Returns the alert with which the connection is refused, if it is. Must not throw. */
  refuses?(socket: TLSSocket): TlsAlert | undefined;
  /** False = the connection is closed. Must not reject. */
  admits(socket: TLSSocket): Promise<boolean>;
  /** Called for a handshake that failed; the socket is closed. */
  handshakeFailed(error: Error, socket: TLSSocket): void;
}

/**
 * Called before each handshake, so that certificates can be rotated. It throws when it has none, and returns the same
 * object while nothing has changed: only another one is made into a new context, which is slow and ends the sessions
 * that clients may resume.
 */
export type TlsSource = () => TlsOptions;

export interface TlsAcceptorOptions {
  readonly tls: TlsOptions | TlsSource;
  readonly guard?: TlsGuard | undefined;
  /** What is offered by ALPN, the preferred one first; nothing when absent. A function is called at each handshake. */
  readonly protocols?: readonly string[] | (() => readonly string[]);
  /** @internal Whether a protocol is withheld on purpose. Handshakes that fail for that are not reported. */
  readonly isRefusing?: () => boolean;
  /** Handshakes under way. Default 512. */
  readonly handshakesMax?: number | undefined;
  /** Default 10 s. */
  readonly handshakeTimeoutMs?: number | undefined;
  /** Receives connections that do not begin with a handshake. Without it they fail as bad handshakes. */
  readonly onPlain?: ((socket: Socket) => void) | undefined;
  /** Called with the client's IP address when a handshake is ended because there are too many, or it takes too long. */
  readonly onLimit?: ((limit: "tls-handshake-timeout" | "tls-handshakes", address: string) => void) | undefined;
}

/** The first byte of a TLS connection: a record with a part of the handshake. Source: RFC 8446 §5.1. */
const handshakeRecord = 22;
const recordHeadBytes = 5;

export class TlsAcceptor {
  /** Listens nowhere: it is given connections. */
  readonly #server: TlsServer;
  readonly #source: TlsSource;
  #current: TlsOptions;
  readonly #guard: TlsGuard | undefined;
  readonly #handshakesMax: number;
  readonly #handshakeTimeoutMs: number;
  readonly #onSecure: (socket: TLSSocket) => void;
  readonly #onPlain: ((socket: Socket) => void) | undefined;
  readonly #onLimit: TlsAcceptorOptions["onLimit"];
  /**
   * The connections without and with a complete ClientHello, by address and port, oldest first. Clients of unix sockets
   * have neither address nor port, and need no limit.
   */
  readonly #silent: Map<string, Socket> = new Map();
  readonly #heard: Map<string, Socket> = new Map();
  /** What an alert would be encrypted with, until the handshake has ended. */
  readonly #secrets: WeakMap<TLSSocket, Buffer> = new WeakMap();

  /** Throws when there is no certificate. `onSecure` gets the connections that have been let in. */
  constructor(options: TlsAcceptorOptions, onSecure: (socket: TLSSocket) => void) {
    const { tls } = options;
    this.#source = typeof tls === "function" ? tls : () => tls;
    this.#current = this.#source();
    this.#guard = options.guard;
    this.#handshakesMax = options.handshakesMax ?? 512;
    this.#handshakeTimeoutMs = options.handshakeTimeoutMs ?? 10_000;
    this.#onSecure = onSecure;
    this.#onPlain = options.onPlain;
    this.#onLimit = options.onLimit;
    this.#server = createServer({
      ...(options.protocols && alpnOptions(options.protocols)),
      minVersion: "TLSv1.2",
      handshakeTimeout: this.#handshakeTimeoutMs,
      ...this.#current,
    });
    this.#server.on("secureConnection", (socket: TLSSocket) => void this.#letIn(socket));
    // Listen only if needed, because a `keylog` listener is called five times in each handshake.
    if (this.#guard?.refuses !== undefined) {
      this.#server.on("keylog", (line, socket) => {
        const secret = alertSecret(line, "server");
        if (secret !== undefined) this.#secrets.set(socket, secret);
      });
    }
    this.#server.on("tlsClientError", (error: Error, socket: TLSSocket) => {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ERR_TLS_HANDSHAKE_TIMEOUT") this.#onLimit?.("tls-handshake-timeout", socket.remoteAddress ?? "");
      const isIntended = code === "ERR_SSL_NO_APPLICATION_PROTOCOL" && options.isRefusing?.() === true;
      if (!isIntended) this.#guard?.handshakeFailed(error, socket);
      socket.destroy();
    });
  }

  /** Takes a connection. Its handshake, which is expensive, begins when the client's hello has come. */
  accept(socket: Socket): void {
    this.#count(socket);
    socket.on("error", () => socket.destroy());
    const onTimeout = (): void => {
      this.#onLimit?.("tls-handshake-timeout", socket.remoteAddress ?? "");
      socket.destroy();
    };
    receiveHello(socket, { timeoutMs: this.#handshakeTimeoutMs, onTimeout }, ([firstByte]) => {
      if (this.#silent.delete(nameOf(socket))) this.#heard.set(nameOf(socket), socket);
      if (this.#onPlain === undefined || firstByte === handshakeRecord) this.#begin(socket);
      else {
        this.#forget(nameOf(socket));
        this.#onPlain(socket);
      }
    });
  }

  #begin(socket: Socket): void {
    try {
      const options = this.#source();
      if (options !== this.#current) this.#server.setSecureContext(options);
      this.#current = options;
    } catch {
      // The certificate files are probably being replaced, and the client will reconnect.
      socket.destroy();
      return;
    }
    this.#server.emit("connection", socket);
  }

  /** Ends the handshakes that are under way. */
  close(): void {
    for (const socket of [...this.#silent.values(), ...this.#heard.values()]) socket.destroy();
  }

  #count(socket: Socket): void {
    if (socket.remotePort === undefined) return;
    const client = nameOf(socket);
    if (this.#silent.size + this.#heard.size >= this.#handshakesMax) {
      const [oldest] = this.#silent.size > 0 ? this.#silent : this.#heard;
      this.#forget(oldest?.[0] ?? "");
      this.#onLimit?.("tls-handshakes", oldest?.[1].remoteAddress ?? "");
      oldest?.[1].destroy();
    }
    this.#silent.set(client, socket);
    socket.on("close", () => {
      // The same port may be another connection's by now.
      if (this.#silent.get(client) === socket || this.#heard.get(client) === socket) this.#forget(client);
    });
  }

  #forget(client: string): void {
    this.#silent.delete(client);
    this.#heard.delete(client);
  }

  /** A connection that waits for the guard's decision counts as one whose handshake is under way. */
  async #letIn(socket: TLSSocket): Promise<void> {
    const client = nameOf(socket);
    socket.on("error", () => socket.destroy());
    const alert = this.#guard?.refuses?.(socket);
    const record = alert && alertRecord(socket, alert, this.#secrets.get(socket));
    this.#secrets.delete(socket);
    if (record !== undefined) this.#heard.get(client)?.write(record);
    if (alert !== undefined || (this.#guard !== undefined && !(await this.#guard.admits(socket)))) socket.destroy();
    this.#forget(client);
    if (!socket.destroyed) this.#onSecure(socket);
  }
}

function alpnOptions(offered: NonNullable<TlsAcceptorOptions["protocols"]>): TlsOptions {
  if (typeof offered !== "function") return { ALPNProtocols: [...offered] };
  return { ALPNCallback: ({ protocols }) => offered().find((protocol) => protocols.includes(protocol)) };
}

/**
 * Waits for the first record, which is usually the whole ClientHello, or for bytes that are not a handshake. `heard`
 * sees the bytes, which stay in the socket. The timeout covers the whole wait and is not extended by partial input.
 *
 * A client may have given up while its connection waited to be accepted: gRPC's Go client also dials another server after
 * 250 ms, and keeps the faster one. In a burst, the end of the input is therefore looked for before the expensive handshake.
 */
function receiveHello(
  socket: Socket,
  { timeoutMs, onTimeout }: { readonly timeoutMs: number; readonly onTimeout: () => void },
  heard: (received: Buffer) => void,
): void {
  let received: Buffer = Buffer.alloc(0);
  let isOver = false;
  // After a delay of the event loop, read the input that arrived meanwhile before timing out.
  const timeout = setTimeout(() => setImmediate(() => isOver || onTimeout()), timeoutMs).unref();
  const stop = (): void => {
    isOver = true;
    clearTimeout(timeout);
    socket.off("readable", onReadable);
    socket.off("close", stop);
  };
  const handOver = (): void => {
    if (isOver || socket.destroyed) return;
    stop();
    socket.unshift(received);
    heard(received);
  };
  const onReadable = (): void => {
    const chunk = socket.read() as Buffer | null;
    // A `readable` event without data means that the client has closed its side.
    if (chunk === null) {
      socket.destroy();
      return;
    }
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    const isHandshake = received[0] === handshakeRecord;
    if (isHandshake && !holdsRecord(received)) return;
    // Node reads the end of the input in the iteration after the last bytes.
    if (isHandshake && acceptPriority.isInBurst) setImmediate(() => setImmediate(handOver));
    else handOver();
  };
  socket.on("readable", onReadable);
  socket.on("close", stop);
}

function holdsRecord(bytes: Buffer): boolean {
  return bytes.length >= recordHeadBytes && bytes.length >= recordHeadBytes + bytes.readUInt16BE(3);
}

function nameOf(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort}`;
}
