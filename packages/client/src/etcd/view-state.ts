/** The keys of a view, and the changes that events and new reads make to them. */

import { Buffer } from "node:buffer";
import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import type { Change, Entries, Entry } from "./entries.js";

/** A key as it is stored, whether or not its value can be decoded. */
interface Stored<T> {
  readonly createRevision: number;
  readonly modRevision: number;
  /** The value, one character for each byte. After a restore, the same revision can have another value. */
  readonly bytes: string;
  /** What the view shows for the key. */
  readonly entry: Entry<T> | undefined;
}

interface ViewStateOptions {
  readonly keepLastValid: boolean;
  /** Gets what `onInvalid` throws. */
  readonly onThrown: (error: unknown) => void;
}

export class ViewState<T> {
  readonly values: Map<string, T> = new Map();
  readonly #stored: Map<string, Stored<T>> = new Map();
  readonly #entries: Entries<T>;
  readonly #options: ViewStateOptions;

  constructor(entries: Entries<T>, options: ViewStateOptions) {
    this.#entries = entries;
    this.#options = options;
  }

  /** The number of keys, including those whose values cannot be decoded. */
  get keyCount(): number {
    return this.#stored.size;
  }

  apply(events: readonly Event[]): Change<T>[] {
    return events.flatMap(({ type, kv }) => {
      if (kv === undefined) return [];
      if (type !== Event_EventType.DELETE) return this.#put(kv);
      return this.#delete(this.#entries.nameOf(kv), kv.modRevision);
    });
  }

  /** Takes all pairs of a read. The keys that are gone count as deleted at its revision. */
  replace(pairs: readonly KeyValue[], revision: number): Change<T>[] {
    const gone = new Set(this.#stored.keys());
    for (const kv of pairs) gone.delete(this.#entries.nameOf(kv));
    return [...pairs.flatMap((kv) => this.#put(kv)), ...[...gone].flatMap((key) => this.#delete(key, revision))];
  }

  #put(kv: KeyValue): Change<T>[] {
    const { createRevision, modRevision, value } = kv;
    const key = this.#entries.nameOf(kv);
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length).toString("latin1");
    const last = this.#stored.get(key);
    if (last?.modRevision === modRevision && last.bytes === bytes) return [];
    const previous = last?.entry;
    const mayKeep = this.#options.keepLastValid && last?.createRevision === createRevision;
    const entry = this.#decode(kv) ?? (mayKeep ? previous : undefined);
    const deletion = entry === undefined ? this.#delete(key, modRevision) : [];
    this.#stored.set(key, { createRevision, modRevision, bytes, entry });
    if (entry === undefined || entry === previous) return deletion;
    this.values.set(key, entry.value);
    return [{ type: "put", entry, ...(previous && { previous }) }];
  }

  #delete(key: string, revision: number): Change<T>[] {
    const previous = this.#stored.get(key)?.entry;
    this.#stored.delete(key);
    this.values.delete(key);
    return previous === undefined ? [] : [{ type: "delete", key, revision, previous }];
  }

  #decode(kv: KeyValue): Entry<T> | undefined {
    try {
      return this.#entries.decodeValid(kv);
    } catch (error) {
      this.#options.onThrown(error);
      return undefined;
    }
  }
}
