/**
 * The recent changes to the replicated state that has no revisions: leases, users, roles, alarms and the compaction
 * revision. Each change has its old and new value, so a backup can rebuild that state for any revision that the journal
 * covers, before or after a snapshot.
 *
 * It also notes, once a second, the time at which the member had reached a position, so that a backup can be restored by time.
 *
 * The journal only observes what apply writes: nothing of it enters the Raft log or the database. It is kept in memory,
 * encoded, in pages. At its size limit the oldest page is dropped and `start` moves forward.
 */

import { emptyBytes, sizeVarint32, writeVarint32 } from "@etcd-ts/api";
import {
  decodeJournalResponse,
  encodeStateChange,
  type JournalResponse,
  type Position,
  type StateChange,
  sizeStateChange,
  type Timestamp,
} from "@etcd-ts/api/backuppb";
import { type Backend, type BucketName, statePartOf } from "@etcd-ts/store";
import type { Random } from "../env.js";
import type { BackendObserver } from "./backend/buffered-backend.js";

export interface StateJournalOptions {
  readonly random: Pick<Random, "bytes">;
  /** Where the database stands now. */
  readonly position: Position;
  /** Where the log ends. A member that has lost only its database still has the cluster's history up to there. */
  readonly loggedIndex?: number | undefined;
  readonly currentRevision: () => number;
  readonly bytesMax?: number | undefined;
  readonly pageBytes?: number | undefined;
}

export interface JournalPage {
  readonly changes: readonly StateChange[];
  readonly timestamps: readonly Timestamp[];
  readonly more: boolean;
}

/** Whole entries, encoded as the field `changes` of a `JournalResponse`. */
interface Page {
  readonly bytes: Uint8Array;
  size: number;
  last: Position;
}

/** About 400 000 grants or revocations of leases. */
const bytesMaxDefault = 16 << 20;
const pageBytesDefault = 64 << 10;
const timestampIntervalMs = 1000;
/** A little more than a day of seconds with changes. Beyond it every second one of the older half is dropped. */
const timestampsMax = 100_000;
const timestampsPerPage = 2000;
/** Restarts between two backups. */
const earlierIdsMax = 16;
/** Field 5, length-delimited. */
const changesTag = 0x2a;

export class StateJournal implements BackendObserver {
  /** The last index that the member found in its database or its log when it started. */
  readonly openedIndex: number;
  readonly #random: StateJournalOptions["random"];
  readonly #currentRevision: () => number;
  readonly #bytesMax: number;
  readonly #pageBytes: number;
  #id: bigint | undefined;
  #earlierIds: readonly bigint[] = [];
  #pages: Page[] = [];
  #bytes = 0;
  #timestamps: (Timestamp & { readonly position: Position })[] = [];
  #start: Position;
  #index: number;
  #term: number;
  #revision: number;
  /** Changes of the entry that is being applied. */
  #pending: Omit<StateChange, "index" | "revision">[] = [];

  constructor({ random, position, loggedIndex = 0, currentRevision, bytesMax, pageBytes }: StateJournalOptions) {
    this.#random = random;
    this.openedIndex = Math.max(position.index, loggedIndex);
    this.#currentRevision = currentRevision;
    this.#bytesMax = bytesMax ?? bytesMaxDefault;
    this.#pageBytes = pageBytes ?? pageBytesDefault;
    this.#start = position;
    this.#index = position.index;
    this.#term = position.term;
    this.#revision = position.revision;
  }

  /** Not 0, and different at each start of the member. */
  get id(): bigint {
    this.#id ??= this.#random.bytes(8).reduce((id, byte) => (id << 8n) | BigInt(byte), 0n) | 1n;
    return this.#id;
  }

  /** Of the runs that this one continues, newest first. The member has all that they have applied. */
  get earlierIds(): readonly bigint[] {
    return this.#earlierIds;
  }

  /** What the next run takes as `earlierIds`. A backup cannot have an id that nobody has asked for. */
  get idsForNextRun(): readonly bigint[] {
    return this.#id === undefined ? this.#earlierIds : [this.#id, ...this.#earlierIds].slice(0, earlierIdsMax);
  }

  /** The journal has every change after this position. */
  get start(): Position {
    return this.#start;
  }

  /** The last entry that was applied. */
  get end(): Position {
    return { index: this.#index, term: this.#term, revision: this.#revision };
  }

  /** Oldest first. */
  get timestamps(): readonly Timestamp[] {
    return this.#timestamps;
  }

  /** All changes, as a `JournalResponse` in pieces. */
  get encodedChanges(): readonly Uint8Array[] {
    return this.#pages.map(({ bytes, size }) => bytes.subarray(0, size));
  }

  /** To be called several times a second, with the wall time. `isLate` says that the member may be catching up. */
  noteTime(timeMs: number, { isLate }: { readonly isLate: boolean } = { isLate: false }): void {
    // No page has a position before the first entry.
    if (this.#index === 0) return;
    const last = this.#timestamps.at(-1);
    if (last !== undefined) {
      const hasChanged =
        this.#revision > last.position.revision || (this.#pages.at(-1)?.last.index ?? 0) > last.position.index;
      // A backup may follow at once, and has to show that its last changes were late.
      if (!hasChanged || (!isLate && Math.abs(timeMs - last.timeMs) < timestampIntervalMs)) return;
    }
    this.#timestamps.push({ timeMs: Math.ceil(timeMs), position: this.end, isLate });
    if (this.#timestamps.length <= timestampsMax) return;
    this.#timestamps = this.#timestamps.filter((_, i) => i % 2 === 0 || i > timestampsMax / 2);
  }

  /** Takes over the journal of the member's last run, if that ends where this one, still empty, starts. */
  continueFrom({
    start,
    end,
    changes,
    timestamps,
    earlierJournalIds = [],
  }: Pick<JournalResponse, "start" | "end" | "changes" | "timestamps"> &
    Partial<Pick<JournalResponse, "earlierJournalIds">>): void {
    const isSame =
      end?.index === this.#start.index && end.term === this.#start.term && end.revision === this.#start.revision;
    if (!isSame || start === undefined || this.#index !== end.index) return;
    this.#start = start;
    this.#earlierIds = earlierJournalIds;
    this.#timestamps = timestamps.flatMap(({ position, ...stamp }) =>
      position === undefined ? [] : [{ ...stamp, position }],
    );
    let first = 0;
    for (const [i, { index, revision }] of changes.entries()) {
      if (changes[i + 1]?.index === index) continue;
      this.#append(changes.slice(first, i + 1), { index, term: 0, revision });
      first = i + 1;
    }
  }

  beforeWrite(backend: Backend, bucket: BucketName, key: Uint8Array, value: Uint8Array | undefined): void {
    if (statePartOf(bucket, key) === undefined) return;
    const old = backend.get(bucket, key);
    this.#pending.push({
      bucket,
      key: copyOf(key),
      existed: old !== undefined,
      oldValue: copyOf(old),
      exists: value !== undefined,
      value: copyOf(value),
    });
  }

  sealed(index: number, term: number): void {
    this.#index = index;
    this.#term = term;
    this.#revision = this.#currentRevision();
    if (this.#pending.length === 0) return;
    const changes = this.#pending.map((change) => ({ index, revision: this.#revision, ...change }));
    this.#pending = [];
    this.#append(changes, this.end);
  }

  /** A snapshot has replaced the database: the entries before `position` were not seen. */
  restartAt(position: Position): void {
    this.#pages = [];
    this.#bytes = 0;
    this.#pending = [];
    this.#timestamps = [];
    this.#start = position;
    this.#index = position.index;
    this.#term = position.term;
    this.#revision = position.revision;
  }

  /** The next changes after an entry. Their bytes never change. */
  pageAfter(index: number): JournalPage {
    const at = this.#pages.findIndex(({ last }) => last.index > index);
    const page = this.#pages[at];
    const hasNext = page !== undefined && at + 1 < this.#pages.length;
    const from = Math.max(index + 1, this.#start.index);
    const upTo = hasNext ? page.last.index : this.#index;
    const all = this.#timestamps.filter(({ position }) => from <= position.index && position.index <= upTo);
    const timestamps = all.slice(0, timestampsPerPage);
    const isCut = all.length > timestamps.length;
    const last = isCut ? (timestamps.at(-1)?.position.index ?? upTo) : upTo;
    const { changes } = decodeJournalResponse(page?.bytes.subarray(0, page.size) ?? emptyBytes);
    const wanted = changes.filter((change) => index < change.index && change.index <= last);
    return { changes: wanted, timestamps, more: hasNext || isCut };
  }

  #append(changes: readonly StateChange[], last: Position): void {
    let size = 0;
    for (const change of changes) {
      const changeSize = sizeStateChange(change);
      size += 1 + sizeVarint32(changeSize) + changeSize;
    }
    let page = this.#pages.at(-1);
    if (page === undefined || page.size + size > page.bytes.length) {
      page = { bytes: new Uint8Array(Math.max(size, this.#pageBytes)), size: 0, last };
      this.#pages.push(page);
      this.#bytes += page.bytes.length;
    }
    for (const change of changes) {
      page.bytes[page.size] = changesTag;
      const offset = writeVarint32(page.bytes, page.size + 1, sizeStateChange(change));
      page.size = encodeStateChange(change, page.bytes, offset);
    }
    page.last = last;
    while (this.#bytes > this.#bytesMax) {
      const dropped = this.#pages.shift() as Page;
      this.#bytes -= dropped.bytes.length;
      this.#start = dropped.last;
    }
  }
}

/** `slice` would not copy a Buffer. */
function copyOf(bytes: Uint8Array | undefined): Uint8Array {
  return bytes === undefined ? emptyBytes : new Uint8Array(bytes);
}
