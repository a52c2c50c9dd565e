/**
 * The sending end of a stream: the body of the response to a peer that dialled us. It holds at most one connection; a
 * newer one replaces it. Messages leave together when `flush` is called, and at most `waitLimits.peerStreamMessages` wait while the peer is
 * slow.
 *
 * Source: etcd server/etcdserver/api/rafthttp/stream.go (streamWriter).
 */

import { concatBytes } from "@etcd-ts/api";
import type { Message } from "@etcd-ts/raft";
import type { Clock, ServedBody, Timer } from "../env.js";
import { waitLimits } from "../scheduler/limits.js";
import type { PeerStatus } from "./peer-status.js";
import type { StreamEncoder } from "./stream-codec.js";

/** Copying a larger frame costs more than a write of its own. */
const joinedBytesMax = 64 * 1024;

export interface StreamWriterPorts {
  readonly clock: Clock;
  readonly status: PeerStatus;
  /** Between two signs of life: a third of the time after which the peer takes a silent stream for dead. */
  readonly heartbeatMs: number;
  reportUnreachable(): void;
}

interface Attached {
  readonly body: ServedBody;
  readonly encoder: StreamEncoder;
  blocked: boolean;
}

export class StreamWriter {
  readonly #ports: StreamWriterPorts;
  readonly #makeEncoder: () => StreamEncoder;
  #attached: Attached | undefined;
  #queue: Message[] = [];
  #heartbeat: Timer | undefined;

  constructor(ports: StreamWriterPorts, makeEncoder: () => StreamEncoder) {
    this.#ports = ports;
    this.#makeEncoder = makeEncoder;
  }

  get isAttached(): boolean {
    return this.#attached !== undefined;
  }

  attach(body: ServedBody): void {
    // Counted first, so that replacing a stream is not taken for a disconnection.
    this.#ports.status.streamOpened();
    this.#detach();
    const attached: Attached = { body, encoder: this.#makeEncoder(), blocked: false };
    this.#attached = attached;
    this.#ports.status.activate();
    body.onDrain(() => {
      attached.blocked = false;
      this.flush();
    });
    body.onClose(() => {
      if (this.#attached === attached) this.#detach();
    });
    this.#armHeartbeat(attached);
  }

  /** False when the message could not be queued. */
  send(message: Message): boolean {
    if (this.#attached === undefined || this.#queue.length >= waitLimits.peerStreamMessages) return false;
    this.#queue.push(message);
    return true;
  }

  close(): void {
    this.#detach();
  }

  /** Writes what has been queued, unless the peer is slow: then it leaves once there is room. */
  flush(): void {
    const attached = this.#attached;
    if (attached === undefined || attached.blocked || this.#queue.length === 0) return;
    const { encoder } = attached;
    const queue = this.#queue;
    this.#queue = [];
    const frames = queue.map((each) => encoder.encode(each));
    const isJoined = frames.length > 1 && frames.every(({ length }) => length <= joinedBytesMax);
    for (const bytes of isJoined ? [concatBytes(frames)] : frames) this.#write(attached, bytes);
  }

  #write(attached: Attached, bytes: Uint8Array): void {
    attached.blocked = !attached.body.write(bytes);
    this.#ports.status.metrics.sentBytes += bytes.length;
  }

  #detach(): void {
    const attached = this.#attached;
    if (attached === undefined) return;
    this.#attached = undefined;
    this.#heartbeat?.cancel();
    attached.body.end();
    if (this.#queue.length > 0) {
      this.#ports.status.metrics.sentFailures += this.#queue.length;
      this.#ports.reportUnreachable();
    }
    this.#queue = [];
    this.#ports.status.streamClosed();
  }

  #armHeartbeat(attached: Attached): void {
    this.#heartbeat?.cancel();
    const { clock, heartbeatMs } = this.#ports;
    // At the same moments on all streams, so that an idle member wakes up once for them. A timer may fire a little early.
    const restMs = heartbeatMs - (clock.now() % heartbeatMs);
    this.#heartbeat = clock.setTimer(restMs < heartbeatMs / 10 ? restMs + heartbeatMs : restMs, () => {
      if (this.#attached !== attached) return;
      if (!attached.blocked) this.#write(attached, attached.encoder.encodeHeartbeat());
      this.#armHeartbeat(attached);
    });
  }
}
