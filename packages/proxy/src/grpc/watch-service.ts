/** etcdserverpb.Watch as the proxy serves it: each watch of a call is a subscriber of the shared ones. */

import { errorSpecs, grpcCodeNames, isEtcdError, watch } from "@etcd-ts/api";
import type { ResponseHeader, WatchCreateRequest, WatchResponseInit } from "@etcd-ts/api/etcdserverpb";
import type { Event } from "@etcd-ts/api/mvccpb";
import { isCompactedError } from "@etcd-ts/client";
import type { MetadataEntries, MethodHandler, ServerCall, StreamReceiver } from "@etcd-ts/grpc";
import { malformed } from "@etcd-ts/server/internal";
import type { SharedWatches, Subscriber, WatchedRange } from "./shared-watches.js";

/** As many as a member bears on one stream. */
const watchesMax = 100_000;
/** The id in an answer that refuses a watch, or is about all of the stream. */
const noWatchId = -1n;
const tokenNames: ReadonlySet<string> = new Set(["authorization", "token"]);

/** `onStreamFull` is called when a watch is refused because its stream has too many. */
export function watchHandler(watches: SharedWatches, onStreamFull?: (call: ServerCall) => void): MethodHandler {
  return { kind: "stream", open: (call) => new ProxiedStream(call, watches, () => onStreamFull?.(call)) };
}

class ProxiedStream implements StreamReceiver {
  readonly #call: ServerCall;
  readonly #watches: SharedWatches;
  readonly #onFull: () => void;
  readonly #metadata: MetadataEntries;
  readonly #subscriptions: Map<bigint, Subscription> = new Map();
  /** Those whose events the caller does not take now: they begin again where they stopped. */
  readonly #parked: Set<Subscription> = new Set();
  /** Those that have not told yet how far they are, since the caller has asked. */
  readonly #unheard: Set<Subscription> = new Set();
  #progressRevision = 0;
  #isBlocked = false;
  #nextId = 0n;

  constructor(call: ServerCall, watches: SharedWatches, onFull: () => void) {
    this.#call = call;
    this.#onFull = onFull;
    this.#watches = watches;
    this.#metadata = call.metadata.filter(([name]) => tokenNames.has(name));
    call.onDrain(() => this.#resume());
    call.onCancel(() => this.#close());
  }

  onMessage(bytes: Uint8Array): void {
    let request: ReturnType<typeof watch.watch.request.decode>;
    try {
      request = watch.watch.request.decode(bytes.slice());
    } catch (error) {
      this.#close();
      return this.#call.end(malformed(error));
    }
    const { requestUnion } = request;
    if (requestUnion?.kind === "createRequest") this.#create(requestUnion.value);
    else if (requestUnion?.kind === "cancelRequest") this.#cancel(requestUnion.value.watchId);
    else if (requestUnion?.kind === "progressRequest") this.#askProgress();
  }

  /** Who asks for no more still gets events. */
  onHalfClose(): void {}

  send(response: WatchResponseInit): void {
    const codec = watch.watch.response;
    const taken = this.#call.send(
      codec.size(response),
      (target, offset) => void codec.encode(response, target, offset),
    );
    if (!taken) this.#isBlocked = true;
  }

  /** False: the events cannot be sent now, and will be asked for again. */
  mayReceive(subscription: Subscription, events: readonly Event[]): boolean {
    const sizeBytes = events.reduce((sum, { kv, prevKv }) => sum + sizeOf(kv) + sizeOf(prevKv), 0);
    if (sizeBytes > 0 && this.#call.canSend?.(sizeBytes) === false) this.#isBlocked = true;
    if (!this.#isBlocked) return true;
    this.#watches.remove(subscription);
    this.#parked.add(subscription);
    return false;
  }

  /** A subscription has had all events up to a revision. */
  heard(subscription: Subscription, header: ResponseHeader): void {
    if (!this.#unheard.delete(subscription)) return;
    this.#progressRevision = Math.min(this.#progressRevision, header.revision);
    if (this.#unheard.size > 0) return;
    this.send({ header: { ...header, revision: this.#progressRevision }, watchId: noWatchId });
  }

  forget(subscription: Subscription): void {
    this.#subscriptions.delete(subscription.id);
    this.#parked.delete(subscription);
    this.#unheard.delete(subscription);
  }

  #create(request: WatchCreateRequest): void {
    const { watchId, startRevision, filters } = request;
    const refusal = this.#refusal(watchId);
    if (refusal !== undefined) {
      return this.send({ watchId: noWatchId, created: true, canceled: true, cancelReason: refusal });
    }
    const { key, rangeEnd, prevKv, progressNotify } = request;
    const subscription = new Subscription(this, {
      id: watchId === 0n ? this.#takeId() : watchId,
      range: { key, rangeEnd, prevKv, progressNotify, metadata: this.#metadata },
      startRevision,
      filters: new Set(filters),
    });
    this.#subscriptions.set(subscription.id, subscription);
    this.#watches.add(subscription);
  }

  #refusal(watchId: bigint): string | undefined {
    if (this.#subscriptions.has(watchId) && watchId !== 0n)
      return "mvcc: duplicate watch ID provided on the WatchStream";
    if (this.#subscriptions.size < watchesMax) return undefined;
    this.#onFull();
    return errorSpecs.requestTooManyRequests.message;
  }

  #takeId(): bigint {
    while (this.#subscriptions.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(watchId: bigint): void {
    const subscription = this.#subscriptions.get(watchId);
    if (subscription === undefined) return;
    this.#watches.remove(subscription);
    this.forget(subscription);
    this.send({ header: subscription.header, watchId, canceled: true });
  }

  #askProgress(): void {
    for (const subscription of this.#subscriptions.values()) this.#unheard.add(subscription);
    this.#progressRevision = Number.MAX_SAFE_INTEGER;
    this.#watches.requestProgress();
  }

  #resume(): void {
    this.#isBlocked = false;
    const parked = [...this.#parked];
    this.#parked.clear();
    for (const subscription of parked) this.#watches.add(subscription);
    if (this.#unheard.size > 0) this.#watches.requestProgress();
  }

  #close(): void {
    for (const subscription of this.#subscriptions.values()) this.#watches.remove(subscription);
    this.#subscriptions.clear();
    this.#parked.clear();
  }
}

interface SubscriptionOptions {
  readonly id: bigint;
  readonly range: WatchedRange;
  readonly startRevision: number;
  /** Types of events that are left out. Source: rpc.proto WatchCreateRequest.FilterType, Event.EventType. */
  readonly filters: ReadonlySet<number>;
}

class Subscription implements Subscriber {
  readonly id: bigint;
  readonly range: WatchedRange;
  nextRevision: number;
  header: ResponseHeader | undefined;
  readonly #stream: ProxiedStream;
  readonly #filters: ReadonlySet<number>;

  constructor(stream: ProxiedStream, { id, range, startRevision, filters }: SubscriptionOptions) {
    this.#stream = stream;
    this.id = id;
    this.range = range;
    this.nextRevision = startRevision;
    this.#filters = filters;
  }

  created(header: ResponseHeader): void {
    // It may only have begun again.
    if (this.header === undefined) this.#stream.send({ header, watchId: this.id, created: true });
    this.header = header;
  }

  received(header: ResponseHeader, events: readonly Event[]): void {
    if (!this.#stream.mayReceive(this, events)) return;
    this.header = header;
    if (events.length === 0) {
      if (this.range.progressNotify) this.#stream.send({ header, watchId: this.id });
      this.#stream.heard(this, header);
      return;
    }
    const isNew = ({ kv }: Event): boolean => (kv?.modRevision ?? 0) >= this.nextRevision;
    const wanted = events.filter((event) => isNew(event) && !this.#filters.has(event.type));
    this.nextRevision = Math.max(this.nextRevision, (events.at(-1)?.kv?.modRevision ?? 0) + 1);
    if (wanted.length > 0) this.#stream.send({ header, watchId: this.id, events: wanted });
  }

  ended(error: unknown, header: ResponseHeader): void {
    this.#stream.forget(this);
    const compactRevision = isCompactedError(error) ? error.compactRevision : 0;
    const isRefused = this.header === undefined;
    this.#stream.send({
      header,
      watchId: isRefused ? noWatchId : this.id,
      created: isRefused,
      canceled: true,
      compactRevision,
      cancelReason: compactRevision === 0 ? reasonText(error) : "",
    });
  }
}

function sizeOf(record: Event["kv"]): number {
  return record === undefined ? 0 : record.key.length + record.value.length;
}

/** As Go's servers write it: clients look for gRPC's words. */
function reasonText(error: unknown): string {
  if (!isEtcdError(error)) return String(error);
  return `rpc error: code = ${grpcCodeNames[error.code]} desc = ${error.message}`;
}
