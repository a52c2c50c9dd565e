/**
 * Watches of the same range that share one watch at a member. Each begins with a watch of its own, which tells who may
 * not watch, and from which revision on; once it has caught up, it joins the others of its range.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { Event } from "@etcd-ts/api/mvccpb";
import type { EtcdClient, Watcher } from "@etcd-ts/client";
import type { MetadataEntries } from "@etcd-ts/grpc";

/** What is watched. Who asks for the same in everything may be told by the same watch. */
export interface WatchedRange {
  readonly key: Uint8Array;
  /** As in a request: empty for one key, one zero byte for all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  /** Under whose name. */
  readonly metadata: MetadataEntries;
}

/** One who watches. */
export interface Subscriber {
  readonly range: WatchedRange;
  /** The first revision whose events it wants and has not got; 0 = from now on. It counts on by itself. */
  nextRevision: number;
  /** The watch is there: called once, first. */
  created(header: ResponseHeader): void;
  /** All events of one or more revisions, some of which it may have; none: there are none up to `header.revision`. */
  received(header: ResponseHeader, events: readonly Event[]): void;
  /** The watch is over; called last. */
  ended(error: unknown, header: ResponseHeader): void;
}

/** One watch at a member. */
interface Feed {
  readonly watcher: Watcher;
  readonly subscribers: Set<Subscriber>;
  /** The first revision whose events have not been handed on; 0 = the member has not answered yet. */
  nextRevision: number;
  /** It had all events that there were, so that it is behind by no more than any other. */
  isCurrent: boolean;
}

export class SharedWatches {
  readonly #client: EtcdClient;
  readonly #feeds: Map<string, Set<Feed>> = new Map();
  readonly #feedOf: Map<Subscriber, Feed> = new Map();
  /** Events that a member had to send once instead of several times. */
  sharedEvents = 0;

  constructor(client: EtcdClient) {
    this.#client = client;
  }

  /** Watches that need none of their own at a member. */
  get sharedWatches(): number {
    let count = this.#feedOf.size;
    for (const feeds of this.#feeds.values()) count -= feeds.size;
    return Math.max(0, count);
  }

  /** Begins, or goes on at `nextRevision`. */
  add(subscriber: Subscriber): void {
    const { key, rangeEnd, prevKv, progressNotify, metadata } = subscriber.range;
    const startRevision = subscriber.nextRevision;
    const watcher = this.#client.watch(key, { rangeEnd, startRevision, prevKv, progressNotify, metadata });
    const feed: Feed = { watcher, subscribers: new Set([subscriber]), nextRevision: 0, isCurrent: false };
    const name = nameOf(subscriber.range);
    const feeds = this.#feeds.get(name) ?? new Set();
    this.#feeds.set(name, feeds.add(feed));
    this.#feedOf.set(subscriber, feed);
    void this.#run(feed, startRevision, feeds).finally(() => {
      feeds.delete(feed);
      if (feeds.size === 0 && this.#feeds.get(name) === feeds) this.#feeds.delete(name);
    });
  }

  /** Tells it nothing more. */
  remove(subscriber: Subscriber): void {
    const feed = this.#feedOf.get(subscriber);
    this.#feedOf.delete(subscriber);
    feed?.subscribers.delete(subscriber);
    if (feed?.subscribers.size === 0) void feed.watcher.return();
  }

  /** Has all be told how far they are. */
  requestProgress(): void {
    this.#client.requestProgress();
  }

  async #run(feed: Feed, startRevision: number, feeds: ReadonlySet<Feed>): Promise<void> {
    const { watcher, subscribers } = feed;
    try {
      const created = await watcher.created;
      feed.nextRevision = startRevision || created.revision + 1;
      feed.isCurrent = feed.nextRevision > created.revision;
      for (const subscriber of subscribers) {
        subscriber.nextRevision = feed.nextRevision;
        subscriber.created(created);
      }
      this.#join(feed, feeds);
      for await (const { header, events } of watcher) {
        this.#handOn(feed, header, events);
        this.#join(feed, feeds);
      }
    } catch (error) {
      for (const subscriber of [...subscribers]) {
        this.remove(subscriber);
        subscriber.ended(error, watcher.header);
      }
    }
  }

  #handOn(feed: Feed, header: ResponseHeader, events: readonly Event[]): void {
    const last = events.at(-1)?.kv?.modRevision ?? header.revision;
    feed.nextRevision = Math.max(feed.nextRevision, last + 1);
    feed.isCurrent ||= last >= header.revision;
    this.sharedEvents += events.length * Math.max(0, feed.subscribers.size - 1);
    for (const subscriber of [...feed.subscribers]) subscriber.received(header, events);
  }

  /** Of two that are current, the one that has handed on less tells the subscribers of both. */
  #join(feed: Feed, feeds: ReadonlySet<Feed>): void {
    if (!feed.isCurrent || feed.subscribers.size === 0) return;
    for (const other of feeds) {
      if (other === feed || !other.isCurrent || other.subscribers.size === 0) continue;
      const [stays, goes] = other.nextRevision <= feed.nextRevision ? [other, feed] : [feed, other];
      for (const subscriber of goes.subscribers) {
        stays.subscribers.add(subscriber);
        this.#feedOf.set(subscriber, stays);
        subscriber.nextRevision = Math.max(subscriber.nextRevision, goes.nextRevision);
      }
      goes.subscribers.clear();
      void goes.watcher.return();
      return;
    }
  }
}

function nameOf({ key, rangeEnd, prevKv, progressNotify, metadata }: WatchedRange): string {
  return JSON.stringify([
    latin1FromBytes(key),
    latin1FromBytes(rangeEnd),
    prevKv,
    progressNotify,
    metadata.map(String),
  ]);
}
