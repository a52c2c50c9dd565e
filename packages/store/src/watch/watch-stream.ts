/**
 * The outgoing side of one Watch call: the messages waiting for its client, in order, and the watchers of the stream by
 * id.
 *  The rpc layer takes responses with `next` for as long as its connection accepts data, and `onReady` signals when
 *  there are more. While it does not take, further events of a watcher are merged into its waiting message; when the
 *  stream is full (see limits.ts and watch-budget.ts), watchers fall behind and catch up from the store once it drains.
 *  Nothing is ever skipped: a watcher gets every event, or a cancellation.
 *  There is one queue for replies, events and progress. So a watcher's `created` precedes its events without further
 *  care, and a progress notification is preceded by all it promises.
 */

import { assert } from "@etcd-ts/api";
import {
  mergedBytesMax,
  mergedEventsMax,
  responseEventBytesMax,
  sharedEventBytesMin,
  streamRepliesMax,
} from "./limits.js";
import { PackedEvents } from "./packed-events.js";
import type { HeaderFields } from "./response-headers.js";
import type { WatchBudget } from "./watch-budget.js";
import type { WatchEvent } from "./watch-event.js";
import {
  EventsMessage,
  EventsResponse,
  encodeReply,
  envelopeBytes,
  PackedMessage,
  PackedResponse,
  type QueuedMessage,
  ReplyMessage,
  ReplyResponse,
  type ResponseLimits,
  type WatchResponse,
} from "./watch-message.js";
import type { Watcher } from "./watcher.js";

/** A stream that holds this many undelivered events, or bytes of them, accepts no more. */
export interface StreamLimits {
  readonly eventsMax?: number;
  readonly bytesMax?: number;
}

export interface WatchStreamOptions extends StreamLimits {
  /** When the stream was opened, monotonic ms. */
  readonly nowMs: number;
  /** Between automatic progress notifications: the flag's interval plus this stream's share of jitter. */
  readonly progressIntervalMs: number;
  /** Above this size a response to a watcher with `fragment` is split: `--max-request-bytes` plus 512 KiB. */
  readonly fragmentBytes: number;
  /** The most that a response with several revisions holds; defaults in limits.ts. One revision is never split. */
  readonly responseLimits?: ResponseLimits | undefined;
}

/** Events of one watcher up to a revision; `bytes` in the form the watcher gets. */
export interface EventBatch {
  readonly events: readonly WatchEvent[];
  readonly bytes: number;
  /** The last revision covered. */
  readonly revision: number;
}

/** The same, of one large revision. */
export interface PackedBatch {
  readonly events: PackedEvents;
  readonly bytes: number;
  readonly revision: number;
}

export type WatchBatch = EventBatch | PackedBatch;

/** The calls that a stream makes to the hub. */
export interface StreamOwner {
  /** Called when a full stream accepts events again. */
  drained(stream: WatchStream): void;
}

const everyWatcher = -1n;
const defaultResponseLimits: ResponseLimits = { eventsMax: Number.POSITIVE_INFINITY, bytesMax: responseEventBytesMax };

export class WatchStream {
  readonly progressIntervalMs: number;
  readonly #owner: StreamOwner;
  readonly #budget: WatchBudget;
  readonly #fragmentBytes: number;
  readonly #responseLimits: ResponseLimits;
  readonly #eventsMax: number;
  readonly #bytesMax: number;
  readonly #watchers = new Map<bigint, Watcher>();

  #head: QueuedMessage | undefined;
  #last: QueuedMessage | undefined;
  #queuedEvents = 0;
  #queuedBytes = 0;
  /** The message that was taken last. The connection holds its events until it asks for another. */
  #sending: EventsMessage | PackedMessage | undefined;
  #queuedReplies = 0;
  /** Increases with each stream-wide progress notification. */
  #epoch = 0;
  /** A message that is being sent in pieces, and the first event not yet sent. */
  #splitting: { readonly message: EventsMessage; from: number } | undefined;
  #onReady: () => void = () => {};
  #isAwaited = true;
  #isClosed = false;

  // Owned by the hub.
  /** Batches that found the stream full, in the order they came. `addVictim` and `removeVictim` change them. */
  readonly victims: Map<Watcher, WatchBatch> = new Map();
  /** Watchers that are behind and wait for the stream to drain. */
  readonly parked: Set<Watcher> = new Set();
  /** Place in the hub's heap of progress deadlines. */
  dueMs = 0;
  position = -1;

  constructor(owner: StreamOwner, options: WatchStreamOptions & Required<StreamLimits>, budget: WatchBudget) {
    this.#owner = owner;
    this.#budget = budget;
    this.progressIntervalMs = options.progressIntervalMs;
    this.#fragmentBytes = options.fragmentBytes;
    this.#responseLimits = options.responseLimits ?? defaultResponseLimits;
    this.#eventsMax = options.eventsMax;
    this.#bytesMax = options.bytesMax;
  }

  // For the rpc layer.

  /** Called, during some other call, when `next` has something again after it had nothing; at once if it has now. */
  onReady(callback: () => void): void {
    this.#onReady = callback;
    if (!this.#isAwaited) callback();
  }

  /**
   * Takes the next response, undefined when nothing waits. The response must be written before the next call of
   * anything here.
   */
  next(headers: HeaderFields): WatchResponse | undefined {
    if (this.#splitting !== undefined) {
      const piece = this.#nextPiece(headers);
      if (piece !== undefined) return piece;
    }
    for (;;) {
      if (this.#releaseSent()) this.#resumeIfHalfEmpty();
      const message = this.#shift();
      if (message === undefined) {
        this.#isAwaited = true;
        return undefined;
      }
      this.#release(message);
      const response = this.#send(message, headers);
      if (response !== undefined) return response;
    }
  }

  /** The hub has closed the stream: it takes nothing more and has nothing to give. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Too many replies wait: read no further requests before some were taken. */
  get isReplyQueueFull(): boolean {
    return this.#queuedReplies >= streamRepliesMax;
  }

  /** An upper bound for the bytes of events in the next response. */
  get nextEventBytes(): number {
    const message = this.#splitting?.message ?? this.#head;
    return message === undefined || message.kind === "reply" ? 0 : message.eventBytes;
  }

  get queuedEvents(): number {
    return this.#queuedEvents;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  // For the session and the hub.

  watcher(id: bigint): Watcher | undefined {
    return this.#watchers.get(id);
  }

  watchers(): Iterable<Watcher> {
    return this.#watchers.values();
  }

  get watcherCount(): number {
    return this.#watchers.size;
  }

  addWatcher(watcher: Watcher): void {
    assert(!this.#watchers.has(watcher.id), "a watch id is unique on its stream");
    this.#watchers.set(watcher.id, watcher);
  }

  /** The watcher is in no group any more; what is queued for it will be dropped. */
  removeWatcher(watcher: Watcher): void {
    watcher.state = "removed";
    watcher.tail = undefined;
    this.#watchers.delete(watcher.id);
    this.removeVictim(watcher);
    this.parked.delete(watcher);
  }

  addVictim(watcher: Watcher, batch: WatchBatch): void {
    this.victims.set(watcher, batch);
    this.#budget.count(watcher, batch, 1);
  }

  /** Does nothing for a watcher that is no victim. */
  removeVictim(watcher: Watcher): void {
    const batch = this.victims.get(watcher);
    if (batch !== undefined) this.#budget.count(watcher, batch, -1);
    this.victims.delete(watcher);
  }

  /** Forgets everything that is queued; the watchers were removed. */
  close(): void {
    assert(this.#watchers.size === 0, "a stream is closed without watchers");
    this.#isClosed = true;
    for (let message = this.#head; message !== undefined; message = message.next) {
      if (message.kind !== "reply") this.#uncount(message);
    }
    this.#head = undefined;
    this.#last = undefined;
    this.#splitting = undefined;
    this.#queuedEvents = 0;
    this.#releaseSent();
    this.#queuedBytes = 0;
    this.#queuedReplies = 0;
  }

  /** No further events are taken. */
  get isFull(): boolean {
    return this.#fillShare >= 1;
  }

  /** How much of the nearest limit is used. */
  get #fillShare(): number {
    const ofBudget = (this.#queuedBytes + (this.#sending?.eventBytes ?? 0)) / this.#budget.streamBytes;
    return Math.max(this.#queuedEvents / this.#eventsMax, this.#queuedBytes / this.#bytesMax, ofBudget);
  }

  /** Queues events; the stream must not be full. A batch is never split, so the limits may be passed by one batch. */
  pushEvents(watcher: Watcher, batch: WatchBatch): void {
    assert(!this.isFull, "events are queued only while there is room");
    this.#queuedEvents += batch.events.length;
    this.#queuedBytes += batch.bytes;
    this.#budget.count(watcher, batch, 1);
    if (isPacked(batch)) {
      watcher.tail = undefined;
      return this.#push(new PackedMessage(watcher, batch.events, batch.revision));
    }
    const tail = watcher.tail;
    if (tail !== undefined && tail.epoch === this.#epoch && fits(tail, batch)) {
      tail.append(batch);
      return;
    }
    watcher.tail = new EventsMessage(watcher, batch, this.#epoch);
    this.#push(watcher.tail);
  }

  /** Queues the reply to a request. */
  pushReply(revision: number, body: Uint8Array): void {
    this.#queuedReplies++;
    this.#push(new ReplyMessage({ purpose: "reply", revision, body }));
  }

  /**
   * Queues the end of a watcher that was removed, in the place of the first of its events that are dropped: a progress
   * notification after them would otherwise imply that they were delivered.
   */
  pushEnd(watcher: Watcher, revision: number, body: Uint8Array): void {
    let before: QueuedMessage | undefined;
    let dropped = this.#head;
    if (this.#splitting?.message.watcher !== watcher) {
      while (dropped !== undefined && (dropped.kind === "reply" || dropped.watcher !== watcher)) {
        before = dropped;
        dropped = dropped.next;
      }
    }
    if (dropped === undefined) return this.pushReply(revision, body);
    this.#queuedReplies++;
    const reply = new ReplyMessage({ purpose: "reply", revision, body });
    reply.next = dropped;
    if (before === undefined) this.#head = reply;
    else before.next = reply;
  }

  /**
   * Queues a notification that the watcher, or every one, has all events up to the revision. The stream must not be
   * full: a notification counts as an event.
   */
  pushProgress(revision: number, watcher: Watcher | undefined): void {
    assert(!this.isFull, "progress is queued only while there is room");
    this.#queuedEvents++;
    const body = encodeReply({ id: watcher?.id ?? everyWatcher });
    if (watcher === undefined) {
      this.#epoch++;
      this.#push(new ReplyMessage({ purpose: "progress", revision, body }));
    } else {
      watcher.tail = undefined;
      this.#push(new ReplyMessage({ watcher, purpose: "progress", revision, body }));
    }
  }

  /**
   * Queues the cancellation of a watcher whose history is compacted, even if the stream is full. It is that watcher's
   * last message.
   */
  pushCompacted(watcher: Watcher, compactRevision: number): void {
    const body = encodeReply({ id: watcher.id, canceled: true, compactRevision });
    this.#push(new ReplyMessage({ watcher, purpose: "compacted", revision: 0, body }));
  }

  #push(message: QueuedMessage): void {
    if (this.#last === undefined) this.#head = message;
    else this.#last.next = message;
    this.#last = message;
    this.#announce();
  }

  #announce(): void {
    if (!this.#isAwaited) return;
    this.#isAwaited = false;
    this.#onReady();
  }

  #shift(): QueuedMessage | undefined {
    const message = this.#head;
    if (message === undefined) return undefined;
    const front = message.kind === "events" ? message.takeFront(this.#responseLimits) : undefined;
    if (front !== undefined) return front;
    this.#head = message.next;
    if (this.#head === undefined) this.#last = undefined;
    message.next = undefined;
    return message;
  }

  /** Removes a message from the stream's counts, and notifies the hub once the stream is half empty. */
  #release(message: QueuedMessage): void {
    if (message.kind !== "reply") {
      // Nothing may be merged into this message any more, in particular not the events that `drained` queues below.
      if (message.watcher.tail === message) message.watcher.tail = undefined;
      this.#queuedEvents -= message.events.length;
      this.#queuedBytes -= message.eventBytes;
      this.#sending = message;
      if (hasLargeEvents(message)) this.#budget.sending.count(message.events, 1);
    } else if (message.purpose === "reply") this.#queuedReplies--;
    else if (message.purpose === "progress") this.#queuedEvents--;
    this.#resumeIfHalfEmpty();
  }

  /** Returns whether the connection held events. */
  #releaseSent(): boolean {
    const message = this.#sending;
    if (message === undefined) return false;
    this.#sending = undefined;
    if (hasLargeEvents(message)) this.#budget.sending.count(message.events, -1);
    this.#uncount(message);
    if (message.kind === "events") for (const event of message.events) event.release();
    return true;
  }

  #uncount({ watcher, events, eventBytes }: EventsMessage | PackedMessage): void {
    this.#budget.count(watcher, { events, bytes: eventBytes }, -1);
  }

  /** Watchers that fell behind resume together, and not one for each message that is taken. */
  #resumeIfHalfEmpty(): void {
    if ((this.victims.size > 0 || this.parked.size > 0) && this.#fillShare <= 0.5) this.#owner.drained(this);
  }

  #send(message: QueuedMessage, headers: HeaderFields): WatchResponse | undefined {
    if (message.kind === "events") return this.#sendEvents(message, headers);
    if (message.kind === "reply") return this.#sendReply(message, headers);
    const { watcher, revision } = message;
    if (watcher.state === "removed") return undefined;
    watcher.wasQuiet = false;
    return new PackedResponse(message, headers.field(revision));
  }

  #sendReply(message: ReplyMessage, headers: HeaderFields): WatchResponse | undefined {
    const { watcher } = message;
    if (watcher?.state === "removed") return undefined;
    if (message.purpose === "compacted") {
      assert(watcher?.state === "compacted", "a cancellation is queued once");
      this.removeWatcher(watcher);
    }
    return new ReplyResponse(message, headers);
  }

  #sendEvents(message: EventsMessage, headers: HeaderFields): WatchResponse | undefined {
    const { watcher } = message;
    if (watcher.state === "removed") return undefined;
    watcher.wasQuiet = false;
    const header = headers.field(message.revision);
    const wholeSize = envelopeBytes(watcher, header, false) + message.eventBytes;
    if (watcher.fragment && wholeSize >= this.#fragmentBytes && message.events.length > 1) {
      this.#splitting = { message, from: 0 };
      return this.#nextPiece(headers);
    }
    const piece = { lo: 0, hi: message.events.length, eventBytes: message.eventBytes, isFragment: false };
    return new EventsResponse(message, header, piece);
  }

  /** As many events as stay below the fragment size, at least one. Undefined when the watcher is gone. */
  #nextPiece(headers: HeaderFields): WatchResponse | undefined {
    const splitting = this.#splitting;
    assert(splitting !== undefined, "a message is being split");
    const { message, from } = splitting;
    const { watcher, events } = message;
    if (watcher.state === "removed") {
      this.#splitting = undefined;
      return undefined;
    }
    const header = headers.field(message.revision);
    // As in etcd, every piece is measured with the fragment flag, although the last one does not carry it.
    const envelope = envelopeBytes(watcher, header, true);
    let eventBytes = 0;
    let hi = from;
    for (; hi < events.length; hi++) {
      const size = (events[hi] as WatchEvent).bytes(watcher.prevKv).length;
      if (hi > from && envelope + eventBytes + size >= this.#fragmentBytes) break;
      eventBytes += size;
    }
    const isLast = hi === events.length;
    if (isLast) this.#splitting = undefined;
    else splitting.from = hi;
    return new EventsResponse(message, header, { lo: from, hi, eventBytes, isFragment: !isLast });
  }
}

function isPacked(batch: WatchBatch): batch is PackedBatch {
  return batch.events instanceof PackedEvents;
}

function fits(tail: EventsMessage, batch: EventBatch): boolean {
  return tail.events.length + batch.events.length <= mergedEventsMax && tail.eventBytes + batch.bytes <= mergedBytesMax;
}

function hasLargeEvents(message: EventsMessage | PackedMessage): message is EventsMessage {
  return message.kind === "events" && message.eventBytes >= sharedEventBytesMin * message.events.length;
}
