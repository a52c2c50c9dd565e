/** A queue between a producer that pushes items and a consumer that iterates over them. */

export interface AsyncQueueHooks {
  /** The consumer has taken the last item that waited. */
  onEmpty?(): void;
  /** The consumer has left its loop. */
  onReturn?(): void;
  /** The consumer begins to wait for the next item, or waits no longer. */
  readonly onWaiting?: ((isWaiting: boolean) => void) | undefined;
}

/** A consumer that waits for the next item. Exactly one of its methods is called, once. */
export interface Taker<T> {
  resolve(result: IteratorResult<T>): void;
  reject(error: unknown): void;
}

/**
 * The waiting consumers, in order. There is rarely more than one, which is kept outside the array to avoid an
 * allocation.
 */
export class Takers<T> {
  #first: Taker<T> | undefined;
  readonly #others: Taker<T>[] = [];

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  push(taker: Taker<T>): void {
    if (this.#first === undefined) this.#first = taker;
    else this.#others.push(taker);
  }

  shift(): Taker<T> | undefined {
    const first = this.#first;
    this.#first = this.#others.length === 0 ? undefined : this.#others.shift();
    return first;
  }
}

/** Items in the order pushed, then an end or an error. The producer keeps to a limit by `size` and `onEmpty`. */
export class AsyncQueue<T> implements AsyncIterableIterator<T> {
  readonly #hooks: AsyncQueueHooks;
  readonly #onWaiting: AsyncQueueHooks["onWaiting"];
  #items: T[] = [];
  #head = 0;
  readonly #takers: Takers<T> = new Takers();
  #ended: { readonly error: unknown } | undefined;

  constructor(hooks: AsyncQueueHooks = {}) {
    this.#hooks = hooks;
    this.#onWaiting = hooks.onWaiting;
  }

  /** Items that wait for the consumer. */
  get size(): number {
    return this.#items.length - this.#head;
  }

  push(item: T): void {
    if (this.#ended !== undefined) return;
    const taker = this.#takers.shift();
    if (taker === undefined) {
      this.#items.push(item);
      return;
    }
    if (this.#takers.isEmpty) this.#onWaiting?.(false);
    taker.resolve({ value: item, done: false });
  }

  /** Nothing follows the items that wait; with an error, the consumer's loop throws it after them. */
  end(error?: unknown): void {
    if (this.#ended !== undefined) return;
    this.#ended = { error };
    if (!this.#takers.isEmpty) this.#onWaiting?.(false);
    for (let taker = this.#takers.shift(); taker !== undefined; taker = this.#takers.shift()) this.#finish(taker);
  }

  /** Forgets the oldest item that waits. */
  dropOldest(): void {
    if (this.size > 0) this.#take();
  }

  next(): Promise<IteratorResult<T>> {
    if (this.size > 0) return Promise.resolve({ value: this.shift() as T, done: false });
    return new Promise((resolve, reject) => this.wait({ resolve, reject }));
  }

  /** The next item, if one waits for the consumer. */
  shift(): T | undefined {
    if (this.size === 0) return undefined;
    const item = this.#take();
    if (this.size === 0) this.#hooks.onEmpty?.();
    return item;
  }

  /** Gives `taker` the next item, or the end, as soon as there is one. The queue must be empty. */
  wait(taker: Taker<T>): void {
    if (this.#ended !== undefined) return this.#finish(taker);
    if (this.#takers.isEmpty) this.#onWaiting?.(true);
    this.#takers.push(taker);
  }

  return(): Promise<IteratorResult<T>> {
    this.#items = [];
    this.#head = 0;
    this.end();
    this.#hooks.onReturn?.();
    return Promise.resolve({ value: undefined, done: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #take(): T {
    const item = this.#items[this.#head++] as T;
    if (this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  #finish(taker: Taker<T>): void {
    const error = this.#ended?.error;
    if (error === undefined) return taker.resolve({ value: undefined, done: true });
    // The error is thrown once. Further iteration finds the end.
    this.#ended = { error: undefined };
    taker.reject(error);
  }
}
