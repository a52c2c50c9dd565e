/**
 * The transport of commands that look at particular members. When no endpoint takes a connection, and one of them
 * refuses gRPC as a quarantined member does, calls go to that one over HTTP/1.1, so that the operator learns the cause.
 */

import { type CancelSignal, type Connection, SocketTransport, type SocketTransportOptions } from "@etcd-ts/client";
import { JsonConnection } from "./json-connection.js";

export class DiagnosticTransport extends SocketTransport {
  /** Called when the last endpoint has failed, or one is connected. */
  readonly #waiters: Set<() => void>;

  constructor(options: Omit<SocketTransportOptions, "onStatus">) {
    const waiters = new Set<() => void>();
    const onStatus = (): void => {
      for (const wake of waiters) wake();
    };
    super({ ...options, onStatus });
    this.#waiters = waiters;
  }

  override connect(timeoutMs: number | undefined, signal: CancelSignal | undefined): Connection | Promise<Connection> {
    const ready = super.connect(timeoutMs, signal);
    if (!(ready instanceof Promise)) return ready;
    return new Promise((resolve, reject) => {
      const fallBack = (): void => {
        const member = this.refusingMember;
        if (member !== undefined) resolve(new JsonConnection(member));
      };
      this.#waiters.add(fallBack);
      void ready.then(resolve, reject).finally(() => this.#waiters.delete(fallBack));
      fallBack();
    });
  }
}
