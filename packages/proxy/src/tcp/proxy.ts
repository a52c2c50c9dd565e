/** Passes connections on to members, byte for byte: it knows nothing of gRPC, nor of certificates. */

import { createServer, type Server, type Socket } from "node:net";
import { enableKeepAlive } from "@etcd-ts/grpc";
import { bindHost, dial, type LongTimer, listen, setLongInterval } from "@etcd-ts/grpc/internal";
import type { Logger } from "@etcd-ts/server/internal";
import { createClientLimits } from "../client-limits.js";
import { type Remote, Remotes, remoteText } from "./remotes.js";

/** A member that does not answer within this is taken for unreachable. */
const connectTimeoutMs = 5_000;

export interface ProxyOptions {
  readonly host: string;
  readonly port: number;
  readonly remotes: readonly Remote[];
  /** Time before an unreachable member is tried again. */
  readonly retryDelayMs: number;
  readonly logger: Logger;
}

export class TcpProxy {
  readonly #options: ProxyOptions;
  readonly #remotes: Remotes;
  readonly #server: Server;
  readonly #sockets: Set<Socket> = new Set();
  #timer: LongTimer | undefined;

  constructor(options: ProxyOptions) {
    this.#options = options;
    this.#remotes = new Remotes(options.remotes, Math.random);
    // A side that has nothing more to send may still have much to receive.
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => void this.#serve(client));
    const { connectionsMax, pressure } = createClientLimits(options.logger);
    // Each client takes two connections.
    this.#server.maxConnections = Math.floor(connectionsMax / 2);
    this.#server.on("drop", (client) => pressure.refused(client?.remoteAddress ?? "", "server"));
  }

  /** Resolves when connections are taken; rejects when the address is not free. */
  async start(): Promise<void> {
    const { host, port, remotes, retryDelayMs, logger } = this.#options;
    await bindHost(host, (address) => listen(this.#server, { host: address, port }));
    this.#timer = setLongInterval(() => void this.#tryAgain(), retryDelayMs);
    logger.log("info", "ready to proxy client requests", { endpoints: remotes.map(remoteText) });
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #serve(client: Socket): Promise<void> {
    this.#keep(client);
    for (let remote = this.#remotes.pick(); remote !== undefined; remote = this.#remotes.pick()) {
      try {
        const member = await this.#connect(remote);
        if (client.destroyed) member.destroy();
        else join(client, member);
        return;
      } catch (error) {
        this.#remotes.setActive(remote, false);
        this.#warn("deactivated endpoint", remote, error);
      }
    }
    client.destroy();
  }

  async #tryAgain(): Promise<void> {
    await Promise.all(
      this.#remotes.inactive.map(async (remote) => {
        try {
          (await this.#connect(remote)).destroy();
          this.#remotes.setActive(remote, true);
          this.#options.logger.log("info", "activated", { address: remoteText(remote) });
        } catch (error) {
          this.#warn("failed to activate endpoint (stay inactive for another interval)", remote, error);
        }
      }),
    );
  }

  #connect({ host, port }: Remote): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const socket = dial({ host, port, allowHalfOpen: true, noDelay: true });
      const timer = setTimeout(() => socket.destroy(new Error("connection timed out")), connectTimeoutMs);
      this.#keep(socket);
      socket.once("connect", () => {
        clearTimeout(timer);
        socket.off("error", reject);
        resolve(socket);
      });
      socket.once("error", reject);
      socket.once("close", () => clearTimeout(timer));
    });
  }

  #keep(socket: Socket): void {
    enableKeepAlive(socket);
    this.#sockets.add(socket);
    // What has gone wrong ends the connection, on both sides.
    socket.on("error", () => socket.destroy());
    socket.once("close", () => this.#sockets.delete(socket));
  }

  #warn(message: string, remote: Remote, error: unknown): void {
    const { logger, retryDelayMs } = this.#options;
    logger.log("warn", message, { address: remoteText(remote), interval: `${retryDelayMs / 1000}s`, error });
  }
}

function join(a: Socket, b: Socket): void {
  a.pipe(b);
  b.pipe(a);
  a.once("close", () => b.destroy());
  b.once("close", () => a.destroy());
}
