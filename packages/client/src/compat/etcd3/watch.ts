/** Watches as event emitters. */

import { EventEmitter, once } from "node:events";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { Watcher as WatchLoop, type WatchResponse } from "../../watcher.js";
import { type Fields, fromMessage, toMessage } from "./convert.js";
import { emit } from "./emit.js";
import { ClientClosedError, castGrpcError, castGrpcErrorMessage, type EtcdError } from "./errors.js";
import { FilterType, type IKeyValue, type IWatchCreateRequest, type IWatchResponse } from "./gen/rpc.js";
import { type Prefix, toBuffer } from "./keys.js";
import type { ConnectionPool } from "./pool.js";
import { type Rangable, Range } from "./range.js";

/** What the server leaves out when only these are wanted. */
const operationNames: Readonly<Record<"put" | "delete", FilterType>> = {
  put: FilterType.Nodelete,
  delete: FilterType.Noput,
};

interface WatcherEvents {
  /** The watch has been requested. */
  connecting: (request: IWatchCreateRequest) => void;
  /** The server has the watch: what happens from now on is seen. */
  connected: (response: IWatchResponse) => void;
  /** One or more revisions' events, or none: nothing has happened for long. */
  data: (response: IWatchResponse) => void;
  put: (kv: IKeyValue, previous?: IKeyValue) => void;
  delete: (kv: IKeyValue, previous?: IKeyValue) => void;
  /** The watch was cancelled by `cancel`, or the client was closed. */
  end: () => void;
  /** The connection is lost. The watch resumes where it stopped. */
  disconnected: (error: EtcdError) => void;
  /** The server has ended the watch, e.g. because of missing permission or a compaction. */
  error: (error: EtcdError) => void;
}

/** The watches of a namespace that have not ended, oldest first. */
export class WatchManager {
  readonly pool: ConnectionPool;
  readonly watchers: Watcher[] = [];

  constructor(pool: ConnectionPool) {
    this.pool = pool;
  }
}

/** Builds a watch request. */
export class WatchBuilder {
  readonly #manager: WatchManager;
  readonly #namespace: Prefix;
  readonly #request: IWatchCreateRequest = { progress_notify: true };

  constructor(manager: WatchManager, namespace: Prefix) {
    this.#manager = manager;
    this.#namespace = namespace;
  }

  /** Watches this key alone. */
  key(key: string | Buffer): this {
    this.#request.key = toBuffer(key);
    return this;
  }

  /** Watches the keys that start with this. */
  prefix(value: string | Buffer): this {
    return this.inRange(Range.prefix(value));
  }

  /** Watches the keys of this range. */
  inRange(r: Rangable): this {
    const { start, end } = Range.from(r);
    Object.assign(this.#request, { key: start, range_end: end });
    return this;
  }

  /** @deprecated Does the opposite of what it says; use `only`. */
  ignore(...operations: (keyof typeof operationNames)[]): this {
    return this.only(...operations);
  }

  /** Reports only puts, or only deletions. */
  only(...operations: (keyof typeof operationNames)[]): this {
    this.#request.filters = operations.map((name) => operationNames[name]);
    return this;
  }

  /** Events carry the pair as it was before. */
  withPreviousKV(): this {
    this.#request.prev_kv = true;
    return this;
  }

  /** The first revision whose events are wanted. */
  startRevision(revision: string | number): this {
    this.#request.start_revision = Number(revision);
    return this;
  }

  /** The watcher at once; `connected` tells when the server has it. */
  watcher(): Watcher {
    return new Watcher(this.#manager, this.#namespace, this.#namespace.request(this.#request));
  }

  /** The watcher when the server has it; rejects with the server's refusal. */
  async create(): Promise<Watcher> {
    const watcher = this.watcher();
    await once(watcher, "connected");
    return watcher;
  }
}

/** A watch. Its events come without gaps and repetitions, whatever happens to connections. */
export class Watcher extends EventEmitter {
  /** The server's ID of the watch; null while it is not connected. */
  id: string | null = null;
  /** `start_revision` is the first revision that has not been seen. */
  readonly request: IWatchCreateRequest;
  readonly #namespace: Prefix;
  readonly #loop: WatchLoop;
  readonly #ended: Promise<unknown>;
  #watchId = 0n;

  constructor(manager: WatchManager, namespace: Prefix, request: IWatchCreateRequest) {
    super();
    this.#namespace = namespace;
    this.request = request;
    const { watches, caller } = manager.pool;
    this.#loop = new WatchLoop(toMessage("etcdserverpb.WatchCreateRequest", request as Fields), {
      park: (loop) => watches.park(loop),
      resume: (loop) => watches.resume(loop),
      remove: (loop) => watches.remove(loop),
      setBusy: (isBusy) => caller.setBusy(isBusy),
      onRegister: ({ watchId = 0n }) => {
        this.#watchId = watchId;
      },
      onRegistered: (header) => this.#connected(header),
      onInterrupted: (error) => this.#disconnected(error),
    });
    // Listeners are added after this returns.
    queueMicrotask(() => {
      if (!this.#loop.ended) watches.add(this.#loop);
    });
    manager.watchers.push(this);
    this.#ended = this.#follow().finally(() => manager.watchers.splice(manager.watchers.indexOf(this), 1));
  }

  override on<E extends keyof WatcherEvents>(event: E, handler: WatcherEvents[E]): this {
    return super.on(event, handler);
  }

  /** The first revision that has not been seen; null before the watch was connected. */
  lastRevision(): number | null {
    return (this.request.start_revision as number | undefined) ?? null;
  }

  /** Ends the watch. */
  async cancel(): Promise<void> {
    await this.#loop.return();
    await this.#ended;
  }

  #connected(header: ResponseHeader): void {
    // `connecting` is emitted only now: watches are requested together, but must report their registration one after
    // the other.
    emit(this, "connecting", this.request);
    this.id = String(this.#watchId);
    this.#sawUpTo();
    emit(this, "connected", this.#response({ header, events: [] }, { created: true }));
  }

  #disconnected(error: unknown): void {
    emit(this, "disconnected", error instanceof Error ? castGrpcError(error) : error);
    this.id = null;
  }

  async #follow(): Promise<void> {
    try {
      for await (const response of this.#loop) this.#dispatch(this.#response(response, {}));
      emit(this, "end");
    } catch (error) {
      if (error instanceof ClientClosedError) return emit(this, "end");
      const reason = error instanceof Error ? error.message : String(error);
      const cast = castGrpcErrorMessage(`Watcher canceled: ${reason}`);
      cast.cause = error;
      emit(this, "error", cast);
    }
  }

  #dispatch(response: IWatchResponse): void {
    this.#sawUpTo();
    for (const { type, kv, prev_kv: previous } of response.events) emit(this, type.toLowerCase(), kv, previous);
    emit(this, "data", response);
  }

  #sawUpTo(): void {
    this.request.start_revision = String(this.#loop.nextRevision);
  }

  #response({ header, events }: WatchResponse, more: { readonly created?: boolean }): IWatchResponse {
    const whole = { created: false, canceled: false, compactRevision: 0, cancelReason: "", fragment: false, ...more };
    const message = { ...whole, header, events, watchId: this.#watchId };
    const response = fromMessage("etcdserverpb.WatchResponse", message) as unknown as IWatchResponse;
    for (const { kv, prev_kv: previous } of response.events) {
      kv.key = this.#namespace.strip(kv.key);
      if (previous !== null) previous.key = this.#namespace.strip(previous.key);
    }
    return response;
  }
}
