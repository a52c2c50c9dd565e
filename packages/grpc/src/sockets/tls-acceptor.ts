/**
 * The TLS handshakes of a server that accepts connections itself. Half-open handshakes have their own limit. At the
 * limit, connections that have not sent a ClientHello are evicted first, and the oldest first. A client that completes
 * its handshake quickly therefore gets in, however many others do not.
 */

import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { createServer, type TLSSocket, type TlsOptions, type Server as TlsServer } from "node:tls";
import { HandshakeQueue } from "./handshake-queue.js";
import { loopBudget } from "./loop-budget.js";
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
  /** Whether a protocol is withheld on purpose. Handshakes that fail for that are not reported. */
  readonly isRefusing?: () => boolean;
  /** Handshakes under way. Default 512, or more if there is room for more connections. */
  readonly handshakesMax?: number | undefined;
  /** How many more connections may wait for their handshake to begin. Default: none. */
  readonly waitingMax?: () => number;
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
/** The largest record. Source: RFC 8446 §5.1. */
const helloBytesMax = recordHeadBytes + 2 ** 14;

export class TlsAcceptor {
  /** Listens nowhere: it is given connections. */
  readonly #server: TlsServer;
  readonly #source: TlsSource;
  #current: TlsOptions;
  readonly #guard: TlsGuard | undefined;
  readonly #handshakesMax: () => number;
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
  readonly #queue = new HandshakeQueue(performance, loopBudget);
  readonly #waitingMax: () => number;
  /** Those in the queue are not under way. */
  readonly #queued: Set<Socket> = new Set();
  /** What an alert would be encrypted with, until the handshake has ended. */
  readonly #secrets: WeakMap<TLSSocket, Buffer> = new WeakMap();

  /** Throws when there is no certificate. `onSecure` gets the connections that have been let in. */
  constructor(options: TlsAcceptorOptions, onSecure: (socket: TLSSocket) => void) {
    const { tls } = options;
    this.#source = typeof tls === "function" ? tls : () => tls;
    this.#current = this.#source();
    this.#guard = options.guard;
    const { handshakesMax, waitingMax = () => 0 } = options;
    // A busy client that opens many connections at once is slow to finish each handshake.
    this.#handshakesMax = () => handshakesMax ?? Math.max(512, waitingMax() - this.#queued.size);
    this.#handshakeTimeoutMs = options.handshakeTimeoutMs ?? 10_000;
    this.#onSecure = onSecure;
    this.#onPlain = options.onPlain;
    this.#onLimit = options.onLimit;
    this.#waitingMax = waitingMax;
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
    this.#count(socket, this.#silent);
    socket.on("error", () => socket.destroy());
    const onTimeout = (): void => {
      this.#onLimit?.("tls-handshake-timeout", socket.remoteAddress ?? "");
      socket.destroy();
    };
    receiveHello(socket, { timeoutMs: this.#handshakeTimeoutMs, onTimeout }, (firstByte, stopReading) => {
      this.#forget(nameOf(socket));
      if (firstByte === handshakeRecord) return this.#enqueue(socket, stopReading);
      stopReading();
      if (this.#onPlain === undefined) this.#begin(socket);
      else this.#onPlain(socket);
    });
  }

  #enqueue(socket: Socket, stopReading: () => void): void {
    let leave = (): void => {};
    const onClose = (): void => {
      this.#queued.delete(socket);
      leave();
    };
    const begin = (): void => {
      this.#queued.delete(socket);
      // The listener would keep the hello in memory for as long as the connection lasts.
      socket.off("close", onClose);
      if (socket.destroyed) return;
      stopReading();
      this.#begin(socket);
    };
    const add = (): void => {
      if (!socket.destroyed) leave = this.#queue.add(socket.remoteAddress ?? "", this.#waitingMax(), begin);
    };
    this.#queued.add(socket);
    socket.on("close", onClose);
    // In a burst the client may have given up, and Node reads the end of its input in the iteration after its last bytes.
    if (loopBudget.isAccepting) setImmediate(() => setImmediate(add));
    else add();
  }

  #begin(socket: Socket): void {
    this.#count(socket, this.#heard);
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
    for (const socket of [...this.#silent.values(), ...this.#queued, ...this.#heard.values()]) socket.destroy();
  }

  #count(socket: Socket, stage: Map<string, Socket>): void {
    if (socket.remotePort === undefined) return;
    const client = nameOf(socket);
    if (this.#silent.size + this.#heard.size >= this.#handshakesMax()) {
      const [oldest] = this.#silent.size > 0 ? this.#silent : this.#heard;
      this.#forget(oldest?.[0] ?? "");
      this.#onLimit?.("tls-handshakes", oldest?.[1].remoteAddress ?? "");
      oldest?.[1].destroy();
    }
    stage.set(client, socket);
    socket.on("close", () => {
      // The same port may be another connection's by now.
      if (stage.get(client) === socket) stage.delete(client);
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
 * Waits for the first record, which is usually the whole ClientHello, or for bytes that are not a handshake. The timeout
 * covers the whole wait and is not extended by partial input.
 *
 * The socket is read on until `stopReading`, which puts the bytes back, so that it closes when its client gives up.
 */
function receiveHello(
  socket: Socket,
  { timeoutMs, onTimeout }: { readonly timeoutMs: number; readonly onTimeout: () => void },
  heard: (firstByte: number | undefined, stopReading: () => void) => void,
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
  const stopReading = (): void => {
    stop();
    socket.unshift(received);
  };
  const onReadable = (): void => {
    // A client that goes on sending before its handshake has begun is left to TCP's flow control.
    if (isOver && received.length > helloBytesMax) return;
    const chunk = socket.read() as Buffer | null;
    // A `readable` event without data means that the client has closed its side.
    if (chunk === null) {
      socket.destroy();
      return;
    }
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    if (isOver || (received[0] === handshakeRecord && !holdsRecord(received))) return;
    isOver = true;
    heard(received[0], stopReading);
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
