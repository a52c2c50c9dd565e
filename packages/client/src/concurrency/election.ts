/**
 * Leadership among clients: candidates queue for it, each with a value that others can read. Source: etcd
 * client/v3/concurrency/election.go.
 */

import { equalBytes } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import type { CallOptions } from "../caller.js";
import { isCompactedError } from "../errors.js";
import { HistoryChangedError } from "../history-check.js";
import { type Bytes, toBytes } from "../keys.js";
import { type Loop, leavable } from "../leavable.js";
import { type Compare, compare, op } from "../ops.js";
import { callRules, checkOptions } from "../options.js";
import { persistently } from "../persist.js";
import { ConcurrencyError } from "./errors.js";
import { keepInSpread, Ownership } from "./ownership.js";
import { type Holder, type JoinedPlace, type Place, Queue } from "./queue.js";
import type { LeaseHolder } from "./session.js";

/** A leadership that was won: what a fence compares. */
export interface Leadership {
  readonly key: Uint8Array;
  /** Create revision of the key. */
  readonly revision: number;
}

/**
 * A leader's pair and the header of the response that showed it; `header.revision` is where a watch can continue from.
 */
export interface LeaderState {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

/** A candidate among others, by the name of the election. */
export class Election {
  readonly #session: LeaseHolder;
  readonly #prefix: Uint8Array;
  readonly #queue: Queue;
  /** The session's key, while it waits or leads. */
  #candidacy: Place | undefined;
  #ownership: Ownership | undefined;
  #header: ResponseHeader | undefined;

  /** `leadership` resumes one that was won under the session's lease, possibly by another process. */
  constructor(session: LeaseHolder, name: Bytes, leadership?: Leadership) {
    this.#session = session;
    this.#queue = new Queue(session, name);
    this.#prefix = this.#queue.prefix;
    this.#candidacy = leadership;
    if (leadership !== undefined) this.#ownership = new Ownership(this.#queue, leadership, undefined, undefined);
    keepInSpread(this);
  }

  /** Returns the leadership that `campaign` has won, until it is resigned. */
  get leadership(): Leadership | undefined {
    return this.#ownership?.place;
  }

  /**
   * The signal of the current term is aborted when the session is lost or the key is deleted, but not by `resign`.
   * Outside a term it is already aborted.
   */
  get signal(): AbortSignal {
    return this.#ownership?.signal ?? AbortSignal.abort(new ConcurrencyError("electionNotLeader"));
  }

  /** Whether this candidate leads, as far as this process can know. Checks the clock. */
  isHeld(): boolean {
    return this.#ownership?.isHeld() ?? false;
  }

  /** A condition that holds while this candidate leads. A write whose options are the election is fenced by it. */
  get fence(): Compare {
    return this.#ownership?.fence ?? compare.createRevision(this.#queue.key, "=", -1);
  }

  /** Header of the last response that changed something. */
  get header(): ResponseHeader | undefined {
    return this.#header;
  }

  /**
   * Waits until elected; `timeoutMs` bounds the whole wait. If the wait is aborted, the candidacy is withdrawn, unless
   * the session was a candidate before. Rejects with the reason `sessionExpired` once the session or its key is lost,
   * and with `foreignKey` when a key without a lease is ahead in the queue.
   */
  async campaign(value: Bytes, given: CallOptions = {}): Promise<void> {
    const options = checkOptions("campaign", given, callRules);
    const { metadata } = options;
    const bytes = toBytes(value);
    const onJoined = async (place: JoinedPlace, signal: AbortSignal): Promise<void> => {
      this.#candidacy = place;
      if (place.previous !== undefined && !equalBytes(place.previous, bytes))
        await this.proclaim(bytes, { signal, metadata });
    };
    const onLeft = (): void => {
      this.#candidacy = undefined;
    };
    const { place, header } = await this.#queue.acquire(
      { value: bytes, mayWait: true, metadata, onJoined, onLeft },
      options,
    );
    this.#header = place.header;
    const { key, revision } = place;
    if (this.#ownership?.place.revision === revision) return;
    this.#ownership?.lose(new ConcurrencyError("ownershipLost"));
    this.#ownership = Ownership.acquired(this.#queue, { key, revision }, header, metadata);
  }

  /** Changes the value while leading. Rejects with the reason `electionNotLeader` when leadership was lost. */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<void> {
    const place = this.#candidacy;
    const header = place === undefined ? undefined : await proclaim(this.#session, place, value, options);
    if (header === undefined) {
      this.#ownership?.lose(new ConcurrencyError("ownershipLost"));
      this.#ownership = undefined;
      this.#candidacy = undefined;
      throw new ConcurrencyError("electionNotLeader");
    }
    this.#header = header;
  }

  /** Gives leadership up; nothing happens when it was lost before. When it fails, it may be called again. */
  async resign(options: CallOptions = {}): Promise<void> {
    const leadership = this.#candidacy;
    this.#ownership?.release();
    this.#ownership = undefined;
    if (leadership === undefined) return;
    const { key, revision } = leadership;
    const own = { compare: [compare.createRevision(key, "=", revision)], success: [op.delete(key)] };
    const { header } = await this.#session.client.kv.txn(own, options);
    if (this.#candidacy === leadership) this.#candidacy = undefined;
    this.#queue.forget();
    this.#header = header;
  }

  /** The leader's pair. Rejects with the reason `electionNoLeader` when there is none. */
  async leader(options: CallOptions = {}): Promise<LeaderState> {
    const { header, kv } = await this.#queue.holder(options);
    if (kv === undefined) throw new ConcurrencyError("electionNoLeader");
    return { header, kv };
  }

  /** The leader's pair now, and each time it changes; nothing while there is none. After a compaction or a restore it reads again. */
  observe(options: CallOptions = {}): Loop<LeaderState> {
    return leavable(this.#session.client.clock, { signal: options.signal }, (signal) =>
      this.#leaders({ ...options, signal }),
    );
  }

  async *#leaders(
    options: CallOptions & { readonly signal: AbortSignal },
  ): AsyncGenerator<LeaderState, void, undefined> {
    const read = (): Promise<Holder> => this.#queue.holder(options);
    for (let isFirst = true; ; isFirst = false) {
      const { header, kv } = await (isFirst ? read() : persistently(this.#session.client, options.signal, read));
      try {
        const leader = kv ?? (await this.#firstPut(header.revision + 1, options));
        const start = kv === undefined ? leader.modRevision : header.revision;
        yield { header: { ...header, revision: start }, kv: leader };
        yield* this.#changes(leader.key, start + 1, options);
      } catch (error) {
        if (!isCompactedError(error) && !(error instanceof HistoryChangedError)) throw error;
      }
    }
  }

  async #firstPut(startRevision: number, { signal, metadata }: CallOptions): Promise<KeyValue> {
    const watcher = this.#session.client.watch(this.#prefix, {
      prefix: true,
      startRevision,
      signal,
      metadata,
      filter: "noDelete",
    });
    for await (const { kv } of watcher.events()) if (kv !== undefined && this.#queue.includes(kv)) return kv;
    throw new ConcurrencyError("electionNoLeader");
  }

  /** Ends when the key is deleted. */
  async *#changes(key: Uint8Array, startRevision: number, { signal, metadata }: CallOptions) {
    const watcher = this.#session.client.watch(key, { startRevision, signal, metadata });
    for await (const { header, events } of watcher) {
      for (const { type, kv } of events) {
        if (type === Event_EventType.DELETE) return;
        if (kv !== undefined) yield { header, kv };
      }
    }
  }
}

/** Changes the value of a place. Undefined when its key is gone. */
export async function proclaim(
  { client, leaseId }: LeaseHolder,
  { key, revision }: Place,
  value: Bytes,
  options: CallOptions,
): Promise<ResponseHeader | undefined> {
  const txn = {
    compare: [compare.createRevision(key, "=", revision)],
    success: [op.put(key, value, { lease: leaseId })],
  };
  const { header, succeeded } = await client.kv.txn(txn, options);
  return succeeded ? header : undefined;
}
