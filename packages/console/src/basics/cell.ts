/** A value that changes, and who wants to know. */

import { useEffect, useState } from "preact/hooks";

export class Cell<Value> {
  #value: Value;
  readonly #listeners = new Set<() => void>();

  constructor(value: Value) {
    this.#value = value;
  }

  get value(): Value {
    return this.#value;
  }

  set value(value: Value) {
    if (Object.is(value, this.#value)) return;
    this.#value = value;
    for (const listener of [...this.#listeners]) listener();
  }

  /** Returns how to end it. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

/** The cell's value; the component is drawn again whenever it changes. */
export function useCell<Value>(cell: Cell<Value>): Value {
  const [, redraw] = useState<object>();
  const seen = cell.value;
  useEffect(() => {
    const end = cell.subscribe(() => redraw({}));
    // Between drawing and now it may have changed already.
    if (!Object.is(seen, cell.value)) redraw({});
    return end;
  }, [cell]);
  return seen;
}
