/**
 * Passes connections on to members, byte for byte: it reads no call and needs no certificate. A connection that a
 * quarantined member refuses is offered to the next member, and the client does not notice.
 */

import { createServer, type OnReadOpts, type Server, type Socket } from "node:net";
import { bindHost, dial, enableKeepAlive, isRefusal, type LongTimer, listen, setLongInterval } from "@etcd-ts/grpc";
import type { Logger } from "@etcd-ts/server/internal";
import { createClientLimits } from "../client-limits.js";
import { type Remote, Remotes, remoteText } from "./remotes.js";

/** A member that does not respond within this time counts as unreachable. */
const connectTimeoutMs = 5_000;
/** What a client may send before the member's first bytes and still be offered to another: more than HTTP/2's first window. */
const openingBytesMax = 128 * 1024;
/** The most that is read from a member at once. */
const readBytesMax = 64 * 1024;
/** How long a client that all members have refused has to read that. */
const goodbyeMs = 1_000;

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
    const opening: Buffer[] = [];
    const tried: Remote[] = [];
    let refusal: Buffer | undefined;
    for (let remote = this.#remotes.pick(); remote !== undefined; remote = this.#remotes.pick(tried)) {
      tried.push(remote);
      try {
        const reads: MemberReads = { onBytes: () => true };
        const member = await this.#connect(remote, readingInto(reads));
        this.#activate(remote);
        if (client.destroyed) return void member.destroy();
        refusal = await join(client, member, reads, opening);
        if (refusal === undefined) return;
      } catch (error) {
        if (this.#remotes.setActive(remote, false)) this.#warn("deactivated endpoint", remote, error);
        if (client.destroyed) return;
      }
    }
    if (refusal === undefined) return void client.destroy();
    client.resume().end(refusal);
    setTimeout(() => client.destroy(), goodbyeMs).unref();
  }

  async #tryAgain(): Promise<void> {
    await Promise.all(
      this.#remotes.inactive.map(async (remote) => {
        try {
          (await this.#connect(remote)).destroy();
          this.#activate(remote);
        } catch (error) {
          this.#warn("failed to activate endpoint (stay inactive for another interval)", remote, error);
        }
      }),
    );
  }

  #activate(remote: Remote): void {
    if (!this.#remotes.setActive(remote, true)) return;
    this.#options.logger.log("info", "activated", { address: remoteText(remote) });
  }

  #connect({ host, port }: Remote, onread?: OnReadOpts): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const socket = dial({ host, port, allowHalfOpen: true, noDelay: true, ...(onread && { onread }) });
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

interface MemberReads {
  /** The next read overwrites the bytes. False delays it until the socket is resumed. */
  onBytes(bytes: Buffer): boolean;
}

/** Responses are most of the traffic, and a new buffer for each read would cost more than passing them on. */
function readingInto(reads: MemberReads): OnReadOpts {
  const buffer = Buffer.allocUnsafeSlow(readBytesMax);
  return { buffer, callback: (size) => reads.onBytes(buffer.subarray(0, size)) };
}

/**
 * Joins two connections, unless the member's first bytes refuse the client: those are then the result, and `opening` holds
 * all that the client has sent, for the next member.
 */
function join(client: Socket, member: Socket, reads: MemberReads, opening: Buffer[]): Promise<Buffer | undefined> {
  let openingBytes = 0;
  for (const chunk of opening) {
    member.write(chunk);
    openingBytes += chunk.length;
  }
  const record = (chunk: Buffer): void => {
    openingBytes += chunk.length;
    if (openingBytes <= openingBytesMax) opening.push(chunk);
  };
  const closeMember = (): void => void member.destroy();
  client.on("data", record).once("close", closeMember).pipe(member);
  return new Promise((resolve) => {
    const closeClient = (): void => {
      client.destroy();
      resolve(undefined);
    };
    const pass = (bytes: Buffer): boolean => {
      // The callback of an earlier write can come while this one is still under way.
      client.write(bytes, () => client.writableLength === 0 && member.resume());
      return client.writableLength === 0;
    };
    member.once("close", closeClient).once("end", () => client.end());
    reads.onBytes = (first) => {
      client.off("data", record);
      if (isRefusal(first) && openingBytes <= openingBytesMax) {
        client.off("close", closeMember).unpipe(member).pause();
        member.off("close", closeClient).destroy();
        resolve(first);
        return false;
      }
      opening.length = 0;
      reads.onBytes = pass;
      resolve(undefined);
      return pass(first);
    };
  });
}
