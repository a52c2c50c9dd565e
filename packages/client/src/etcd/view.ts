/**
 * A copy of a keyspace in memory, kept up to date.
 *
 * As in `follow.ts`, each state is one read and the events of one unbroken stream, and a broken stream leads to a new read. Changes
 * of other keys send no event, so the view learns of their revisions from progress requests, or from reads where the
 * server ignores those.
 */

import { AsyncResource } from "node:async_hooks";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { Bounds, bounded, type Wait } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { canceledError, closedError } from "../errors.js";
import { callRules, check, checkOptions, is } from "../options.js";
import { backOff, boundedInScope, isTemporary } from "../persist.js";
import type { Watcher, WatchResponse } from "../watcher.js";
import { sharedMetadata } from "../whole-call.js";
import { type Change, type Entries, pairsPutBy } from "./entries.js";
import { needsNewRead } from "./follow.js";
import { persistentPages, responseBatches } from "./reads.js";
import { RevisionWaits } from "./revision-waits.js";
import { ViewListeners } from "./view-listeners.js";
import { ViewState } from "./view-state.js";

/**
 * The values of a keyspace by key, in no particular order; made by `Keyspace.view`. It changes in place, by whole revisions, and
 * keeps its last state through an outage and after `close`. All readers get the same value objects, so do not change them.
 */
export interface View<T> extends ReadonlyMap<string, T>, AsyncDisposable {
  /** The view shows the keys as they were at this revision. Only a restore lowers it. */
  readonly revision: number;
  /** A member with a leader has confirmed that the view has every write made before this time. It is renewed every 5 seconds. */
  readonly confirmedAt: Date;
  /** Resolves when the view has reached a revision, such as that of a write to any key. The default timeout is the client's. */
  waitFor(revision: number, wait?: Wait): Promise<void>;
  /** Calls the listener after the view has changed. After an outage it gets only the difference from the last state. */
  on(event: "change", listener: (changes: readonly Change<T>[]) => unknown): this;
  /**
   * Calls the listener with what a `change` listener or `onInvalid` has thrown, and when the server refuses the view. The view
   * goes on. Without a listener, each is a process warning.
   */
  on(event: "error", listener: (error: unknown) => unknown): this;
  /** Removes a listener that `on` has added. */
  off(event: "change" | "error", listener: (argument: never) => unknown): this;
  /** Stops the updates and rejects the waits. Closing the client does so too. */
  close(): void;
}

/** What a view shows. */
interface Viewed<T> {
  readonly entries: Entries<T>;
  /** With the keyspace's own prefix. */
  readonly prefix: string;
  readonly keepLastValid: boolean;
}

/** The pause between two confirmations, and after a refusal. */
const confirmationMs = 5_000;

/** A view outlives the request that opens it, so its calls must not become part of that request's trace. */
const ownContext = new AsyncResource("EtcdView");

/** `call` limits only the wait for the first state. */
export async function openView<T>(client: EtcdClient, viewed: Viewed<T>, call: CallOptions): Promise<View<T>> {
  const view = new WatchedView(client, viewed, sharedMetadata(call.metadata));
  try {
    await boundedInScope(client, call, (bounds) => bounds.race(ownContext.runInAsyncScope(() => view.start())));
    return view;
  } catch (error) {
    view.close();
    throw error;
  }
}

class WatchedView<T> implements View<T> {
  readonly #client: EtcdClient;
  readonly #prefix: string;
  readonly #metadata: CallOptions["metadata"];
  readonly #entries: Entries<T>;
  readonly #state: ViewState<T>;
  readonly #listeners: ViewListeners<T> = new ViewListeners();
  readonly #waits: RevisionWaits;
  /** Ends when the view is closed. */
  readonly #life: Bounds;
  /** It is 0 until the first read. */
  #revision = 0;
  /** A read has shown the state at this revision, so events up to it are ignored. */
  #readRevision = 0;
  #isComparing = false;
  #confirmedAtMs = 0;
  /** It is set while the state follows a stream. */
  #watcher: Watcher | undefined;
  /** The client's `responseCount` when the last stream ended. */
  #responseCountAtLoss = 0;

  constructor(client: EtcdClient, { entries, prefix, keepLastValid }: Viewed<T>, metadata: CallOptions["metadata"]) {
    this.#client = client;
    this.#prefix = prefix;
    this.#entries = entries;
    this.#metadata = metadata;
    this.#life = new Bounds(client.clock, {});
    this.#waits = new RevisionWaits(client.clock, () => this.#requestProgress());
    const onThrown = (error: unknown): void => {
      if (this.#revision === 0) throw error;
      this.#listeners.failed(error);
    };
    this.#state = new ViewState(entries, { keepLastValid, onThrown });
  }

  get revision(): number {
    return this.#revision;
  }

  get confirmedAt(): Date {
    return new Date(this.#confirmedAtMs);
  }

  get size(): number {
    return this.#state.values.size;
  }

  get(key: string): T | undefined {
    return this.#state.values.get(check("the key", key, is.name));
  }

  has(key: string): boolean {
    return this.#state.values.has(check("the key", key, is.name));
  }

  keys(): MapIterator<string> {
    return this.#state.values.keys();
  }

  values(): MapIterator<T> {
    return this.#state.values.values();
  }

  entries(): MapIterator<[string, T]> {
    return this.#state.values.entries();
  }

  [Symbol.iterator](): MapIterator<[string, T]> {
    return this.entries();
  }

  forEach(callback: (value: T, key: string, view: this) => void, thisArgument?: unknown): void {
    for (const [key, value] of this) callback.call(thisArgument, value, key, this);
  }

  /** Node's `console.log` shows the values. */
  [Symbol.for("nodejs.util.inspect.custom")](): ReadonlyMap<string, T> {
    return new Map(this);
  }

  async waitFor(revision: number, wait: Wait = {}): Promise<void> {
    const wanted = check("the revision", revision, is.integer);
    const { signal, timeoutMs = this.#client.timeoutMs } = checkOptions("waitFor", wait, callRules);
    // A response since the stream ended may come from a restored cluster, whose revisions are not those of this state.
    const isComparable = this.#watcher !== undefined || this.#client.responseCount === this.#responseCountAtLoss;
    if (wanted <= this.#revision && isComparable) return;
    await bounded(this.#client.clock, { signal, timeoutMs }, (bounds) => this.#waits.until(wanted, bounds.signal));
  }

  on(event: "change" | "error", listener: (argument: never) => unknown): this {
    this.#listeners.add(event, listener);
    return this;
  }

  off(event: "change" | "error", listener: (argument: never) => unknown): this {
    this.#listeners.remove(event, listener);
    return this;
  }

  close(): void {
    const error = canceledError(new Error("the view is closed"));
    this.#life.end(error);
    this.#life.close();
    this.#waits.end(error);
    this.#listeners.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Resolves at the first state. */
  start(): Promise<void> {
    const { scope } = this.#client;
    if (scope !== undefined) this.#life.endWith(scope, closedError);
    return new Promise((resolve, reject) => {
      this.#run(resolve)
        .catch(reject)
        .finally(() => this.close());
    });
  }

  /** Rejects when the view or the client is closed, or if the first state is refused. */
  async #run(onRead: () => void): Promise<never> {
    const { signal } = this.#life;
    let isRefused = false;
    for (let failures = 0; ; failures++) {
      const round = new Bounds(this.#client.clock, { signal });
      try {
        await this.#follow(round, () => {
          [failures, isRefused] = [0, false];
          onRead();
        });
      } catch (error) {
        const isOver = round.signal.aborted || this.#client.closing.aborted;
        if (!isOver && !isTemporary(error) && !needsNewRead(error)) {
          if (this.#revision === 0) throw error;
          // Permissions and passwords can be put right, so the view keeps trying.
          if (!isRefused) this.#listeners.failed(error);
          isRefused = true;
        }
      } finally {
        round.end();
        round.close();
      }
      if (isRefused) await this.#client.sleep(confirmationMs, signal);
      await backOff(this.#client, failures, signal);
    }
  }

  /** Reads the keys, and applies the events of one stream. */
  async #follow(round: Bounds, onRead: () => void): Promise<void> {
    const range = { prefix: true, signal: round.signal, metadata: this.#metadata };
    // The watch comes first, so that a restore during or after the read breaks its stream.
    const onInterrupted = (error: unknown): void => round.end(error);
    const watcher = this.#client.watch(this.#prefix, { ...range, hasOwnStream: true, onInterrupted });
    const created = await watcher.created;
    const startedAtMs = Date.now();
    const pages: (readonly KeyValue[])[] = [];
    let readRevision = 0;
    for await (const { header, kvs } of persistentPages(this.#client, this.#prefix, range)) {
      if (header.clusterId !== created.clusterId || header.revision < created.revision) return;
      readRevision ||= header.revision;
      await this.#entries.prepare(kvs, range);
      pages.push(kvs);
    }
    round.signal.throwIfAborted();
    const difference = this.#state.replace(pages.splice(0).flat(), readRevision);
    this.#readRevision = readRevision;
    this.#confirmedAtMs = startedAtMs;
    this.#watcher = watcher;
    try {
      this.#advance(readRevision, difference);
      onRead();
      void this.#confirm(round);
      for await (const batch of responseBatches(watcher)) {
        await this.#entries.prepare(pairsPutBy(batch.flatMap(({ events }) => events)), range);
        for (const response of batch) {
          round.signal.throwIfAborted();
          this.#apply(response);
        }
      }
    } finally {
      this.#watcher = undefined;
      this.#responseCountAtLoss = this.#client.responseCount;
    }
  }

  #apply({ header, events }: WatchResponse): void {
    const later = events.filter(({ kv }) => (kv?.modRevision ?? 0) > this.#readRevision);
    // The header of a response with events can be ahead of them.
    const revision = events.at(-1)?.kv?.modRevision ?? header.revision;
    this.#advance(Math.max(this.#revision, revision), this.#state.apply(later));
  }

  #requestProgress(): void {
    const watcher = this.#watcher;
    if (watcher === undefined || watcher.reportsProgress) return watcher?.requestProgress();
    if (this.#isComparing) return;
    this.#isComparing = true;
    // After a failure, the waits ask again.
    this.#compare(watcher)
      .catch(() => {})
      .finally(() => {
        this.#isComparing = false;
      });
  }

  /** The view is current if no key was written after its revision, and the number of keys is the same. */
  async #compare(watcher: Watcher): Promise<void> {
    const known = this.#revision;
    const later = { prefix: true, minModRevision: known + 1, keysOnly: true, limit: 1 };
    const call = { signal: this.#life.signal, metadata: this.#metadata, isBackground: true };
    const { header, kvs, count } = await this.#client.kv.get(this.#prefix, { ...later, ...call });
    const isUnchanged = kvs.length === 0 && count === this.#state.keyCount;
    if (!isUnchanged || this.#watcher !== watcher || this.#revision !== known || header.revision <= known) return;
    this.#readRevision = header.revision;
    this.#advance(header.revision, []);
  }

  #advance(revision: number, changes: readonly Change<T>[]): void {
    this.#revision = revision;
    this.#waits.reached(revision);
    if (changes.length > 0) this.#listeners.changed(changes);
  }

  /**
   * A member that is cut off goes on reporting progress for some seconds, so only a linearizable read confirms the view. It counts
   * one key that the view may read. Never rejects.
   */
  async #confirm(round: Bounds): Promise<void> {
    const { signal } = round;
    const read = { countOnly: true, signal, metadata: this.#metadata, isBackground: true };
    for (;;) {
      await this.#client.sleep(confirmationMs, signal);
      if (signal.aborted || this.#client.closing.aborted) return;
      const [startedAtMs, known] = [Date.now(), this.#revision];
      try {
        const { header } = await this.#client.kv.get(`${this.#prefix}\0`, read);
        // A proxy can keep the stream open through a restore.
        if (header.revision < known) return round.end();
        if (header.revision > this.#revision) await this.#waits.until(header.revision, signal);
        this.#confirmedAtMs = startedAtMs;
      } catch (error) {
        // The next round meets a refusal again, and reports it.
        if (!isTemporary(error)) return round.end(error);
      }
    }
  }
}
