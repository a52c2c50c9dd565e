/** The responses of one watch stream on their way to a client, in order. */

import { watch } from "@etcd-ts/api";
import type { WatchResponseInit } from "@etcd-ts/api/etcdserverpb";
import type { ServerCall } from "@etcd-ts/grpc";

/** Unsent bytes of a call from which on it takes no more: half of what the transport would give the call up for. */
const unsentBytesMax = 4 * 1024 * 1024;

export class WatchOutbox {
  readonly #call: ServerCall;
  /** Replies, and the rest of one upstream response: no further events are taken while anything waits here. */
  #waiting: WatchResponseInit[] = [];

  /** `onRoom` is called when the client has read, and nothing waits any more. */
  constructor(call: ServerCall, onRoom: () => void) {
    this.#call = call;
    call.onDrain(() => {
      const waiting = this.#waiting;
      this.#waiting = [];
      for (const response of waiting) this.send(response);
      if (this.isEmpty) onRoom();
    });
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Whether the response would leave without waiting here. If not, `onRoom` follows. */
  hasRoomFor(response: WatchResponseInit): boolean {
    return this.#admits(watch.watch.response.size(response));
  }

  send(response: WatchResponseInit): void {
    const codec = watch.watch.response;
    const sizeBytes = this.isEmpty ? codec.size(response) : 0;
    if (!this.#admits(sizeBytes)) this.#waiting.push(response);
    else this.#call.send(sizeBytes, (target, offset) => void codec.encode(response, target, offset));
  }

  #admits(sizeBytes: number): boolean {
    return this.isEmpty && this.#call.unsentBytes < unsentBytesMax && this.#call.canSend?.(sizeBytes) !== false;
  }
}
