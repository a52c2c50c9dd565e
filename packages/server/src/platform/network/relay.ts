/** A TCP relay in front of a test's member. It can stop passing bytes on, and can break its connections. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

export class Relay {
  readonly #server: Server = createServer({ noDelay: true, pauseOnConnect: true }, (socket) => this.#accept(socket));
  /** Each socket, with the one that its bytes go to. */
  readonly #pairs: Map<Socket, Socket> = new Map();
  #target: URL;
  #isPaused = false;

  constructor(target: string) {
    this.#target = new URL(target);
  }

  /** Resolves with the URL, in which the port 0 is replaced. */
  async listen(url: string): Promise<string> {
    await once(this.#server.listen(addressOf(new URL(url))), "listening");
    return url.replace(/:0\/?$/, `:${(this.#server.address() as AddressInfo).port}`);
  }

  /** Connections stay open and new ones are accepted, but their bytes wait. */
  pause(): void {
    this.#isPaused = true;
    for (const [from, to] of this.#pairs) from.unpipe(to).pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    for (const [from, to] of this.#pairs) from.pipe(to);
  }

  /** Breaks all connections, and drops the bytes that wait. Later ones lead to `target`. */
  disconnect(target: string = this.#target.href): void {
    this.#target = new URL(target);
    for (const socket of this.#pairs.keys()) socket.destroy();
    this.#pairs.clear();
  }

  close(): Promise<void> {
    this.disconnect();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #accept(client: Socket): void {
    const member = connect({ ...addressOf(this.#target), noDelay: true });
    for (const [from, to] of [
      [client, member],
      [member, client],
    ] as const) {
      this.#pairs.set(from, to);
      from.on("error", () => to.destroy());
      from.on("close", () => this.#pairs.delete(from));
      if (!this.#isPaused) from.pipe(to);
    }
  }
}

function addressOf({ hostname, port, protocol }: URL): { readonly host: string; readonly port: number } {
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || (protocol === "https:" ? 443 : 80)) };
}
