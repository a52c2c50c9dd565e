/** The listeners of a view. One that throws or rejects affects neither the view nor the others. */

import { inspect } from "node:util";
import { queueMicrotask } from "@etcd-ts/grpc";
import { check, is, oneOf } from "../options.js";
import type { Change } from "./entries.js";

type ViewEvent = "change" | "error";
type Listener = (argument: never) => unknown;

const eventRule = oneOf("change", "error");

export class ViewListeners<T> {
  readonly #listeners: Readonly<Record<ViewEvent, Set<Listener>>> = { change: new Set(), error: new Set() };

  add(event: ViewEvent, listener: Listener): void {
    this.#listeners[check("the event", event, eventRule)].add(check("the listener", listener, is.function));
  }

  remove(event: ViewEvent, listener: Listener): void {
    this.#listeners[check("the event", event, eventRule)].delete(listener);
  }

  clear(): void {
    for (const listeners of Object.values(this.#listeners)) listeners.clear();
  }

  changed(changes: readonly Change<T>[]): void {
    this.#emit("change", changes, (error) => this.failed(error));
  }

  /** Listeners are called afterwards, because the view may be in the middle of a revision. */
  failed(error: unknown): void {
    queueMicrotask(() => {
      if (this.#listeners.error.size === 0) warn(error);
      this.#emit("error", error, warn);
    });
  }

  #emit(event: ViewEvent, argument: unknown, onThrown: (error: unknown) => void): void {
    const listeners = this.#listeners[event];
    // A listener may add or remove others, or close the view.
    for (const listener of [...listeners]) {
      if (listeners.has(listener)) new Promise((resolve) => resolve(listener(argument as never))).catch(onThrown);
    }
  }
}

function warn(error: unknown): void {
  process.emitWarning('a view goes on after an error; handle it with view.on("error", listener)', {
    type: "EtcdViewWarning",
    detail: inspect(error),
  });
}
