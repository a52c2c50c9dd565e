/**
 * The sending end of a stream: the body of the response to a peer that dialled us. It holds at most one connection; a
 * newer one replaces it. Messages leave together when `flush` is called, and at most `waitLimits.peerStreamMessages` wait while the peer is
 * slow.
 *
 * Source: etcd server/etcdserver/api/rafthttp/stream.go (streamWriter).
 */

import type { Message } from "@etcd-ts/raft";
import type { Clock, Encode, ServedBody, Timer } from "../env.js";
import { waitLimits } from "../scheduler/limits.js";
import type { PeerStatus } from "./peer-status.js";
import { messageBytesMax, type StreamEncoder, sizeFrameMax } from "./stream-codec.js";

/** Messages share a write up to this size. It limits the buffer that a stream keeps. */
const joinedBytesMax = 256 * 1024;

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
    const queue = this.#queue;
    this.#queue = [];
    for (let next = 0; next < queue.length;) {
      const first = next;
      let sizeBytesMax = 0;
      while (next < queue.length && sizeBytesMax < joinedBytesMax)
        sizeBytesMax += sizeFrameMax(queue[next++] as Message);
      this.#write(attached, sizeBytesMax, (target, offset) => {
        let end = offset;
        for (let i = first; i < next; i++) end = attached.encoder.encode(queue[i] as Message, target, end);
        this.#ports.status.metrics.sentBytes += end - offset;
        return end;
      });
    }
  }

  #write(attached: Attached, sizeBytesMax: number, encode: Encode): void {
    const { body } = attached;
    if (body.writeEncoded !== undefined) attached.blocked = !body.writeEncoded(sizeBytesMax, encode);
    else {
      const bytes = new Uint8Array(sizeBytesMax);
      attached.blocked = !body.write(bytes.subarray(0, encode(bytes, 0)));
    }
  }

  #writeHeartbeat(attached: Attached): void {
    this.#write(attached, messageBytesMax, (target, offset) => {
      const end = attached.encoder.encodeHeartbeat(target, offset);
      this.#ports.status.metrics.sentBytes += end - offset;
      return end;
    });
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
      if (!attached.blocked) this.#writeHeartbeat(attached);
      this.#armHeartbeat(attached);
    });
  }
}
