/** A client of the model. It speaks real HTTP/2, and takes no time. */

import { Buffer } from "node:buffer";
import { ClientConnection, clientLimits, nodeChunkPool, StatusCode, type TimerWheel } from "@etcd-ts/grpc";
import type { World } from "../world.js";
import type { CallKind, ModelMember } from "./member.js";
import type { Dial } from "./port.js";
import { linkMs, ModelSocket } from "./socket.js";

export type CallResult = "ok" | "refused" | "timeout";

export interface CallShape {
  readonly kind: CallKind;
  /** Of the request of a write, and of the response of a read. */
  readonly bytes: number;
  readonly timeoutMs?: number | undefined;
}

export interface Identity {
  readonly user: string;
  readonly address: string;
}

export class Connection {
  readonly #world: World;
  readonly #timers: TimerWheel;
  readonly #client: ClientConnection;
  readonly #dial: Dial;
  #isEstablished = false;

  /** With `isEstablished`, its handshake has ended before the run. */
  constructor(world: World, timers: TimerWheel, member: ModelMember, identity: Identity, isEstablished: boolean) {
    this.#world = world;
    this.#timers = timers;
    const ignore = (): void => {};
    this.#client = new ClientConnection(
      {
        scheme: "https",
        authority: "m",
        userAgent: "m",
        limits: clientLimits,
        pool: nodeChunkPool,
        timers,
        gunzip: undefined,
      },
      {
        onOutput: () => world.schedule(linkMs, () => this.#flush()),
        onReady: ignore,
        onGoAway: ignore,
        onOver: ignore,
      },
    );
    const { connection } = this.#client;
    const socket = new ModelSocket(member.loop, (bytes) => connection.receive(bytes, world.now));
    const established = (): void => {
      this.#isEstablished = true;
      this.#flush();
    };
    this.#dial = { ...identity, socket, isClosed: false, established };
    connection.start();
    if (isEstablished) member.loop.post(() => member.port.serve(this.#dial));
    else member.port.connect(this.#dial);
  }

  call({ kind, bytes, timeoutMs }: CallShape, done: (result: CallResult) => void): void {
    const isRead = kind === "get" || kind === "list";
    this.#timers.nowMs = this.#world.now;
    const options = isRead ? { timeoutMs, metadata: [["size", String(bytes)] as const] } : { timeoutMs };
    const call = this.#client.open(`/model/${kind}`, options, {
      onMessage: () => {},
      onEnd: ({ code }) => done(code === StatusCode.ok ? "ok" : code === StatusCode.unknown ? "refused" : "timeout"),
    });
    call.sendLast(isRead ? 40 : bytes, () => {});
  }

  close(): void {
    this.#dial.isClosed = true;
    this.#dial.onClose?.();
    this.#dial.socket.closeByClient();
    this.#client.connection.lost("closed");
  }

  #flush(): void {
    const { connection } = this.#client;
    if (!this.#isEstablished || this.#dial.isClosed) return;
    for (const { bytes, lengthBytes } of connection.flush()) {
      const copy = Buffer.from(bytes.subarray(0, lengthBytes));
      nodeChunkPool.release(bytes);
      this.#dial.socket.arrive(copy, () => connection.sent(lengthBytes));
    }
  }
}
