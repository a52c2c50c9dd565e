/** `list`, `page` and `count` of a keyspace. Their options have been checked. */

import type { RangeResponse } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import type { CallOptions, WithHeader } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { pageLimit, type ReadOptions } from "../kv.js";
import { wholeCall } from "../whole-call.js";
import { cursorOf, keyOfCursor } from "./cursor.js";
import type { Entries, Entry, ListedKey } from "./entries.js";
import { type KeyRange, rangeAfter, rangeOf, wireRangeOf } from "./key-range.js";

/** A part of a keyspace. */
export interface PrefixOptions extends CallOptions {
  /** Only the keys that start with this, after the keyspace's own prefix. */
  readonly prefix?: string | undefined;
}

export interface ListOptions extends PrefixOptions {
  /** Only this key and those above it, in the order of their UTF-8 bytes; also with `reverse`. "" is no bound. */
  readonly startKey?: string | undefined;
  /** Only the keys below this one. "" is no bound. */
  readonly endKey?: string | undefined;
  /** Reads the keys as they were at this revision; 0 means now. */
  readonly revision?: number | undefined;
  /** At most this many entries are returned; 0 means no limit. */
  readonly limit?: number | undefined;
  /** Lists by descending key. */
  readonly reverse?: boolean | undefined;
}

/** The options of `Keyspace.page`. */
export interface KeyspacePageOptions extends ListOptions {
  /** The most entries on the page: 100 by default, and never more than 1,000. */
  readonly limit?: number | undefined;
  /** The `cursor` of the previous page, which may come from an untrusted source. Absent, null or "" gives the first page. */
  readonly cursor?: string | null | undefined;
}

/** A part of a list. */
export interface Page<Item> {
  /** Values that cannot be decoded are left out, so a page can be short although another follows. */
  readonly entries: Item[];
  /** Leads to the next page; undefined on the last. It is safe in a URL, and never expires. It does not hide its key. */
  readonly cursor: string | undefined;
  /** The page was read at this revision. */
  readonly revision: number;
}

/** Leaves the values out. Keys whose values cannot be decoded are then listed too. */
export interface KeysOnly {
  readonly keysOnly: true;
}

const defaultPageLimit = 100;

export class Listing<T> {
  readonly #client: EtcdClient;
  readonly #entries: Entries<T>;

  constructor(client: EtcdClient, entries: Entries<T>) {
    this.#client = client;
    this.#entries = entries;
  }

  async count(options: ListOptions): Promise<number> {
    const { revision, signal, timeoutMs, metadata } = options;
    const range = rangeOf(this.#entries.prefix, options);
    return (await this.#read(range, options, { countOnly: true, revision, signal, timeoutMs, metadata })).count;
  }

  /** Reads as many responses as it takes, all at the revision of the first. */
  async *list(
    options: ListOptions & Partial<KeysOnly>,
    call: CallOptions,
  ): AsyncGenerator<Entry<T> | ListedKey, void, undefined> {
    const { reverse = false, keysOnly } = options;
    let { revision = 0 } = options;
    let remaining = options.limit || Number.POSITIVE_INFINITY;
    const limit = Math.min(remaining, pageLimit);
    for (let range = rangeOf(this.#entries.prefix, options); ;) {
      const { header, kvs, more } = await this.#read(range, options, { ...call, limit, revision, keysOnly });
      if (revision <= 0) revision = header.revision;
      if (!keysOnly) await this.#entries.prepare(kvs, call);
      for (const kv of kvs) {
        const item = this.#itemOf(kv, options);
        if (item === undefined) continue;
        yield item;
        if (--remaining === 0) return;
      }
      const last = kvs.at(-1);
      if (!more || last === undefined) return;
      range = rangeAfter(range, last.key, { reverse });
    }
  }

  async page(options: KeyspacePageOptions & Partial<KeysOnly>): Promise<Page<Entry<T> | ListedKey>> {
    const { prefix = "", reverse = false, revision = 0, keysOnly, signal, timeoutMs, metadata } = options;
    const listing = { prefix: this.#entries.prefix + prefix, reverse };
    const whole = rangeOf(this.#entries.prefix, options);
    const cursor = options.cursor ?? "";
    const range = cursor === "" ? whole : rangeAfter(whole, keyOfCursor(cursor, listing), listing);
    const limit = Math.min(options.limit ?? defaultPageLimit, pageLimit);
    const read = { limit, revision, keysOnly, signal, timeoutMs, metadata };
    const call = wholeCall(this.#client.clock, read);
    const { header, kvs, more } = await this.#read(range, options, read);
    if (!keysOnly) await this.#entries.prepare(kvs, call);
    const last = more ? kvs.at(-1) : undefined;
    return {
      entries: kvs.flatMap((kv) => this.#itemOf(kv, options) ?? []),
      cursor: last && cursorOf(last.key, listing),
      revision: revision > 0 ? revision : header.revision,
    };
  }

  async #read(
    range: KeyRange,
    { prefix, reverse }: ListOptions,
    read: ReadOptions & CallOptions,
  ): Promise<WithHeader<RangeResponse>> {
    const wire = wireRangeOf(range);
    const sort = { by: "KEY", order: reverse && !read.countOnly ? "DESCEND" : "ASCEND" } as const;
    if (wire !== undefined) return this.#client.kv.get(wire.key, { ...read, rangeEnd: wire.rangeEnd, sort });
    // An empty range has a revision too, and fails as others do. One key of the prefix is counted in its place.
    const { start } = rangeOf(this.#entries.prefix, { prefix });
    return { ...(await this.#client.kv.get(start, { ...read, countOnly: true })), count: 0, more: false };
  }

  #itemOf(kv: KeyValue, { keysOnly }: Partial<KeysOnly>): Entry<T> | ListedKey | undefined {
    return keysOnly ? this.#entries.listedKey(kv) : this.#entries.decodeValid(kv);
  }
}
