/** Events of what the connection does. */

import type { EventEmitter } from "node:events";
import { ClientClosedError } from "./errors.js";

/** An exception in a handler is rethrown later, so that it does not interrupt the connection's work. */
export function emit(emitter: EventEmitter, event: string, ...values: readonly unknown[]): void {
  try {
    emitter.emit(event, ...values);
  } catch (error) {
    setImmediate(() => {
      throw error;
    });
  }
}

/** An `error` event that ends the process if it has no listener, unless the program itself has closed the client. */
export function emitError(emitter: EventEmitter, error: unknown): void {
  if (error instanceof ClientClosedError && emitter.listenerCount("error") === 0) return;
  emitter.emit("error", error);
}
