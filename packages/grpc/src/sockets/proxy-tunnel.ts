/**
 * A connection through an HTTP proxy. It stands in for a socket that is connecting: it emits `connect` once the proxy has
 * reached the target, and keeps what is written until then. So its users' time limits and aborts hold for the proxy, too.
 *
 * Source: RFC 9110 §9.3.6.
 */

import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { dialDirectly } from "./dial.js";
import { joinHostPort } from "./ip-address.js";
import type { HostPort } from "./proxy-rules.js";
import { setImmediate } from "./real-timers.js";

/** As in Go's net/http. Most callers give up sooner. */
const responseTimeoutMs = 60_000;

export class ProxyTunnel extends Duplex {
  connecting = true;
  #socket: Socket | undefined;

  constructor() {
    super({ allowHalfOpen: false });
  }

  /** `proxy` is undefined if the variable is invalid. No error has the proxy's credentials, or text that it has sent. */
  open(proxy: URL | undefined, target: HostPort): this {
    if (proxy === undefined) {
      this.#fail("HTTPS_PROXY is not an http or https URL with percent-encoded credentials");
      return this;
    }
    // Most programs never need these modules.
    const { request, STATUS_CODES } = process.getBuiltinModule("node:http");
    const querystring = process.getBuiltinModule("node:querystring");
    const isSecure = proxy.protocol === "https:";
    const [host, port] = [proxy.hostname.replace(/^\[|\]$/g, ""), Number(proxy.port || (isSecure ? 443 : 80))];
    const path = joinHostPort(target.host, target.port);
    const fail = (reason: string): void =>
      this.#fail(`failed to reach ${path} through HTTPS_PROXY ${joinHostPort(host, port)}: ${reason}`);
    const credentials = Buffer.from(querystring.unescape(`${proxy.username}:${proxy.password}`)).toString("base64");
    const hasCredentials = proxy.username !== "" || proxy.password !== "";
    const headers = { host: path, ...(hasCredentials && { "proxy-authorization": `Basic ${credentials}` }) };
    const socket = dialDirectly({ host, port }, isSecure ? {} : undefined);
    this.#socket = socket.setNoDelay(true).on("timeout", () => this.emit("timeout"));
    const onError = (error: NodeJS.ErrnoException): void =>
      fail(
        error.message.includes("wrong version number")
          ? "it does not speak TLS, so its URL must begin with http://"
          : error.message.trim() || (error.code ?? ""),
      );
    socket.on("error", onError);
    try {
      const signal = AbortSignal.timeout(responseTimeoutMs);
      const connecting = request({ method: "CONNECT", path, headers, signal, createConnection: () => socket });
      connecting.on("error", onError).once("connect", ({ statusCode = 0 }, _socket, head) => {
        if (Math.floor(statusCode / 100) !== 2)
          return fail(`the proxy responded with ${statusCode} ${STATUS_CODES[statusCode] ?? ""}`.trim());
        socket.off("error", onError);
        this.#connected(socket, head);
      });
      // Without this, Node would ask the proxy to close the connection.
      connecting.removeHeader("connection");
      connecting.end();
    } catch (error) {
      // The target has characters that a request cannot carry.
      onError(error as Error);
    }
    return this;
  }

  /** An HTTP request listens for its socket's errors only from the next tick on. */
  #fail(message: string): void {
    setImmediate(() => this.destroy(new Error(message)));
  }

  #connected(socket: Socket, head: Buffer): void {
    this.connecting = false;
    socket.on("error", (error) => this.destroy(error));
    socket.on("data", (chunk) => this.push(chunk) || socket.pause());
    socket.on("end", () => this.push(null));
    this.emit("connect");
    if (head.length > 0) this.push(head);
  }

  #whenConnected(use: (socket: Socket) => void): void {
    if (this.connecting) this.once("connect", () => this.#whenConnected(use));
    else if (this.#socket !== undefined) use(this.#socket);
  }

  override _read(): void {
    if (!this.connecting) this.#socket?.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.#whenConnected((socket) => socket.write(chunk, done));
  }

  override _final(done: () => void): void {
    this.#whenConnected((socket) => socket.end(done));
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket?.destroy();
    done(error);
  }

  // What gRPC and Node's HTTP client call on a socket.

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(enable?: boolean, initialDelayMs?: number): this {
    this.#socket?.setKeepAlive(enable, initialDelayMs);
    return this;
  }

  setTimeout(timeoutMs: number): this {
    this.#socket?.setTimeout(timeoutMs);
    return this;
  }

  ref(): this {
    this.#socket?.ref();
    return this;
  }

  unref(): this {
    this.#socket?.unref();
    return this;
  }
}
