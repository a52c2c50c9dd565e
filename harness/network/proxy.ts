/** A TCP proxy whose connections can be cut, to see what a client does about it. */

import { connect, createServer, type Server, type Socket } from "node:net";

export class CuttableProxy {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** Where the responses of each connection go. */
  readonly #responses = new Map<Socket, Socket>();
  /** How many connections were accepted so far. */
  accepted = 0;

  private constructor(target: { host: string; port: number }) {
    this.#server = createServer((client) => {
      this.accepted++;
      const upstream = connect({ ...target, noDelay: true });
      this.#responses.set(upstream, client);
      upstream.on("close", () => this.#responses.delete(upstream));
      for (const [from, to] of [
        [client, upstream],
        [upstream, client],
      ] as const) {
        this.#sockets.add(from);
        from.pipe(to);
        from.on("error", () => to.destroy());
        from.on("close", () => {
          this.#sockets.delete(from);
          to.destroy();
        });
      }
    });
  }

  static async start(target: { host: string; port: number }): Promise<CuttableProxy> {
    const proxy = new CuttableProxy(target);
    await new Promise<void>((resolve) => proxy.#server.listen(0, "127.0.0.1", resolve));
    return proxy;
  }

  get port(): number {
    const address = this.#server.address();
    if (address === null || typeof address === "string") {
      throw new Error("a TCP server has no port");
    }
    return address.port;
  }

  /** Resets every connection; new ones are accepted at once. */
  cut(): void {
    for (const socket of this.#sockets) {
      socket.resetAndDestroy();
    }
  }

  /** Keeps what the server answers on the connections there are; requests go on. */
  hold(): void {
    for (const [upstream, client] of this.#responses) upstream.unpipe(client);
  }

  /** Hands on what was held. */
  release(): void {
    for (const [upstream, client] of this.#responses) upstream.pipe(client);
  }

  async close(): Promise<void> {
    this.cut();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }
}
