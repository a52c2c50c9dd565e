/**
 * One watch as its user sees it: an iterator of responses that continues across broken connections, without a gap and
 * without a repetition, until it is left, ends with an error, or the client is closed.
 */

import { zeroByte } from "@etcd-ts/api";
import {
  createResponseHeader,
  type ResponseHeader,
  type WatchCreateRequestInit,
  type WatchResponse as WireWatchResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { Event } from "@etcd-ts/api/mvccpb";
import { AsyncQueue, type Taker, Takers } from "./async-queue.js";
import { SeenHistory } from "./history-check.js";
import type { Loop } from "./leavable.js";

/** Events of one or more whole revisions, or none: all events up to `header.revision` have been delivered. */
export interface WatchResponse {
  readonly header: ResponseHeader;
  readonly events: readonly Event[];
}

/**
 * The number of bytes of events that may wait for a slow consumer. Above it the watch is cancelled on the server, and
 * resumed where it stopped when the consumer has caught up: memory stays bounded and nothing is lost, unless it is
 * compacted meanwhile.
 */
export const waitingBytesMax: number = 16 * 1024 * 1024;
/** What an event costs in memory besides its bytes. */
const eventBytes = 300;

/** The events of a response to a progress request, recognised by identity. */
const requestedProgress: readonly Event[] = [];

/** The calls that a watcher makes to the stream that carries it. */
export interface WatcherHost {
  /** The consumer has left, or the watcher has ended: forget it. */
  remove(watcher: Watcher): void;
  /** Stops the watch on the server; `resume` starts it again. */
  park(watcher: Watcher): void;
  resume(watcher: Watcher): void;
  /**
   * Called when the consumer starts or stops waiting, which happens for every event. All watchers share one function.
   */
  readonly setBusy?: (isBusy: boolean) => void;
  /** Requests progress for the watches of the stream. */
  requestProgress?(): void;
  /** Whether the server responds to progress requests. */
  reportsProgress?(): boolean;
  /** Returns the error that the consumer gets in place of the server's. */
  explain?(error: unknown): unknown;
  /** Observes the registration, which may happen many times. */
  onRegister?(request: WatchCreateRequestInit): void;
  onRegistered?(header: ResponseHeader): void;
  /** The connection is lost; the watch will resume. */
  onInterrupted?(error: unknown): void;
}

/** A watch; made by `EtcdClient.watch`. */
export class Watcher implements AsyncIterableIterator<WatchResponse> {
  /** Resolves when the server has registered the watch for the first time: what happens from then on is seen. */
  readonly created: Promise<ResponseHeader>;
  /** Tells the stream what must still be true of the cluster when the watch resumes. */
  readonly history: SeenHistory = new SeenHistory();
  /** @internal A consumer with little memory may lower it. */
  waitingBytesMax: number = waitingBytesMax;
  readonly #request: WatchCreateRequestInit;
  readonly #host: WatcherHost;
  readonly #queue: AsyncQueue<WatchResponse>;
  readonly #onCreated: (header: ResponseHeader) => void;
  readonly #onNotCreated: (error: unknown) => void;
  #nextRevision: number;
  #header: ResponseHeader = createResponseHeader();
  #fragments: Event[] = [];
  #waitingBytes = 0;
  /** The last revision up to which the server said that all was sent, if nothing came since; 0 means none. */
  #quietSince = 0;
  #isCreated = false;
  #parked = false;
  #ended = false;

  /** If `request.startRevision` is 0, the watch starts now. */
  constructor(request: WatchCreateRequestInit, host: WatcherHost) {
    this.#request = request;
    this.#host = host;
    this.#nextRevision = request.startRevision ?? 0;
    this.#queue = new AsyncQueue({
      onEmpty: () => this.#caughtUp(),
      onReturn: () => this.end(),
      onWaiting: host.setBusy,
    });
    const { promise, resolve, reject } = withResolvers<ResponseHeader>();
    this.created = promise;
    this.#onCreated = resolve;
    this.#onNotCreated = reject;
    // A caller that only iterates learns of the failure from the iterator.
    promise.catch(() => {});
    host.setBusy?.(true);
  }

  /** The first revision that has not been delivered yet; 0 means that the watch has not been registered. */
  get nextRevision(): number {
    return this.#nextRevision;
  }

  /** The header of the last response of any kind; zeros before there was one. */
  get header(): ResponseHeader {
    return this.#header;
  }

  /** Gives the stream the first key of the watched range. */
  get key(): Uint8Array {
    return this.#request.key?.length ? this.#request.key : zeroByte;
  }

  get ended(): boolean {
    return this.#ended;
  }

  get parked(): boolean {
    return this.#parked;
  }

  /** The next response; rejects once with what ended the watch. */
  next(): Promise<IteratorResult<WatchResponse>> {
    return this.#queue.next();
  }

  /** Ends the watch. */
  return(): Promise<IteratorResult<WatchResponse>> {
    return this.#queue.return();
  }

  /** The watch itself: two loops share its responses. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** The events one by one, without the responses around them. Leaving the loop ends the watch. */
  events(): Loop<Event> {
    return new WatchedEvents(this.#queue);
  }

  /** Works like `EtcdClient.requestProgress` for the watches that share this watch's stream. */
  requestProgress(): void {
    this.#host.requestProgress?.();
  }

  /** @internal It is false once a registration has shown that the server ignores progress requests. */
  get reportsProgress(): boolean {
    return this.#host.reportsProgress?.() ?? true;
  }

  /** Responses that wait for the consumer. */
  get waiting(): number {
    return this.#queue.size;
  }

  /** Gives the stream the request that starts the watch, or resumes it. */
  createRequest(watchId: bigint): WatchCreateRequestInit {
    this.#fragments = [];
    const request = { ...this.#request, startRevision: this.#nextRevision, watchId, fragment: true };
    this.#host.onRegister?.(request);
    return request;
  }

  /** Called by the stream: the server has registered the watch as of `header.revision`. */
  registered(header: ResponseHeader): void {
    const error = this.history.otherCluster(header);
    if (error !== undefined) return this.end(error);
    // For a watch that joins another, Go's grpc-proxy makes up a header with the start revision, which may not exist yet.
    if (header.clusterId !== 0n || header.revision !== this.#nextRevision) this.history.sawHeader(header);
    // Events after this revision are delivered, whether or not the stream lives to deliver the first.
    if (this.#nextRevision === 0) this.#nextRevision = header.revision + 1;
    this.#header = header;
    this.#settleCreated();
    this.#onCreated(header);
    this.#host.onRegistered?.(header);
  }

  /** Called by the stream: it has ended, or could not be opened, and will be opened again. */
  interrupted(error: unknown): void {
    this.#host.onInterrupted?.(error);
  }

  /**
   * Called by the stream when the server reports that all events up to `header.revision` have been sent. etcd before
   * 3.4.25 and 3.5.8 also reports that for watches that are still behind (etcd-io/etcd#15220), so a report is trusted
   * only once the next one has arrived without any event in between.
   */
  progressed(header: ResponseHeader): void {
    if (this.#ended || this.#parked) return;
    this.#header = header;
    this.history.sawHeader(header);
    this.#nextRevision = Math.max(this.#nextRevision, this.#quietSince + 1);
    this.#quietSince = header.revision;
  }

  /** Called by the stream: passes a progress response to a consumer that has requested one. */
  tellProgress(header: ResponseHeader): void {
    if (!this.#ended && !this.#parked) this.#queue.push({ header, events: requestedProgress });
  }

  /**
   * Whether a response is for a progress request, as opposed to the notifications of `progressNotify`.
   *
   * @internal
   */
  isRequestedProgress({ events }: WatchResponse): boolean {
    return events === requestedProgress;
  }

  /**
   * Called by the stream: events, or the news that there are none up to a revision. `sizeBytes` is that of the encoded response,
   * whose memory the events keep.
   */
  received({ events, fragment }: WireWatchResponse, header: ResponseHeader, sizeBytes = 0): void {
    if (this.#ended || this.#parked) return;
    this.#header = header;
    this.#quietSince = 0;
    if (this.#queue.size === 0 && this.#fragments.length === 0) this.#waitingBytes = 0;
    this.#waitingBytes += sizeBytes + events.length * eventBytes;
    if (fragment) {
      for (const event of events) this.#fragments.push(event);
      return;
    }
    let all = events;
    if (this.#fragments.length > 0) {
      all = this.#fragments.concat(events);
      this.#fragments = [];
    }
    const lastEvent = all.at(-1);
    this.history.sawHeader(header);
    this.history.sawEvents(all);
    const last = lastEvent?.kv?.modRevision ?? header.revision;
    this.#nextRevision = Math.max(this.#nextRevision, last + 1);
    this.#queue.push({ header, events: all });
    if (this.#queue.size > 0 && this.#waitingBytes > this.waitingBytesMax) {
      this.#parked = true;
      this.#host.park(this);
    }
  }

  /** The watch is over; with an error, the consumer's loop throws it after what waits. */
  end(cause?: unknown, header?: ResponseHeader): void {
    if (this.#ended) return;
    const error = this.#host.explain?.(cause) ?? cause;
    if (header !== undefined) this.#header = header;
    this.#ended = true;
    this.#settleCreated();
    this.#onNotCreated(error ?? new Error("the watch has ended"));
    this.#queue.end(error);
    this.#host.remove(this);
  }

  #settleCreated(): void {
    if (this.#isCreated) return;
    this.#isCreated = true;
    this.#host.setBusy?.(false);
  }

  #caughtUp(): void {
    if (!this.#parked || this.#ended) return;
    this.#parked = false;
    this.#host.resume(this);
  }
}

/**
 * The events of a queue of responses. Not a generator, whose `return` would wait for the next event, and whose every
 * event would cost some promises more than the one that its consumer awaits.
 */
class WatchedEvents implements Loop<Event>, Taker<WatchResponse> {
  readonly #responses: AsyncQueue<WatchResponse>;
  #events: readonly Event[] = [];
  #at = 0;
  /** Calls of `next` that have got no event yet, in order. While there are any, the next response is waited for. */
  readonly #takers: Takers<Event> = new Takers();
  readonly #wait = (resolve: Taker<Event>["resolve"], reject: Taker<Event>["reject"]): void => {
    const isFirst = this.#takers.isEmpty;
    this.#takers.push({ resolve, reject });
    if (isFirst) this.#handOut();
  };

  constructor(responses: AsyncQueue<WatchResponse>) {
    this.#responses = responses;
  }

  next(): Promise<IteratorResult<Event>> {
    if (this.#at >= this.#events.length) return new Promise(this.#wait);
    return Promise.resolve({ value: this.#events[this.#at++] as Event, done: false });
  }

  async return(): Promise<IteratorResult<Event, undefined>> {
    this.#events = [];
    await this.#responses.return();
    return { value: undefined, done: true };
  }

  async throw(error: unknown): Promise<never> {
    await this.return();
    throw error;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Called by the queue. */
  resolve(next: IteratorResult<WatchResponse>): void {
    if (next.done === true) return this.#finish();
    this.#events = next.value.events;
    this.#at = 0;
    this.#handOut();
  }

  /** Called by the queue. */
  reject(error: unknown): void {
    this.#takers.shift()?.reject(error);
    this.#finish();
  }

  /** A response may be only a progress notification, without events. */
  #handOut(): void {
    while (!this.#takers.isEmpty) {
      const value = this.#events[this.#at];
      if (value !== undefined) {
        this.#at++;
        this.#takers.shift()?.resolve({ value, done: false });
        continue;
      }
      const next = this.#responses.shift();
      if (next === undefined) return this.#responses.wait(this);
      this.#events = next.events;
      this.#at = 0;
    }
  }

  #finish(): void {
    const end = { value: undefined, done: true } as const;
    for (let taker = this.#takers.shift(); taker !== undefined; taker = this.#takers.shift()) taker.resolve(end);
  }
}

function withResolvers<T>(): { promise: Promise<T>; resolve: (value: T) => void; reject: (error: unknown) => void } {
  let resolve: (value: T) => void = () => {};
  let reject: (error: unknown) => void = () => {};
  const promise = new Promise<T>((onValue, onError) => {
    resolve = onValue;
    reject = onError;
  });
  return { promise, resolve, reject };
}
