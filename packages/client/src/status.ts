/** Whether a client is connected, for programs that show or log it. */

import { queueMicrotask } from "@etcd-ts/grpc";

/**
 * - `idle`: no connection has been made or has failed yet; the first call makes one.
 * - `connected`: at least one endpoint is connected. The cluster may still have no leader.
 * - `disconnected`: none is. A client that was connected keeps trying.
 * - `closed`: for good.
 */
export type ConnectionStatus = "idle" | "connected" | "disconnected" | "closed";

/** While the client is disconnected, `detail` says why each endpoint failed. Otherwise it is empty. */
export type StatusListener = (status: ConnectionStatus, detail: string) => void;

export class StatusEvents {
  readonly listeners: Set<StatusListener> = new Set();
  #status: ConnectionStatus = "idle";

  get status(): ConnectionStatus {
    return this.#status;
  }

  /** Listeners are called afterwards, so that what they do or throw does not interrupt the transport. */
  set(status: ConnectionStatus, detail = ""): void {
    if (status === this.#status || this.#status === "closed") return;
    this.#status = status;
    for (const listener of this.listeners) queueMicrotask(() => listener(status, detail));
  }
}
