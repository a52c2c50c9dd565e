/**
 * etcdserverpb.Watch as the proxy serves it: each watch of a call is a subscriber of the shared ones. Requests are answered
 * in their order, as by a member: clients tell by that order which watch a `created` is for.
 */

import { errorSpecs, grpcCodeNames, isEtcdError, watch } from "@etcd-ts/api";
import {
  type ResponseHeader,
  type WatchCreateRequest,
  WatchCreateRequest_FilterType,
  type WatchRequest,
  type WatchResponseInit,
} from "@etcd-ts/api/etcdserverpb";
import type { Event } from "@etcd-ts/api/mvccpb";
import { isCompactedError } from "@etcd-ts/client";
import {
  type MetadataEntries,
  type MethodHandler,
  type ServerCall,
  StatusCode,
  type StreamReceiver,
} from "@etcd-ts/grpc";
import { malformed } from "@etcd-ts/server/internal";
import type { SharedWatches, Subscriber } from "./shared-watches.js";
import type { UpstreamStream, WatchedRange } from "./upstream-stream.js";
import { WatchOutbox } from "./watch-outbox.js";
import { cutResponse, responseSizes, revisionOf } from "./watch-responses.js";

/** A member allows as many on one stream. */
const watchesMax = 100_000;
/** The id in a response that refuses a watch, or is about all of the stream. */
const noWatchId = -1n;
const tokenNames: ReadonlySet<string> = new Set(["authorization", "token"]);
/** After so many rounds a progress request is left without a response, as a member may leave it. */
const progressAttemptsMax = 8;

/** `onStreamFull` is called when a watch is refused because its stream has too many. */
export function watchHandler(watches: SharedWatches, onStreamFull?: (call: ServerCall) => void): MethodHandler {
  return { kind: "stream", open: (call) => new ProxiedStream(call, watches, () => onStreamFull?.(call)) };
}

class ProxiedStream implements StreamReceiver {
  readonly upstream: UpstreamStream;
  readonly metadata: MetadataEntries;
  readonly #call: ServerCall;
  readonly #watches: SharedWatches;
  readonly #outbox: WatchOutbox;
  readonly #onFull: () => void;
  /** Those that the member has neither created nor refused yet. */
  readonly #pending: Set<Subscription> = new Set();
  readonly #subscriptions: Map<bigint, Subscription> = new Map();
  /** Those whose events the caller does not take now: they begin again where they stopped. */
  readonly #parked: Set<Subscription> = new Set();
  /** Requests that wait for the replies before them. No more are read meanwhile. */
  readonly #requests: WatchRequest[] = [];
  /** The highest revision that the client was given. It would get events twice if it resumed at an earlier progress. */
  #sentRevision = 0;
  #isProgressWanted = false;
  #isReportingProgress = false;
  #isHandling = false;
  #nextId = 0n;

  constructor(call: ServerCall, watches: SharedWatches, onFull: () => void) {
    this.#call = call;
    this.#onFull = onFull;
    this.#watches = watches;
    this.upstream = watches.newStream();
    this.metadata = call.metadata.filter(([name]) => tokenNames.has(name));
    this.#outbox = new WatchOutbox(call, () => this.#resume());
    call.onCancel(() => this.#close());
  }

  onMessage(bytes: Uint8Array): void {
    try {
      this.#requests.push(watch.watch.request.decode(bytes.slice()));
    } catch (error) {
      this.#close();
      return this.#call.end(malformed(error));
    }
    this.#handleRequests();
  }

  /** A client that has closed its sending side still gets events. */
  onHalfClose(): void {}

  /** The member has created the watch. Ids are given only now, because a watch that is refused takes none. */
  created(subscription: Subscription, header: ResponseHeader): void {
    const { watchId } = subscription.request;
    if (watchId !== 0n && this.#subscriptions.has(watchId)) {
      return this.refused(subscription, header, "mvcc: duplicate watch ID provided on the WatchStream");
    }
    subscription.id = watchId === 0n ? this.#takeId() : watchId;
    this.#pending.delete(subscription);
    this.#subscriptions.set(subscription.id, subscription);
    this.#sentRevision = Math.max(this.#sentRevision, header.revision);
    this.#outbox.send({ header, watchId: subscription.id, created: true });
    this.#handleRequests();
  }

  refused(subscription: Subscription, header: ResponseHeader, cancelReason: string): void {
    this.#watches.remove(subscription);
    this.#pending.delete(subscription);
    this.#outbox.send({ header, watchId: noWatchId, created: true, canceled: true, cancelReason });
    this.#handleRequests();
  }

  /** False: the events cannot be sent now, and will be asked for again. */
  sendEvents(subscription: Subscription, header: ResponseHeader, events: readonly Event[]): boolean {
    const responses = cutResponse({ header, watchId: subscription.id, events }, responseSizes(subscription.request));
    if (!this.#outbox.hasRoomFor(responses[0] ?? {})) {
      this.#watches.remove(subscription);
      this.#parked.add(subscription);
      return false;
    }
    this.#sentRevision = Math.max(this.#sentRevision, revisionOf(events.at(-1)));
    for (const response of responses) this.#outbox.send(response);
    return true;
  }

  /** A client that does not read gets no notifications. */
  notify({ id }: Subscription, header: ResponseHeader): void {
    if (!this.#outbox.isEmpty) return;
    this.#sentRevision = Math.max(this.#sentRevision, header.revision);
    this.#outbox.send({ header, watchId: id });
  }

  end(subscription: Subscription, response: WatchResponseInit): void {
    this.#watches.remove(subscription);
    this.#subscriptions.delete(subscription.id);
    this.#parked.delete(subscription);
    this.#outbox.send({ ...response, watchId: subscription.id, canceled: true });
  }

  #handleRequests(): void {
    if (this.#isHandling) return;
    this.#isHandling = true;
    while (this.#requests[0] !== undefined && this.#outbox.isEmpty && this.#handle(this.#requests[0])) {
      this.#requests.shift();
    }
    this.#isHandling = false;
    if (this.#requests.length > 0) this.#call.pauseReceiving();
    else this.#call.resumeReceiving();
  }

  /** False: it must wait. Creates are answered in order by the member; the proxy's own replies wait for them. */
  #handle({ requestUnion }: WatchRequest): boolean {
    const hasRoom = this.#pending.size + this.#subscriptions.size < watchesMax;
    if (requestUnion?.kind === "createRequest" && hasRoom) {
      const subscription = new Subscription(this, requestUnion.value);
      this.#pending.add(subscription);
      this.#watches.add(subscription);
      return true;
    }
    if (this.#pending.size > 0) return false;
    if (requestUnion?.kind === "createRequest") this.#refuseAsFull();
    else if (requestUnion?.kind === "cancelRequest") this.#cancel(requestUnion.value.watchId);
    else if (requestUnion?.kind === "progressRequest") void this.#reportProgress();
    return true;
  }

  #refuseAsFull(): void {
    this.#onFull();
    const cancelReason = errorSpecs.requestTooManyRequests.message;
    this.#outbox.send({ watchId: noWatchId, created: true, canceled: true, cancelReason });
  }

  #takeId(): bigint {
    while (this.#subscriptions.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(watchId: bigint): void {
    const subscription = this.#subscriptions.get(watchId);
    if (subscription !== undefined) this.end(subscription, { header: subscription.header });
  }

  /** Requests that come while one is being answered get one response together. */
  async #reportProgress(): Promise<void> {
    this.#isProgressWanted = true;
    if (this.#isReportingProgress) return;
    this.#isReportingProgress = true;
    while (this.#isProgressWanted) {
      this.#isProgressWanted = false;
      for (let attempt = 0; attempt < progressAttemptsMax && !(await this.#tryProgress()); attempt++);
    }
    this.#isReportingProgress = false;
  }

  /** False: the watches, which may be on two upstream streams, have not reported a revision that holds for all. */
  async #tryProgress(): Promise<boolean> {
    if (this.#subscriptions.size === 0 || this.#parked.size > 0) return true;
    const streams = new Set([...this.#subscriptions.values()].map((each) => this.#watches.streamOf(each)));
    const reported = await Promise.all([...streams].map((stream) => stream?.progress()));
    if (!reported.every((revision) => revision !== undefined)) return false;
    let revision = Math.max(...reported);
    let startRevision = 0;
    let header: ResponseHeader | undefined;
    for (const subscription of this.#subscriptions.values()) {
      revision = Math.min(revision, subscription.coveredRevision);
      startRevision = Math.max(startRevision, subscription.request.startRevision);
      header = subscription.header;
    }
    // A member does not respond either while a watch has yet to start.
    if (header === undefined || startRevision > Math.max(...reported) || !this.#outbox.isEmpty) return true;
    if (revision < Math.max(Math.min(...reported), this.#sentRevision, startRevision)) return false;
    this.#sentRevision = revision;
    this.#outbox.send({ header: { ...header, revision }, watchId: noWatchId });
    return true;
  }

  #resume(): void {
    const parked = [...this.#parked];
    this.#parked.clear();
    for (const subscription of parked) this.#watches.add(subscription);
    this.#handleRequests();
  }

  #close(): void {
    for (const subscription of [...this.#pending, ...this.#subscriptions.values()]) this.#watches.remove(subscription);
    this.#pending.clear();
    this.#subscriptions.clear();
    this.#parked.clear();
    this.#requests.length = 0;
  }
}

class Subscription implements Subscriber {
  readonly request: WatchCreateRequest;
  readonly range: WatchedRange;
  readonly ownStream: UpstreamStream;
  id = noWatchId;
  nextRevision: number;
  /** Of the last upstream response; undefined until the watch is created. */
  header: ResponseHeader | undefined;
  readonly #stream: ProxiedStream;
  /** Filters and the types of events that they leave out have the same numbers. Source: rpc.proto, kv.proto. */
  readonly #filters: ReadonlySet<number>;
  #progressRevision = 0;

  constructor(stream: ProxiedStream, request: WatchCreateRequest) {
    const { key, rangeEnd, prevKv, progressNotify, filters } = request;
    const { NOPUT, NODELETE } = WatchCreateRequest_FilterType;
    const filter = filters.includes(NOPUT) ? "noPut" : filters.includes(NODELETE) ? "noDelete" : undefined;
    this.#stream = stream;
    this.request = request;
    this.range = { key, rangeEnd, prevKv, progressNotify, filter, metadata: stream.metadata };
    this.ownStream = stream.upstream;
    this.nextRevision = request.startRevision;
    this.#filters = new Set(filters);
  }

  /** It has been given all events up to here. */
  get coveredRevision(): number {
    return Math.max(this.nextRevision - 1, this.#progressRevision);
  }

  created(header: ResponseHeader): void {
    // It may only have begun again.
    if (this.header !== undefined) return;
    this.header = header;
    this.#stream.created(this, header);
  }

  received(header: ResponseHeader, events: readonly Event[]): void {
    const wanted = events.filter((event) => revisionOf(event) >= this.nextRevision && !this.#filters.has(event.type));
    if (wanted.length > 0 && !this.#stream.sendEvents(this, header, wanted)) {
      this.nextRevision = revisionOf(wanted[0]);
      return;
    }
    this.header = header;
    this.nextRevision = Math.max(this.nextRevision, revisionOf(events.at(-1)) + 1);
  }

  progressed(header: ResponseHeader, { isNotification }: { readonly isNotification: boolean }): void {
    // A shared feed may be behind the subscriber that has just joined it.
    if (header.revision < Math.max(this.coveredRevision, this.request.startRevision)) return;
    this.header = header;
    this.#progressRevision = header.revision;
    if (isNotification) this.#stream.notify(this, header);
  }

  ended(error: unknown, header: ResponseHeader): void {
    if (this.header === undefined) this.#stream.refused(this, header, reasonText(error));
    else if (isCompactedError(error)) this.#stream.end(this, { header, compactRevision: error.compactRevision });
    else this.#stream.end(this, { header, cancelReason: reasonText(error) });
  }
}

/** As members write it: with gRPC's words, which clients look for, except for what is wrong with a range or revision. */
function reasonText(error: unknown): string {
  if (!isEtcdError(error)) return String(error);
  if (error.code === StatusCode.unknown || error.reason === "compacted") return error.message;
  return `rpc error: code = ${grpcCodeNames[error.code]} desc = ${error.message}`;
}
