/**
 * Watches of the same range that share one watch at a member, such that no client changes what another receives.
 *
 * Every watch begins as a feed of its own, on an upstream stream that only its client uses. There it is refused, replays
 * history or is compacted as it would be on a direct connection. When a range has two, a shared feed is opened at the current
 * revision, on a stream that carries only such feeds and so is never held up by a replay. A subscriber moves to the shared
 * feed once it has every event that this has already passed on. If the shared feed fails, each goes on by itself.
 */

import { latin1FromBytes, StringMap } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { Event } from "@etcd-ts/api/mvccpb";
import { type EtcdClient, HistoryChangedError, type Watcher, type WatchResponse } from "@etcd-ts/client";
import { UpstreamStream, type WatchedRange } from "./upstream-stream.js";

/** One who watches. */
export interface Subscriber {
  readonly range: WatchedRange;
  /** The stream of its client. */
  readonly ownStream: UpstreamStream;
  /** The first revision whose events it wants and has not got; 0 = from now on. It counts on with the events it gets. */
  nextRevision: number;
  /** The watch is there: called first, and again whenever it goes on with a feed of its own. */
  created(header: ResponseHeader): void;
  /** All events of one or more revisions, some of which it may have. */
  received(header: ResponseHeader, events: readonly Event[]): void;
  /** There are no more events up to `header.revision`. `isNotification`: nobody has asked. */
  progressed(header: ResponseHeader, options: { readonly isNotification: boolean }): void;
  /** The watch is over; called last. */
  ended(error: unknown, header: ResponseHeader): void;
}

/** The feeds of one range. */
interface Group {
  readonly name: string;
  readonly range: WatchedRange;
  /** Those with one subscriber, on its own stream. */
  readonly own: Set<Feed>;
  shared: Feed | undefined;
}

/** One watch at a member. */
interface Feed {
  readonly group: Group;
  readonly stream: UpstreamStream;
  readonly watcher: Watcher;
  readonly subscribers: Set<Subscriber>;
  /** The first revision after its creation and after the events that it has passed on; Infinity until it is created. */
  liveRevision: number;
}

/** How often feeds that wait to join ask how far they are: in a quiet range no event shows it. */
const joinCheckMs = 500;

export class SharedWatches {
  readonly #client: EtcdClient;
  readonly #groups: StringMap<Group> = new StringMap();
  readonly #feedOf: Map<Subscriber, Feed> = new Map();
  /** By the metadata of their watches. */
  readonly #sharedStreams: Map<string, UpstreamStream> = new Map();
  /** Own feeds of ranges that have a shared one. */
  readonly #joining: Set<Feed> = new Set();
  #joinTimer: NodeJS.Timeout | undefined;
  /** Events that a member had to send once instead of several times. */
  sharedEvents = 0;

  constructor(client: EtcdClient) {
    this.#client = client;
  }

  /** Watches that need none of their own at a member. */
  get sharedWatches(): number {
    let count = 0;
    for (const { shared } of this.#groups.values()) count += Math.max(0, (shared?.subscribers.size ?? 0) - 1);
    return count;
  }

  /** For the subscribers of one client. */
  newStream(): UpstreamStream {
    return new UpstreamStream(this.#client);
  }

  /** The stream on which the subscriber's events come now; undefined when it was removed. */
  streamOf(subscriber: Subscriber): UpstreamStream | undefined {
    return this.#feedOf.get(subscriber)?.stream;
  }

  /** Begins, or goes on at `nextRevision`. */
  add(subscriber: Subscriber): void {
    const { range } = subscriber;
    const name = nameOf(range);
    const group = this.#groups.get(name) ?? { name, range, own: new Set(), shared: undefined };
    this.#groups.set(name, group);
    const feed = this.#open(group, subscriber.ownStream, subscriber.nextRevision);
    feed.subscribers.add(subscriber);
    group.own.add(feed);
    this.#feedOf.set(subscriber, feed);
  }

  /** Tells it nothing more. */
  remove(subscriber: Subscriber): void {
    const feed = this.#feedOf.get(subscriber);
    if (feed === undefined) return;
    this.#feedOf.delete(subscriber);
    feed.subscribers.delete(subscriber);
    const { group } = feed;
    if (feed !== group.shared) this.#close(feed);
    if (group.own.size === 0 && group.shared?.subscribers.size === 0) this.#close(group.shared);
  }

  #open(group: Group, stream: UpstreamStream, startRevision: number): Feed {
    const watcher = stream.watch(group.range, startRevision);
    const feed: Feed = { group, stream, watcher, subscribers: new Set(), liveRevision: Number.POSITIVE_INFINITY };
    void this.#run(feed);
    return feed;
  }

  #close(feed: Feed): void {
    const { group, stream } = feed;
    for (const subscriber of feed.subscribers) this.#feedOf.delete(subscriber);
    feed.subscribers.clear();
    stream.cancel(feed.watcher);
    group.own.delete(feed);
    this.#joining.delete(feed);
    if (feed === group.shared) {
      group.shared = undefined;
      for (const own of group.own) this.#joining.delete(own);
      if (stream.isEmpty) this.#sharedStreams.delete(userOf(group.range));
    }
    if (group.own.size === 0 && group.shared === undefined) this.#groups.delete(group.name);
  }

  async #run(feed: Feed): Promise<void> {
    try {
      const header = await feed.watcher.created;
      if (!isOpen(feed)) return;
      this.#onCreated(feed, header);
      for await (const response of feed.watcher) {
        if (response.events.length > 0) this.#onEvents(feed, response);
        else this.#onProgress(feed, response);
        if (this.#joining.has(feed)) this.#join(feed);
      }
    } catch (error) {
      if (isOpen(feed)) this.#onFailure(feed, error);
    }
  }

  #onCreated(feed: Feed, header: ResponseHeader): void {
    const { group } = feed;
    feed.liveRevision = header.revision + 1;
    for (const subscriber of [...feed.subscribers]) {
      subscriber.nextRevision ||= feed.liveRevision;
      subscriber.created(header);
    }
    if (feed === group.shared) for (const own of [...group.own]) this.#join(own);
    else if (group.shared !== undefined) this.#join(feed);
    else if (group.own.size > 1) group.shared = this.#open(group, this.#sharedStream(group.range), 0);
  }

  #onEvents(feed: Feed, { header, events }: WatchResponse): void {
    feed.liveRevision = Math.max(feed.liveRevision, (events.at(-1)?.kv?.modRevision ?? 0) + 1);
    this.sharedEvents += events.length * Math.max(0, feed.subscribers.size - 1);
    for (const subscriber of [...feed.subscribers]) subscriber.received(header, events);
  }

  #onProgress(feed: Feed, response: WatchResponse): void {
    const isNotification = !feed.watcher.isRequestedProgress(response);
    if (!isNotification) feed.stream.sawProgress(response.header.revision);
    skipQuietRevisions(feed);
    for (const subscriber of [...feed.subscribers]) subscriber.progressed(response.header, { isNotification });
  }

  #onFailure(feed: Feed, error: unknown): void {
    // A feed of their own would not know the history that they have seen.
    const goesOn = feed === feed.group.shared && !(error instanceof HistoryChangedError);
    skipQuietRevisions(feed);
    const subscribers = [...feed.subscribers];
    if (feed === feed.group.shared) this.#close(feed);
    for (const subscriber of subscribers) {
      this.remove(subscriber);
      if (goesOn) this.add(subscriber);
      else subscriber.ended(error, feed.watcher.header);
    }
  }

  /**
   * Moves the subscriber of an own feed to the shared one, now or when it can. Its own feed must have caught up first: only
   * that shows that its start revision is not compacted.
   */
  #join(feed: Feed): void {
    const { shared } = feed.group;
    const [subscriber] = feed.subscribers;
    if (shared === undefined || subscriber === undefined) return;
    if (subscriber.nextRevision < Math.max(feed.liveRevision, shared.liveRevision)) {
      this.#joining.add(feed);
      this.#joinTimer ??= setTimeout(() => this.#checkJoining(), joinCheckMs).unref();
      return;
    }
    this.#close(feed);
    shared.subscribers.add(subscriber);
    this.#feedOf.set(subscriber, shared);
  }

  #checkJoining(): void {
    this.#joinTimer = undefined;
    for (const feed of [...this.#joining]) this.#join(feed);
    for (const { stream } of this.#joining) void stream.progress();
  }

  #sharedStream(range: WatchedRange): UpstreamStream {
    const stream = this.#sharedStreams.get(userOf(range)) ?? this.newStream();
    this.#sharedStreams.set(userOf(range), stream);
    return stream;
  }
}

function isOpen(feed: Feed): boolean {
  return feed === feed.group.shared || feed.group.own.has(feed);
}

/** The SDK knows which reports of progress can be believed. Its position is the feed's when no response waits. */
function skipQuietRevisions({ watcher, subscribers }: Feed): void {
  if (watcher.waiting > 0) return;
  for (const subscriber of subscribers) {
    subscriber.nextRevision = Math.max(subscriber.nextRevision, watcher.nextRevision);
  }
}

function userOf({ metadata }: WatchedRange): string {
  return JSON.stringify(metadata.map(String));
}

function nameOf(range: WatchedRange): string {
  const { key, rangeEnd, prevKv, progressNotify, filter } = range;
  return JSON.stringify([
    latin1FromBytes(key),
    latin1FromBytes(rangeEnd),
    prevKv,
    progressNotify,
    filter,
    userOf(range),
  ]);
}
