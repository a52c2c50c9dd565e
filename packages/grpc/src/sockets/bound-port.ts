/**
 * A port that is bound before its server is ready. Connections that arrive meanwhile are accepted and wait, as they
 * would for a Go server that has not begun to accept.
 */
import { type AddressInfo, createServer, type ListenOptions, type Server, type Socket } from "node:net";
import { bindHost, listen } from "./listen.js";
import { loopBudget } from "./loop-budget.js";

/** `{ host, port }`, `{ path }` of a unix socket, or `{ fd }` of a socket that is bound already. */
export type PortPlace = Pick<ListenOptions, "host" | "port" | "path"> & { readonly fd?: number };

/**
 * The listen backlog. With a small one, a burst of connections makes some clients wait a second for a retransmission.
 */
export const backlog = 4096;
/** Connections that wait to be served; one more is closed. */
const waitingMax = 1024;

export interface BoundPortOptions {
  /** Closes connections that arrive before the server is ready, instead of letting them wait. */
  readonly closesEarly?: boolean;
  /** `0.0.0.0` stands for IPv4 alone. By default it stands for both address families, as `::` does. */
  readonly ipv4Only?: boolean;
}

export class BoundPort {
  readonly #server: Server;
  readonly #waiting: Set<Socket> = new Set();
  #serve: ((socket: Socket) => void) | undefined;

  private constructor({ closesEarly = false }: BoundPortOptions) {
    this.#server = createServer((socket) => {
      loopBudget.accepted();
      if (this.#serve !== undefined) this.#serve(socket);
      else if (closesEarly) socket.destroy();
      else this.#wait(socket);
    });
  }

  /** Rejects with the system's error. */
  static async bind(place: PortPlace, options: BoundPortOptions = {}): Promise<BoundPort> {
    const port = new BoundPort(options);
    const { host } = place;
    if (host === undefined || options.ipv4Only === true) await listen(port.#server, { ...place, backlog });
    else await bindHost(host, (address) => listen(port.#server, { ...place, host: address, backlog }));
    return port;
  }

  /** With the number that the system chose for a port of 0; the path of a unix socket. */
  get address(): AddressInfo | string {
    return this.#server.address() ?? "";
  }

  /** Hands over the connections that wait, and each one that comes. */
  serve(onSocket: (socket: Socket) => void): void {
    this.#serve = onSocket;
    for (const socket of this.#waiting) onSocket(socket);
    this.#waiting.clear();
  }

  /** Accepts no more, and closes those that still wait. Resolves when all of its connections are closed. */
  async close(): Promise<void> {
    for (const socket of this.#waiting) socket.destroy();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  #wait(socket: Socket): void {
    if (this.#waiting.size >= waitingMax) {
      socket.destroy();
      return;
    }
    this.#waiting.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#waiting.delete(socket));
  }
}
