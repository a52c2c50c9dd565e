/**
 * The SDK's transport under virtual time. Messages take time and keep their order. A connection to a frozen or partitioned
 * member stays open and silent for as long as the fault lasts, as it does over TCP until a PING times out.
 */

import { type CallReceiver, type Connection, type ConnectionCall, EtcdError, type Transport } from "@etcd-ts/client";
import type { InProcessConnection, MessageWriter } from "@etcd-ts/grpc";
import type { Running } from "../cluster.js";
import type { Incarnation } from "../incarnation.js";
import type { SimRandom } from "../random.js";

const reconnectMs = 200;
const retransmitMs = 100;
const lost = { code: 14, message: "the connection is lost", unprocessed: false } as const;
const canceled = { code: 1, message: "context canceled", unprocessed: false } as const;
const timedOut = { code: 4, message: "context deadline exceeded", unprocessed: false } as const;

/** What a client sees of a member. */
interface Node {
  readonly name: string;
  readonly clientUrl: string;
  readonly running: Pick<Running, "connection" | "incarnation"> | undefined;
}

export interface ClientNetwork {
  nodes(): readonly Node[];
  /** Whether nothing passes between this client and the member. */
  isCut(node: Node): boolean;
}

export class SimTransport implements Transport {
  readonly #process: Incarnation;
  readonly #random: SimRandom;
  readonly #network: ClientNetwork;
  readonly #connections: WeakMap<InProcessConnection, Connection> = new WeakMap();
  #next: number;

  constructor(process: Incarnation, random: SimRandom, network: ClientNetwork) {
    this.#process = process;
    this.#random = random;
    this.#network = network;
    this.#next = random.integer(15);
  }

  get endpoints(): readonly string[] {
    return this.#network.nodes().map(({ clientUrl }) => clientUrl);
  }

  setEndpoints(): void {
    throw new Error("simulated clients know all members");
  }

  connectTo(endpoint: string): Connection {
    const node = this.#network.nodes().find(({ clientUrl }) => clientUrl === endpoint);
    const server = node?.running?.connection;
    if (node === undefined || server === undefined) throw new EtcdError({ ...lost, unprocessed: true });
    return this.#connectionTo(node, server);
  }

  connect(
    timeoutMs: number | undefined,
    signal: Parameters<Transport["connect"]>[1],
  ): Connection | Promise<Connection> {
    const nodes = this.#network.nodes();
    for (let left = nodes.length; left > 0; left--) {
      const node = nodes[this.#next++ % nodes.length];
      const server = node?.running?.connection;
      if (node === undefined || server === undefined) continue;
      const connection = this.#connections.get(server) ?? this.#connectionTo(node, server);
      this.#connections.set(server, connection);
      return connection;
    }
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    if (timeoutMs !== undefined && timeoutMs <= 0)
      return Promise.reject(new EtcdError({ ...timedOut, unprocessed: true }));
    const leftMs = timeoutMs === undefined ? undefined : timeoutMs - reconnectMs;
    return this.#process.complete(reconnectMs, () => {}).then(() => this.connect(leftMs, signal));
  }

  close(): void {}

  /** One direction of a connection: runs actions in order, each after a delay, and none while the link is cut. */
  #pipe(node: Node, schedule: (delayMs: number, run: () => void) => unknown): (action: () => void) => void {
    const queue: (() => void)[] = [];
    const deliver = (): void => {
      if (this.#network.isCut(node)) return void schedule(retransmitMs, deliver);
      if (queue.length > 1) schedule(0.01, deliver);
      queue.shift()?.();
    };
    return (action) => {
      if (queue.push(action) === 1) schedule(0.05 + this.#random.exponential(1), deliver);
    };
  }

  #connectionTo(node: Node, server: InProcessConnection): Connection {
    const process = this.#process;
    const toServer = this.#pipe(node, (delayMs, run) => process.world.schedule(delayMs, run));
    const toClient = this.#pipe(node, (delayMs, run) => process.schedule(delayMs, run));
    /** The client has seen the connection end. */
    let isClosed = false;
    const open: Connection["open"] = (path, { metadata = [], timeoutMs, signal }, receiver) => {
      let remote: ConnectionCall | undefined;
      let ended = false;
      const end: CallReceiver["onEnd"] = (status) => {
        if (ended) return;
        ended = true;
        isClosed ||= status === lost;
        timer?.cancel();
        signal?.removeEventListener("abort", cancel);
        toServer(() => remote?.cancel());
        receiver.onEnd(status);
      };
      const cancel = (): void => end(canceled);
      const timer = timeoutMs === undefined ? undefined : process.setTimer(timeoutMs, () => end(timedOut));
      signal?.addEventListener("abort", cancel);
      if (isClosed) process.defer(() => end({ ...lost, unprocessed: true }));
      toServer(() => {
        // A member that is killed does not end its calls; its operating system resets the connection.
        if (node.running?.connection !== server) return toClient(() => end(lost));
        resets.add(end);
        remote = server.open(
          path,
          { metadata },
          {
            onMessage: (message) => {
              const copy = message.slice();
              toClient(() => ended || receiver.onMessage(copy, true));
            },
            onEnd: (status) => {
              resets.delete(end);
              toClient(() => end(node.running?.connection === server ? status : lost));
            },
          },
        );
      });
      const sender = (method: "send" | "sendLast") => (sizeBytes: number, write: MessageWriter) => {
        const bytes = new Uint8Array(sizeBytes);
        write(bytes, 0);
        toServer(() => remote?.[method](sizeBytes, (target, offset) => target.set(bytes, offset)));
        return true;
      };
      return {
        get ended() {
          return ended;
        },
        unsentBytes: 0,
        send: sender("send"),
        sendLast: sender("sendLast"),
        halfClose: () => toServer(() => remote?.halfClose()),
        cancel,
        pauseReceiving: () => toServer(() => remote?.pauseReceiving()),
        resumeReceiving: () => toServer(() => remote?.resumeReceiving()),
      };
    };
    const resets = new Set<CallReceiver["onEnd"]>();
    node.running?.incarnation.onDeath(() => {
      for (const end of resets) toClient(() => end(lost));
    });
    return { open };
  }
}
