/** A member's client port: the kernel's backlog, TLS handshakes, and real HTTP/2 connections behind real socket drivers. */

import type { Socket } from "node:net";
import {
  grpcServices,
  nodeChunkPool,
  ServerConnection,
  type ServiceTable,
  serverLimits,
  TimerWheel,
} from "@etcd-ts/grpc";
import { HandshakeQueue, SocketDriver, type SocketLoop } from "@etcd-ts/grpc/internal";
import { costs } from "./costs.js";
import type { EventLoop } from "./event-loop.js";
import { linkMs, type ModelSocket } from "./socket.js";

export interface Dial {
  readonly address: string;
  /** It is the connection's flow. */
  readonly user: string;
  readonly socket: ModelSocket;
  isClosed: boolean;
  /** The port sets it while the handshake waits. */
  onClose?: () => void;
  established(): void;
}

const backlogMax = 4096;
const timerMs = 10;

export class ClientPort {
  readonly #loop: EventLoop;
  readonly #services: ReturnType<typeof grpcServices>;
  readonly #wheel = new TimerWheel(0);
  readonly #sockets: SocketLoop;
  readonly #handshakes: HandshakeQueue;
  readonly #backlog: Dial[] = [];

  constructor(loop: EventLoop, services: ServiceTable) {
    this.#loop = loop;
    this.#services = grpcServices(services);
    this.#sockets = { budget: loop.budget, flushes: loop.flushes, after: (ms, work) => void loop.setTimer(ms, work) };
    this.#handshakes = new HandshakeQueue(loop, loop.budget);
    const advance = (): void => {
      this.#wheel.advance(loop.now());
      loop.setTimer(timerMs, advance);
    };
    advance();
  }

  connect(dial: Dial): void {
    if (this.#backlog.length < backlogMax && this.#backlog.push(dial) === 1) this.#loop.post(() => this.#accept());
  }

  /** libuv accepts one connection in an iteration. Its hello is read in the next. */
  #accept(): void {
    const dial = this.#backlog.shift() as Dial;
    this.#loop.spend(costs.accept);
    this.#loop.budget.accepted();
    this.#loop.post(() => this.#onHello(dial));
    if (this.#backlog.length > 0) this.#loop.post(() => this.#accept());
  }

  /** As `TlsAcceptor` does. */
  #onHello(dial: Dial): void {
    const leave = this.#handshakes.add(dial.address, backlogMax, () => this.#shakeHands(dial));
    dial.onClose = () => this.#loop.post(leave);
    if (dial.isClosed) dial.onClose();
  }

  #shakeHands(dial: Dial): void {
    this.#loop.spend(costs.hello);
    this.#loop.setTimer(2 * linkMs, () => {
      if (dial.isClosed) return;
      this.#loop.spend(costs.finished);
      this.serve(dial);
    });
  }

  /** Takes a connection whose handshake has ended. */
  serve({ address, user, socket, established }: Dial): void {
    const [loop, timers] = [this.#loop, this.#wheel];
    const peer = { address, tls: true, commonName: user };
    const limits = { ...serverLimits, streamsMax: 0xffff_ffff };
    const { connection } = new ServerConnection(
      { services: this.#services, http: undefined, limits, pool: nodeChunkPool, timers, gunzip: undefined, peer },
      { onOutput: () => driver.wake(), onOver: () => {} },
    );
    const receive = connection.receive.bind(connection);
    connection.receive = (bytes, nowMs) => {
      const before = connection.frameCount;
      receive(bytes, nowMs);
      loop.spend((connection.frameCount - before) * costs.frame + bytes.length * costs.frameByte);
    };
    const driver = new SocketDriver(socket as unknown as Socket, connection, loop, undefined, this.#sockets);
    connection.start();
    driver.start(undefined);
    loop.emit(linkMs, established);
  }
}
