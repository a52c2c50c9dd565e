/**
 * What the page asks a member, in its own terms: bytes as `ByteText`, revisions as numbers, ids as texts. The gateway
 * writes 64-bit numbers as texts and leaves out what is zero.
 */

import type { KeyValue, RangeQuery, RangeResult } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import { Cell } from "../basics/cell.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Gateway, RequestOptions } from "./gateway.js";
import { StreamSlots } from "./stream-slots.js";
import { WriteError } from "./write-error.js";

export {
  type KeyValue,
  prefixRange,
  type RangeQuery,
  type RangeResult,
  ttlSecondsMax,
} from "@etcd-ts/ctl/transfer";

/** Where the cluster was when it last responded. */
export interface Position {
  readonly revision: number;
  readonly memberId: string;
  readonly clusterId: string;
  readonly term: number;
}

export interface WireKeyValue {
  readonly key?: string;
  readonly value?: string;
  readonly create_revision?: string;
  readonly mod_revision?: string;
  readonly version?: string;
  readonly lease?: string;
}

interface WireHeader {
  readonly revision?: string;
  readonly member_id?: string;
  readonly cluster_id?: string;
  readonly raft_term?: string;
}

export interface WithHeader {
  readonly header?: WireHeader;
}

interface WireRange extends WithHeader {
  readonly kvs?: readonly WireKeyValue[];
  readonly more?: boolean;
  readonly count?: string;
}

interface WireTxn extends WithHeader {
  readonly succeeded?: boolean;
  readonly responses?: readonly {
    readonly response_range?: WireRange;
    readonly response_delete_range?: { readonly deleted?: string };
  }[];
}

/** What must still be so for a write to happen. */
export interface Unchanged {
  readonly key: ByteText;
  /** 0 = there is no such key. */
  readonly modRevision: number;
}

/** No key of the range has been written after the revision. */
export interface Unwritten {
  readonly range: KeyRange;
  readonly revision: number;
}

/** What must hold besides the keys that are written. */
export interface Conditions {
  readonly unchanged?: readonly Unchanged[];
  readonly unwritten?: Unwritten | undefined;
}

export interface NewValue {
  readonly key: ByteText;
  readonly value: ByteText;
  /** "0" = none. */
  readonly lease: string;
}

/** Without a value, the key is deleted. */
export type GuardedWrite = Unchanged & { readonly value: ByteText | undefined; readonly lease: string };

/** `current` is what stood in the way; undefined when the key is not there. */
export type WriteResult =
  | { readonly kind: "written"; readonly revision: number }
  | { readonly kind: "conflict"; readonly current: KeyValue | undefined };

export class Api {
  readonly gateway: Gateway;
  /** Undefined until the first response. */
  readonly position: Cell<Position | undefined> = new Cell<Position | undefined>(undefined);
  /** Counts how often the cluster's data was replaced by older data. All that the page has read is then void. */
  readonly generation: Cell<number> = new Cell(0);
  readonly slots: StreamSlots;
  /** While the member has no leader, ranges are serializable: they read its own data, which may be stale. */
  isLeaderless = false;
  /** A learner that is no replica serves serializable ranges only. */
  isLearner = false;
  #writes = new AbortController();

  constructor(gateway: Gateway, slots: StreamSlots = new StreamSlots(undefined)) {
    this.gateway = gateway;
    this.slots = slots;
  }

  /** Any method that changes nothing. It fails at once while the member is known to have no leader. */
  async call<Result extends WithHeader>(path: string, request: object = {}, signal?: AbortSignal): Promise<Result> {
    const response = await this.gateway.call<Result>(path, request, { signal, requiresLeader: this.isLeaderless });
    this.noteHeader(response.header);
    return response;
  }

  /** Any method that changes something. Throws `WriteError`. */
  async write<Result extends WithHeader>(
    path: string,
    request: object = {},
    options: Omit<RequestOptions, "signal"> = {},
  ): Promise<Result> {
    const { signal } = this.#writes;
    try {
      const response = await this.gateway.call<Result>(path, request, { requiresLeader: true, ...options, signal });
      this.noteHeader(response.header);
      return response;
    } catch (error) {
      throw new WriteError(signal.aborted ? "stopped waiting for the response" : error);
    }
  }

  /** Aborts the writes in flight. One that the browser has not sent yet is never sent. */
  abandonWrites(): void {
    this.#writes.abort();
    this.#writes = new AbortController();
  }

  /** A range request in the gateway's own form. */
  async rawRange(request: object, signal?: AbortSignal): Promise<RangeResult> {
    const serializable = this.isLeaderless || this.isLearner;
    const response = await this.gateway.call<WireRange>("kv/range", { ...request, serializable }, { signal });
    this.noteHeader(response.header);
    return readRange(response);
  }

  /**
   * The revision does not go back, whichever response comes first. The exception is a restore, which shows when a member
   * reports a lower revision than `sentAt`, the position that it had reported before the request was sent.
   */
  noteHeader(header: WireHeader | undefined, sentAt?: Position): void {
    const known = this.position.value;
    const position = {
      revision: Number(header?.revision ?? 0),
      memberId: header?.member_id ?? "0",
      clusterId: header?.cluster_id ?? "0",
      term: Number(header?.raft_term ?? 0),
    };
    // A header without a revision is that of a question about something else than keys.
    if (position.revision === 0) return;
    const isRestored =
      sentAt !== undefined &&
      (position.clusterId !== sentAt.clusterId ||
        (position.memberId === sentAt.memberId && position.revision < sentAt.revision));
    if (isRestored || position.revision > (known?.revision ?? 0)) this.position.value = position;
    if (isRestored) this.generation.value++;
  }

  async range(query: RangeQuery, signal?: AbortSignal): Promise<RangeResult> {
    return this.rawRange(rangeRequest(query), signal);
  }

  /** Keys in all of the ranges. */
  async count(ranges: readonly KeyRange[], revision?: number, signal?: AbortSignal): Promise<number> {
    const counts = ranges.map(async (range) => {
      const request = { ...rangeRequest({ ...range, revision }), count_only: true };
      return (await this.rawRange(request, signal)).count;
    });
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  }

  /** Undefined when there was no such key. */
  async get(key: ByteText, revision?: number, signal?: AbortSignal): Promise<KeyValue | undefined> {
    const request = { key: btoa(key), revision: revision ?? 0 };
    return (await this.rawRange(request, signal)).kvs[0];
  }

  /** All of one revision, in the order of the keys asked for. At most as many as a transaction may hold. */
  async getAll(
    keys: readonly ByteText[],
    signal?: AbortSignal,
    revision = 0,
  ): Promise<readonly (KeyValue | undefined)[]> {
    const success = keys.map((key) => ({ request_range: { key: btoa(key), revision } }));
    const { responses = [] } = await this.call<WireTxn>("kv/txn", { success }, signal);
    return keys.map((_, index) => readRange(responses[index]?.response_range ?? {}).kvs[0]);
  }

  /** Writes all entries, or none if one of the keys has changed. An entry without a value is deleted. */
  async putAll(entries: readonly GuardedWrite[], conditions: Conditions = {}): Promise<boolean> {
    return (await this.commit(entries, conditions)) !== undefined;
  }

  /** As `putAll`, but returns the revision of the write; undefined if there was none. */
  async commit(
    entries: readonly GuardedWrite[],
    { unchanged = [], unwritten }: Conditions = {},
  ): Promise<number | undefined> {
    const response = await this.write<WireTxn>("kv/txn", {
      compare: [...[...entries, ...unchanged].map(isUnchanged), ...(unwritten ? [isUnwritten(unwritten)] : [])],
      success: entries.map(({ key, value, lease }) =>
        value === undefined
          ? { request_delete_range: { key: btoa(key) } }
          : { request_put: { key: btoa(key), value: btoa(value), lease } },
      ),
    });
    return response.succeeded === true ? Number(response.header?.revision ?? 0) : undefined;
  }

  /** Writes unless somebody was faster. */
  async put({ key, value, lease }: NewValue, { modRevision }: Pick<Unchanged, "modRevision">): Promise<WriteResult> {
    const success = [{ request_put: { key: btoa(key), value: btoa(value), lease } }];
    return this.#writeIf([{ key, modRevision }], success);
  }

  async deleteKey(unchanged: Unchanged): Promise<WriteResult> {
    return this.#writeIf([unchanged], [{ request_delete_range: { key: btoa(unchanged.key) } }]);
  }

  async #writeIf(unchanged: readonly Unchanged[], success: readonly object[]): Promise<WriteResult> {
    const response = await this.write<WireTxn>("kv/txn", {
      compare: unchanged.map(isUnchanged),
      success,
      failure: unchanged.map(({ key }) => ({ request_range: { key: btoa(key) } })),
    });
    if (response.succeeded === true) return { kind: "written", revision: Number(response.header?.revision ?? 0) };
    const ranges = response.responses?.map(({ response_range: range }) => readRange(range ?? {}).kvs[0]) ?? [];
    const current = ranges.find((kv, index) => (kv?.modRevision ?? 0) !== unchanged[index]?.modRevision);
    return { kind: "conflict", current };
  }

  /**
   * Deletes what lies in the range if nothing in it was written after `revision`. Returns how many keys that were,
   * and the revision of their deletion; undefined when something was.
   */
  async deleteRange(
    { start, end }: KeyRange,
    revision: number,
  ): Promise<{ readonly count: number; readonly revision: number } | undefined> {
    const range = { key: btoa(start), range_end: btoa(end) };
    const response = await this.write<WireTxn>("kv/txn", {
      compare: [isUnwritten({ range: { start, end }, revision })],
      success: [{ request_delete_range: range }],
    });
    if (response.succeeded !== true) return undefined;
    const count = Number(response.responses?.[0]?.response_delete_range?.deleted ?? 0);
    return { count, revision: Number(response.header?.revision ?? 0) };
  }

  /** The TTL with which a lease was granted; undefined when it does not exist. */
  async grantedTtl(id: string, signal?: AbortSignal): Promise<number | undefined> {
    const { grantedTTL } = await this.call<WithHeader & { readonly grantedTTL?: string }>(
      "lease/timetolive",
      { ID: id },
      signal,
    );
    return Number(grantedTTL ?? 0) > 0 ? Number(grantedTTL) : undefined;
  }

  /** The id of a new lease. */
  async grantLease(ttlSeconds: number): Promise<string> {
    const response = await this.write<WithHeader & { readonly ID?: string }>("lease/grant", { TTL: ttlSeconds });
    return response.ID ?? "0";
  }
}

function isUnchanged({ key, modRevision }: Unchanged): object {
  return { key: btoa(key), target: "MOD", result: "EQUAL", mod_revision: modRevision };
}

function isUnwritten({ range: { start, end }, revision }: Unwritten): object {
  return { key: btoa(start), range_end: btoa(end), target: "MOD", result: "LESS", mod_revision: revision + 1 };
}

export function keyRange(key: ByteText): KeyRange {
  return { start: key, end: "" };
}

function rangeRequest({ start, end, limit = 0, keysOnly = false, revision = 0 }: RangeQuery): object {
  return { key: btoa(start === "" ? "\0" : start), range_end: btoa(end), limit, keys_only: keysOnly, revision };
}

function readRange({ header, kvs = [], more = false, count }: WireRange): RangeResult {
  return { kvs: kvs.map(readKeyValue), more, count: Number(count ?? 0), revision: Number(header?.revision ?? 0) };
}

export function readKeyValue(kv: WireKeyValue): KeyValue {
  return {
    key: atob(kv.key ?? ""),
    value: atob(kv.value ?? ""),
    createRevision: Number(kv.create_revision ?? 0),
    modRevision: Number(kv.mod_revision ?? 0),
    version: Number(kv.version ?? 0),
    lease: kv.lease ?? "0",
  };
}
