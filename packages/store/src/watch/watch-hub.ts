/**
 * The store's side of watching: it holds this member's watchers, and routes each event to the matching ones.
 *
 * A watcher is *synced* when it has been given everything up to the current revision; then what is published next is
 * queued on its stream at once. One that starts in the past, or whose stream was full, is behind: it catches up from
 * the store's history in rounds, `syncStep` by `syncStep`, together with others, and becomes synced at the end. One
 * whose next revision was compacted meanwhile is cancelled, unless it was synced a moment ago and the rows still exist
 * (recent-watchers.ts). So per watcher:
 *
 * 1. events come in the order of revisions, within one in order of execution, each once, none left out;
 * 2. all events of one revision are in one response (unless the client asked for fragments);
 * 3. a header revision R of a response with events, or of a progress notification, says that all events up to R have
 *    been sent;
 * 4. it is given every event or one cancellation, never neither.
 *
 * The hub does nothing by itself: the store calls `published` in the step that publishes a revision, the server calls
 * `syncStep` (when `onWork` asks for it, again while it returns true) and `tick`.
 *
 * Source: server/storage/mvcc/watchable_store.go, watcher_group.go.
 */

import { assert } from "@etcd-ts/api";
import { DeadlineHeap } from "../deadline-heap.js";
import type { Fetches } from "../fetches.js";
import { CatchUpFetcher, wantsPrevious } from "./catch-up-fetcher.js";
import { CatchUpQueue } from "./catch-up-queue.js";
import { EventMemory } from "./event-memory.js";
import {
  longKeyBytesOf,
  packedBytesMin,
  pooledEventBytesMin,
  streamBytesMax,
  streamEventsMax,
  syncBytesMax,
  syncRevisionsMax,
  syncRowsMax,
  syncWatchersMax,
} from "./limits.js";
import { PackedEvents } from "./packed-events.js";
import { type CatchUpTime, RecentWatchers } from "./recent-watchers.js";
import type { Change, Publisher, WatchSource } from "./source.js";
import { rowsOfStep } from "./step-rows.js";
import { WatchBudget } from "./watch-budget.js";
import { keyOfRow, WatchEvent } from "./watch-event.js";
import { type StreamLimits, type WatchBatch, WatchStream, type WatchStreamOptions } from "./watch-stream.js";
import { Watcher, type WatchSpec } from "./watcher.js";
import { WatcherGroup } from "./watcher-group.js";

export interface WatchHubOptions {
  /** Called when the first watcher falls behind. It should schedule `syncStep`, and must not call it directly. */
  readonly onWork?: () => void;
  /** Limits of the streams that are opened without any; defaults in limits.ts. */
  readonly streamLimits?: StreamLimits;
  /** The budget for the unread events of all streams. By default there is none. */
  readonly heldBytesMax?: number;
  /** Limits of one catch-up round and step; defaults in limits.ts. */
  readonly syncWatchersMax?: number;
  readonly syncRevisionsMax?: number;
  readonly syncBytesMax?: number;
  readonly packedBytesMin?: number;
  readonly pooledEventBytesMin?: number;
}

export class WatchHub {
  readonly #source: WatchSource;
  readonly #onWork: () => void;
  readonly #streamLimits: Required<StreamLimits>;
  readonly #syncWatchersMax: number;
  readonly #syncRevisionsMax: number;
  readonly #syncBytesMax: number;
  readonly #packedBytesMin: number;

  readonly #budget: WatchBudget;
  readonly #streams = new Set<WatchStream>();
  readonly #progressDeadlines = new DeadlineHeap<WatchStream>();
  readonly #synced = new WatcherGroup();
  /** Watchers that are behind by less than a step, and the others. The two queues get steps alternately. */
  readonly #near = new CatchUpQueue();
  readonly #far = new CatchUpQueue();
  /** The queue of the current or most recent step. */
  #queue = this.#far;
  /** Everything up to here was given to synced watchers. */
  #revision: number;
  #watcherCount = 0;
  #longKeyBytes = 0;
  #eventsTotal = 0;
  readonly #memory: EventMemory;
  #fetcher: CatchUpFetcher | undefined;
  #recent: RecentWatchers | undefined;

  constructor(source: WatchSource, options?: WatchHubOptions) {
    this.#source = source;
    this.#revision = source.currentRevision();
    this.#onWork = options?.onWork ?? (() => {});
    this.#streamLimits = { eventsMax: streamEventsMax, bytesMax: streamBytesMax, ...options?.streamLimits };
    this.#budget = new WatchBudget(options?.heldBytesMax ?? Number.POSITIVE_INFINITY);
    this.#syncWatchersMax = options?.syncWatchersMax ?? syncWatchersMax;
    this.#syncRevisionsMax = options?.syncRevisionsMax ?? syncRevisionsMax;
    this.#syncBytesMax = options?.syncBytesMax ?? syncBytesMax;
    this.#packedBytesMin = options?.packedBytesMin ?? packedBytesMin;
    this.#memory = new EventMemory({
      pooledBytesMin: options?.pooledEventBytesMin ?? pooledEventBytesMin,
      freeBytesMax: Math.min(streamBytesMax, this.#budget.streamBytes),
    });
  }

  /** Subscribes to the revisions that the store publishes from now on. */
  follow(store: Publisher): void {
    store.setListener((revision, changes) => this.published(revision, changes));
    store.observePrevious((key) => wantsPrevious(this.#synced, key) || wantsPrevious(this.#near.group, key));
  }

  // Streams and watchers.

  openStream(options: WatchStreamOptions): WatchStream {
    const stream = new WatchStream(this, { ...this.#streamLimits, ...options }, this.#budget);
    this.#streams.add(stream);
    this.#progressDeadlines.set(stream, options.nowMs + options.progressIntervalMs);
    return stream;
  }

  /** Removes the stream and all its watchers. Does nothing the second time. */
  closeStream(stream: WatchStream): void {
    if (!this.#streams.delete(stream)) return;
    this.#progressDeadlines.remove(stream);
    for (const watcher of [...stream.watchers()]) this.cancel(watcher);
    stream.close();
  }

  /** Registers a watcher; its id must be free on the stream. */
  watch(stream: WatchStream, spec: WatchSpec): Watcher {
    assert(this.#streams.has(stream), "a watcher is registered on an open stream");
    assert(spec.startRevision >= 0, "a negative start revision was refused");
    const watcher = new Watcher(stream, spec);
    stream.addWatcher(watcher);
    this.#count(watcher, 1);
    const current = this.#source.currentRevision();
    if (spec.startRevision === 0 || spec.startRevision > current) {
      watcher.minRevision = Math.max(current + 1, spec.startRevision);
      this.#becomeSynced(watcher);
    } else {
      watcher.minRevision = spec.startRevision;
      this.#becomeWaiting(watcher);
    }
    return watcher;
  }

  /** Removes a watcher; nothing more of it is sent, not even what is queued. */
  cancel(watcher: Watcher): void {
    if (watcher.state === "removed") return;
    if (watcher.state !== "compacted") this.#count(watcher, -1);
    this.#leave(watcher);
    this.#recent?.delete(watcher);
    watcher.stream.removeWatcher(watcher);
  }

  /**
   * Queues one notification for all watchers of the stream, if each has everything up to the current revision and has
   * started; otherwise nothing, as for a stream without watchers or without room.
   */
  requestProgress(stream: WatchStream): void {
    const current = this.#source.currentRevision();
    if (stream.watcherCount === 0 || stream.isFull) return;
    for (const watcher of stream.watchers()) if (!isCurrent(watcher, current)) return;
    stream.pushProgress(current, undefined);
  }

  // Driven by the store.

  /**
   * Delivers a new revision, in the same step that makes it visible to readers. `changes` are in the order of
   * execution. They are undefined when there are too many for one step, and the affected watchers then catch up from
   * the history.
   */
  published(revision: number, changes: readonly Change[] | undefined): void {
    this.#revision = revision;
    if (this.#synced.size === 0) return;
    if (changes === undefined) return this.#fallBehind(revision);
    const matched = changes.length === 1 ? this.#matchOne(changes[0] as Change) : this.#matchAll(changes);
    for (const watcher of matched) {
      watcher.minRevision = revision + 1;
      if (!this.#deliver(watcher, revision)) this.#leaveSynced(watcher);
    }
  }

  /** Moves the synced watchers whose keys changed in this revision to a catch-up queue. */
  #fallBehind(revision: number): void {
    for (const stream of this.#streams) {
      for (const watcher of stream.watchers()) {
        if (watcher.state !== "synced" || watcher.minRevision > revision) continue;
        const end = watcher.isRange ? watcher.end : `${watcher.key}\0`;
        if (!this.#source.changedSince(watcher.key, end, revision)) continue;
        watcher.minRevision = revision;
        this.#leaveSynced(watcher);
        this.#becomeWaiting(watcher);
      }
    }
  }

  /** Finds the watchers of a revision's only change. They share one array of events. */
  #matchOne(change: Change): Watcher[] {
    const revision = this.#revision;
    const matched: Watcher[] = [];
    let events: WatchEvent[] | undefined;
    this.#synced.visit(change.key, (watcher) => {
      if (watcher.minRevision > revision) return;
      matched.push(watcher);
      if (!watcher.wants(change.tombstone)) return;
      events ??= [WatchEvent.ofChange(change, revision, this.#memory)];
      watcher.collected = events;
      const event = events[0] as WatchEvent;
      event.hold();
      watcher.collectedBytes = event.bytes(false).length;
    });
    return matched;
  }

  #matchAll(changes: readonly Change[]): Watcher[] {
    const revision = this.#revision;
    const matched: Watcher[] = [];
    for (const change of changes) {
      let event: WatchEvent | undefined;
      this.#synced.visit(change.key, (watcher) => {
        if (watcher.minRevision > revision) return;
        if (watcher.collected === undefined) {
          watcher.collected = [];
          matched.push(watcher);
        }
        if (!watcher.wants(change.tombstone)) return;
        event ??= WatchEvent.ofChange(change, revision, this.#memory);
        collect(watcher, event);
      });
    }
    return matched;
  }

  /**
   * A snapshot of a later state has replaced the store. Synced watchers have all events up to the previous revision,
   * and must catch up with the rest.
   */
  restored(): void {
    const current = this.#source.currentRevision();
    for (const stream of this.#streams) {
      for (const watcher of stream.watchers()) {
        if (watcher.state !== "synced") continue;
        watcher.minRevision = Math.max(watcher.minRevision, this.#revision + 1);
        if (watcher.minRevision > current) continue;
        this.#leaveSynced(watcher);
        this.#becomeWaiting(watcher);
      }
    }
    for (const queue of [this.#near, this.#far]) {
      queue.within = undefined;
      for (const watcher of queue.round) forgetCollected(watcher);
    }
    this.#revision = current;
  }

  // Driven by the server.

  /**
   * Makes catch-up fetch its rows before it reads them. A `syncStep` may then start fetches and deliver nothing,
   * so the caller should wait for `fetches` before the next step.
   */
  fetchWith(fetches: Fetches): void {
    this.#fetcher = new CatchUpFetcher(this.#source, fetches, this.#syncBytesMax);
  }

  /** Gives watchers that fall behind this time to catch up. The caller must ask `needsRows` before it deletes any. */
  allowCatchUp(time: CatchUpTime): void {
    this.#recent = new RecentWatchers(time);
  }

  /** Whether a watcher that was current a moment ago needs rows that the compaction at `revision` deletes. */
  needsRows(revision: number): boolean {
    // The events of that revision itself survive the compaction, but their previous values do not.
    return this.#recent?.hasAnyBetween(this.#oldestRevision(), revision) === true;
  }

  /**
   * Runs one catch-up step, which reads at most `rowsMax` rows of history. Returns whether more work remains. If none
   * does, `onWork` is called when there is new work.
   */
  syncStep(rowsMax: number = syncRowsMax): boolean {
    const other = this.#queue === this.#near ? this.#far : this.#near;
    if (!other.isEmpty && this.#fetcher?.hasBegun !== true) this.#queue = other;
    this.#queue.fillRound(this.#syncWatchersMax);
    const lo = this.#sortOutRound();
    if (this.#fetcher?.fetchFor(this.#queue, lo, rowsMax) === true) return true;
    if (lo !== undefined) this.#catchUp(lo, rowsMax);
    return !this.#near.isEmpty || !this.#far.isEmpty;
  }

  /** Queues the progress notifications that are due. */
  tick(nowMs: number): void {
    const current = this.#source.currentRevision();
    for (;;) {
      const stream = this.#progressDeadlines.peek();
      if (stream === undefined || stream.dueMs > nowMs) return;
      this.#progressDeadlines.set(stream, nowMs + stream.progressIntervalMs);
      for (const watcher of stream.watchers()) {
        if (!watcher.progressNotify) continue;
        if (watcher.wasQuiet && isCurrent(watcher, current) && !stream.isFull) stream.pushProgress(current, watcher);
        watcher.wasQuiet = true;
      }
    }
  }

  /** When `tick` next has something to do, monotonic ms; Infinity without streams. */
  nextTickMs(): number {
    return this.#progressDeadlines.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  // For metrics.

  get streamCount(): number {
    return this.#streams.size;
  }

  get watcherCount(): number {
    return this.#watcherCount;
  }

  /** The sum of `longKeyBytesOf` over the watchers. */
  get longKeyBytes(): number {
    return this.#longKeyBytes;
  }

  #count({ key, end }: Watcher, change: 1 | -1): void {
    this.#watcherCount += change;
    this.#longKeyBytes += change * longKeyBytesOf(key, end);
  }

  /** Watchers that are behind. */
  get slowWatcherCount(): number {
    return this.#watcherCount - this.#synced.size;
  }

  /** Events queued on streams since the start, one for each watcher that got it. */
  get eventsTotal(): number {
    return this.#eventsTotal;
  }

  /** See `WatchBudget`. */
  get heldBytes(): number {
    return this.#budget.heldBytes;
  }

  /** Events that are queued on streams now. */
  pendingEvents(): number {
    let pending = 0;
    for (const stream of this.#streams) pending += stream.queuedEvents;
    return pending;
  }

  // Called by a stream: see `StreamOwner`.

  drained(stream: WatchStream): void {
    const current = this.#source.currentRevision();
    for (const [watcher, batch] of stream.victims) {
      if (stream.isFull) return;
      stream.removeVictim(watcher);
      stream.pushEvents(watcher, batch);
      this.#eventsTotal += batch.events.length;
      if (watcher.minRevision <= current) this.#becomeWaiting(watcher);
      else this.#becomeSynced(watcher);
    }
    for (const watcher of stream.parked) this.#becomeWaiting(watcher);
    stream.parked.clear();
  }

  // Catching up.

  /**
   * Removes from the round the watchers that are compacted, are already current, or have a full stream. A full stream
   * does not count while a revision is partly collected. Returns the lowest revision that the remaining watchers need.
   */
  #sortOutRound(): number | undefined {
    const current = this.#source.currentRevision();
    const compacted = this.#source.compactRevision();
    let lo: number | undefined;
    for (const watcher of this.#queue.round) {
      const oldest = this.#recent?.has(watcher) === true ? this.#oldestRevision() : compacted;
      if (watcher.minRevision < oldest) {
        this.#leaveQueue(watcher);
        this.#recent?.delete(watcher);
        watcher.state = "compacted";
        this.#count(watcher, -1);
        watcher.stream.pushCompacted(watcher, compacted);
      } else if (watcher.minRevision > current) {
        this.#leaveQueue(watcher);
        this.#becomeSynced(watcher);
      } else if (watcher.stream.isFull && this.#queue.within === undefined) {
        this.#leaveQueue(watcher);
        park(watcher);
      } else if (lo === undefined || watcher.minRevision < lo) lo = watcher.minRevision;
    }
    return lo;
  }

  /** The oldest revision that any watcher may read. */
  #oldestRevision(): number {
    return this.#recent?.isEmpty === false ? this.#source.intactRevision() : this.#source.compactRevision();
  }

  /** Reads history from `lo` on and gives it to the watchers of the round. */
  #catchUp(lo: number, rowsMax: number): void {
    const current = this.#source.currentRevision();
    const next = this.#collect(lo, { current, rowsMax });
    if (next === undefined) return this.#packRound();
    assert(next > lo, "a catch-up step covers a revision at least");
    for (const watcher of this.#queue.round) {
      if (watcher.minRevision >= next) continue;
      const from = watcher.minRevision;
      watcher.minRevision = next;
      if (!this.#deliver(watcher, from)) this.#leaveQueue(watcher);
      else if (next > current) {
        this.#leaveQueue(watcher);
        this.#becomeSynced(watcher);
      }
    }
  }

  /**
   * Collects the events of the round's watchers, and returns the first revision that was not read. Returns undefined if
   * the step ended within a revision, because only complete revisions are delivered. A revision that takes several
   * steps shares none of them with another revision, since packed events cannot be split into responses again.
   */
  #collect(lo: number, limits: { current: number; rowsMax: number }): number | undefined {
    const within = this.#queue.within !== undefined && this.#queue.within.main >= lo ? this.#queue.within : undefined;
    const stepRows = rowsOfStep(this.#source, this.#queue, lo, limits.rowsMax);
    this.#queue.within = undefined;
    let main = within?.main ?? 0;
    let rows = 0;
    let revisions = 0;
    let bytes = 0;
    const { streamBytes, sending } = this.#budget;
    let isBatchFull = within !== undefined;
    let next: number | undefined = limits.current + 1;
    const withPrevious: WatchEvent[] = [];
    stepRows.scan((rowMain, sub, tombstone, value) => {
      const isNewRevision = rowMain !== main;
      const isSpent = rows >= limits.rowsMax || bytes >= this.#syncBytesMax;
      if (isSpent || (isNewRevision && (isBatchFull || revisions >= this.#syncRevisionsMax))) {
        next = isNewRevision || revisions > 1 ? rowMain : undefined;
        if (next === undefined) this.#queue.within = { main, sub };
        return false;
      }
      if (isNewRevision) {
        main = rowMain;
        revisions++;
      }
      rows++;
      const key = keyOfRow(value);
      let event: WatchEvent | undefined;
      let isPreviousWanted = false;
      this.#queue.group.visit(key, (watcher) => {
        if (watcher.minRevision > rowMain || !watcher.wants(tombstone)) return;
        event ??= sending.find(rowMain, sub, value.length);
        event ??= WatchEvent.ofRow({ main: rowMain, sub, key, tombstone, value }, this.#memory);
        collect(watcher, event);
        if (watcher.collectedBytes >= streamBytes) isBatchFull = true;
        // A previous value is about as large. Rows whose previous values do not fit the step would be read again.
        bytes += watcher.prevKv ? 2 * value.length : value.length;
        if (watcher.prevKv) isPreviousWanted = true;
      });
      if (event !== undefined && isPreviousWanted) withPrevious.push(event);
      return true;
    });
    // Previous values are loaded here because the store cannot be read during a scan, and loading those of a whole
    // large revision at once would take too long.
    next = this.#loadPreviousWithin(withPrevious) ?? next;
    if (next !== undefined && next <= main) for (const watcher of this.#queue.round) forgetFrom(watcher, next);
    return next;
  }

  /**
   * Loads previous values up to the byte limit of a step. Returns the first revision left for the next step, if any.
   */
  #loadPreviousWithin(events: readonly WatchEvent[]): number | undefined {
    let bytes = 0;
    let revision = 0;
    const bytesMax = Math.min(this.#syncBytesMax, this.#budget.streamBytes);
    for (const event of events) {
      if (event.revision !== revision && bytes >= bytesMax) return event.revision;
      revision = event.revision;
      event.loadPrevious(this.#source, this.#oldestRevision());
      bytes += event.bytes(true).length;
    }
    return undefined;
  }

  /**
   * Queues the watcher's collected events, which are those from revision `from` up to its `minRevision`. If its stream is
   * full, the watcher falls behind and this returns false; the caller must then remove it from its group.
   */
  #deliver(watcher: Watcher, from: number): boolean {
    const batch = this.#takeCollected(watcher);
    if (batch === undefined) return true;
    const { stream } = watcher;
    if (stream.isFull) {
      if (this.#budget.hasRoomFor(batch.bytes)) {
        watcher.state = "victim";
        stream.addVictim(watcher, batch);
      } else {
        watcher.minRevision = from;
        park(watcher);
      }
      return false;
    }
    stream.pushEvents(watcher, batch);
    this.#eventsTotal += batch.events.length;
    return true;
  }

  /** What was collected for the watcher up to its `minRevision`; undefined when that is nothing. */
  #takeCollected(watcher: Watcher): WatchBatch | undefined {
    const { collected: events, collectedBytes, packed } = watcher;
    const revision = watcher.minRevision - 1;
    if (packed !== undefined) {
      pack(watcher, packed);
      forgetCollected(watcher);
      return { events: packed, bytes: packed.sizeBytes, revision };
    }
    forgetCollected(watcher);
    if (events === undefined || events.length === 0) return undefined;
    return { events, bytes: watcher.prevKv ? this.#loadPrevious(events) : collectedBytes, revision };
  }

  /** Packs large collections after a step that ended within a revision. Fragmenting needs the single events. */
  #packRound(): void {
    for (const watcher of this.#queue.round) {
      if (watcher.packed === undefined) {
        if (watcher.fragment || watcher.collectedBytes < this.#packedBytesMin) continue;
        watcher.packed = new PackedEvents();
      }
      pack(watcher, watcher.packed);
    }
  }

  /** The bytes of the events with prev_kv. */
  #loadPrevious(events: readonly WatchEvent[]): number {
    let bytes = 0;
    for (const event of events) {
      event.loadPrevious(this.#source, this.#oldestRevision());
      bytes += event.bytes(true).length;
    }
    return bytes;
  }

  // Moving between groups.

  #becomeSynced(watcher: Watcher): void {
    watcher.state = "synced";
    this.#synced.add(watcher);
    this.#recent?.delete(watcher);
  }

  #leaveSynced(watcher: Watcher): void {
    this.#synced.delete(watcher);
    this.#recent?.add(watcher);
  }

  #becomeWaiting(watcher: Watcher): void {
    watcher.state = "waiting";
    const isFirst = this.#near.isEmpty && this.#far.isEmpty;
    const isNear = this.#source.currentRevision() - watcher.minRevision < this.#syncRevisionsMax;
    (isNear ? this.#near : this.#far).add(watcher);
    if (isFirst) this.#onWork();
  }

  #leaveQueue(watcher: Watcher): void {
    this.#near.delete(watcher);
    this.#far.delete(watcher);
    forgetCollected(watcher);
  }

  #leave(watcher: Watcher): void {
    if (watcher.state === "synced") this.#synced.delete(watcher);
    else if (watcher.state === "waiting" || watcher.state === "syncing") this.#leaveQueue(watcher);
  }
}

function park(watcher: Watcher): void {
  watcher.state = "parked";
  watcher.stream.parked.add(watcher);
}

/** The watcher's stream releases the event when it has sent it. */
function collect(watcher: Watcher, event: WatchEvent): void {
  event.hold();
  watcher.collected ??= [];
  watcher.collected.push(event);
  watcher.collectedBytes += event.bytes(false).length;
}

function forgetCollected(watcher: Watcher): void {
  watcher.collected = undefined;
  watcher.collectedBytes = 0;
  watcher.packed = undefined;
}

/** Drops the events from a revision on; the next step reads them again. */
function forgetFrom(watcher: Watcher, revision: number): void {
  const { collected = [] } = watcher;
  for (let last = collected.at(-1); last !== undefined && last.revision >= revision; last = collected.at(-1)) {
    watcher.collectedBytes -= last.bytes(false).length;
    collected.pop();
    last.release();
  }
}

/** Adds what was collected for the watcher, with its previous values if it wants them. */
function pack(watcher: Watcher, packed: PackedEvents): void {
  packed.add(watcher.collected ?? [], watcher.prevKv);
  watcher.collected = undefined;
  watcher.collectedBytes = 0;
}

/** The watcher has started and has everything up to the current revision. */
function isCurrent(watcher: Watcher, current: number): boolean {
  return watcher.state === "synced" && watcher.startRevision <= current;
}
