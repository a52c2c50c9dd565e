/** A key that exists for as long as this process runs: it is under a lease, and is put again whenever it is gone. */

import { latin1FromBytes } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { bounded } from "../bounds.js";
import type { EtcdClient } from "../client.js";
import { waitForDeletion } from "../concurrency/deletion.js";
import { Session } from "../concurrency/session.js";
import type { WriteOptions } from "../fence.js";
import { toBytes, toText } from "../keys.js";
import { compare, fenceRules, op, type Txn } from "../ops.js";
import { callRules, check, checkOptions, is, type Rules } from "../options.js";
import { backOff, boundedInScope, isTemporary, persistently, throwIfOver } from "../persist.js";
import { afterChecks, sharedMetadata, wholeCall } from "../whole-call.js";
import { type Codec, text } from "./codec.js";
import { Entries } from "./entries.js";
import { type HoldOptions, holdRules, isLeaseLost, ttlOf } from "./held.js";
import {
  endSession,
  handleOf,
  type LeaseHandle,
  type LeaseOptions,
  leaseHandle,
  type ReleaseOptions,
  releaseOnce,
} from "./release.js";

/** An announced key. Releasing it deletes the key. */
export interface Announcement<T = string> extends AsyncDisposable {
  /** Changes the value. The key keeps its lease, and is put again with this value from now on. */
  set(value: T, options?: WriteOptions): Promise<void>;
  /** Deletes the key, and stops putting it again. */
  release(options?: ReleaseOptions): Promise<void>;
}

/** The options of `Etcd.announce`. */
export interface AnnounceOptions<T = string> extends HoldOptions, WriteOptions {
  /** How the value is written, such as `json()`. By default it is text. */
  readonly codec?: Codec<unknown, T> | undefined;
}

const setRules: Rules = { ...callRules, ...fenceRules };
const announceRules: Rules = { ...holdRules, ...fenceRules, codec: is.object };

/** For each client, the current lease of each of its announcements, by key. The keys are latin1 strings. */
const announced: WeakMap<EtcdClient, Map<string, Set<() => bigint>>> = new WeakMap();

/** The leases of the client's announcements of a key. */
export function announcedLeases(client: EtcdClient, key: string | Uint8Array): bigint[] {
  const leases = announced.get(client)?.get(latin1FromBytes(toBytes(key))) ?? [];
  return [...leases].map((current) => current());
}

/** A put under another lease or none would detach the key from its announcement, and it would then outlive that. */
export function refuseAnnounced(client: EtcdClient, key: string | Uint8Array, lease: bigint): void {
  const leases = announcedLeases(client, key);
  if (leases.length === 0 || leases.includes(lease)) return;
  throw new TypeError(
    `${JSON.stringify(toText(toBytes(key)))} is announced, and a put would make it outlive the announcement; use the announcement's set`,
  );
}

/** Does the same for the puts of a transaction, at any depth. */
export function refuseAnnouncedIn(client: EtcdClient, { success = [], failure = [] }: Txn): void {
  for (const { request } of [...success, ...failure]) {
    if (request?.kind === "requestTxn") refuseAnnouncedIn(client, request.value);
    if (request?.kind !== "requestPut" || request.value.ignoreLease) continue;
    refuseAnnounced(client, request.value.key ?? "", request.value.lease ?? 0n);
  }
}

function recordUntil(over: AbortSignal, client: EtcdClient, key: string, lease: () => bigint): void {
  const name = latin1FromBytes(toBytes(key));
  const byKey = announced.get(client) ?? new Map<string, Set<() => bigint>>();
  const leases = (byKey.get(name) ?? new Set()).add(lease);
  announced.set(client, byKey.set(name, leases));
  over.addEventListener("abort", () => {
    leases.delete(lease);
    if (leases.size === 0) byKey.delete(name);
  });
}

/** Resolves when the key exists. */
export async function announce<T>(
  client: EtcdClient,
  key: string,
  value: T,
  options: AnnounceOptions<T>,
): Promise<Announcement<T>> {
  check("the key", key, is.bytes);
  const checked = checkOptions("announce", options, announceRules);
  if (checked.codec === undefined) check("the value", value, is.bytes);
  const entries = new Entries("", (checked.codec ?? text) as Codec<unknown, unknown>, () => {}, client.clock);
  const lease = { ttl: ttlOf(checked), metadata: sharedMetadata(checked.metadata) };
  const announcer = new Announcer<T>(client, key, entries, lease);
  await announcer.start(value, checked);
  return announcer;
}

interface Written {
  readonly session: Session;
  readonly header: ResponseHeader;
}

class Announcer<T> implements Announcement<T> {
  readonly #client: EtcdClient;
  readonly #key: string;
  readonly #entries: Entries<unknown>;
  readonly #lease: LeaseOptions;
  readonly #over: AbortController = new AbortController();
  readonly #release: Announcement["release"];
  #value: Uint8Array = new Uint8Array();
  /** The put that began the current lease. */
  #written: Written | undefined;
  /** The writes take turns, so that an older value never follows a newer one. */
  #writing: Promise<unknown> = Promise.resolve();
  /** The calls of `set` so far, and the number and the revision of the last one that has written. */
  #setCount = 0;
  #lastSet = 0;
  #setRevision = 0;
  #running: Promise<void> = Promise.resolve();
  #releaseTimeoutMs: number | undefined;
  /** Revokes the lease of the last put that failed or was aborted, which may have been applied all the same. */
  #abandoned: Promise<void> = Promise.resolve();

  constructor(client: EtcdClient, key: string, entries: Entries<unknown>, lease: LeaseOptions) {
    this.#client = client;
    this.#key = key;
    this.#entries = entries;
    this.#lease = lease;
    this.#release = releaseOnce(client.clock, (timeoutMs) => {
      this.#releaseTimeoutMs = timeoutMs;
      this.#over.abort();
      return this.#running;
    });
  }

  async start(value: T, given: HoldOptions & WriteOptions): Promise<void> {
    const client = this.#client;
    const { scope } = client;
    const { bytes, checking } = this.#entries.encode(this.#key, value);
    const options = checking === undefined ? given : await afterChecks(client, [checking], given);
    this.#value = bytes;
    const mayPass = (error: unknown): boolean => isTemporary(error) || isLeaseLost(error);
    const written = await boundedInScope(client, options, ({ signal }) =>
      persistently(client, signal, () => this.#put(signal, options.fence), mayPass),
    );
    recordUntil(this.#over.signal, client, this.#key, () => (this.#written as Written).session.leaseId);
    this.#running = this.#maintain(written);
    scope?.addEventListener("abort", () => this.#over.abort(), { signal: this.#over.signal });
  }

  async set(value: T, options: WriteOptions = {}): Promise<void> {
    const client = this.#client;
    const { fence, signal, metadata, timeoutMs = client.timeoutMs } = checkOptions("set", options, setRules);
    const { bytes, checking } = this.#entries.encode(this.#key, value);
    const call = wholeCall(client.clock, { signal, timeoutMs, metadata });
    const order = ++this.#setCount;
    await bounded(client.clock, call, (bounds) => {
      const put = async (): Promise<void> => {
        await bounds.race(Promise.resolve(checking));
        throwIfOver(client, bounds.signal);
        if (this.#over.signal.aborted) throw new Error("the announcement was released");
        // A later call has been faster while this one waited for a new lease.
        if (order < this.#lastSet) return;
        const { session } = this.#written as Written;
        const { header } = await client.kv.put(this.#key, bytes, { ...call, fence, lease: session.leaseId });
        [this.#value, this.#setRevision, this.#lastSet] = [bytes, header.revision, order];
      };
      // A lost lease is being replaced.
      const mayPass = (error: unknown): boolean => isLeaseLost(error) && signal?.aborted !== true;
      return bounds.race(persistently(client, bounds.signal, () => this.#inTurn(put), mayPass));
    });
  }

  release(options?: ReleaseOptions): Promise<void> {
    return this.#release(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  get [leaseHandle](): LeaseHandle {
    return handleOf((this.#written as Written).session);
  }

  #inTurn<Result>(write: () => Promise<Result>): Promise<Result> {
    const result = this.#writing.then(write);
    this.#writing = result.catch(() => {});
    return result;
  }

  /** Puts the key under a new lease. */
  async #put(signal: AbortSignal, fence?: WriteOptions["fence"]): Promise<Written> {
    const { metadata } = this.#lease;
    const session = await Session.create(this.#client, { ...this.#lease, signal });
    const { leaseId: lease } = session;
    try {
      return await this.#inTurn(async () => {
        // The condition keeps a copy that arrives late from undoing a `set`.
        const txn = {
          compare: [compare.lease(this.#key, "!=", lease)],
          success: [op.put(this.#key, this.#value, { lease })],
        };
        const { header } = await this.#client.kv.txn(txn, { signal, metadata, fence, idempotent: true });
        this.#written = { session, header };
        this.#setRevision = 0;
        return this.#written;
      });
    } catch (error) {
      this.#abandoned = endSession(session, this.#lease, this.#releaseTimeoutMs);
      throw error;
    }
  }

  /** Puts the key if it is absent, or if a restore has undone the latest `set`. */
  #restoration(lease: bigint): Txn {
    const key = this.#key;
    const put = [op.put(key, this.#value, { lease })];
    const isOlder = [compare.lease(key, "=", lease), compare.modRevision(key, "<", this.#setRevision)];
    return {
      compare: [compare.createRevision(key, "=", 0)],
      success: put,
      failure: [op.txn({ compare: isOlder, success: put })],
    };
  }

  /** Runs until the announcement is released or the client is closed. Never rejects. */
  async #maintain(first: Written): Promise<void> {
    const { signal } = this.#over;
    let current = first;
    try {
      for (;;) {
        await this.#restoreWhileLeased(current);
        current.session.orphan();
        await backOff(this.#client, 0, signal);
        // Any error may be transient. Until then the key is absent, which is what others should see.
        const anyError = (): boolean => true;
        current = await persistently(this.#client, signal, () => this.#put(signal), anyError);
      }
    } catch {
      await Promise.all([endSession(current.session, this.#lease, this.#releaseTimeoutMs), this.#abandoned]);
    }
  }

  /**
   * Puts the key again after each deletion. Returns when the lease is lost. A value that another client wrote is left
   * alone.
   */
  #restoreWhileLeased({ session, header: written }: Written): Promise<void> {
    const client = this.#client;
    const { metadata } = this.#lease;
    return bounded(client.clock, { signal: this.#over.signal }, async (bounds) => {
      const { signal } = bounds;
      bounds.endWith(session.lost, () => session.lost.reason);
      let header: ResponseHeader | undefined = written;
      for (let failures = 0; !signal.aborted;) {
        try {
          if (header !== undefined) await waitForDeletion(client, [this.#key], header, { signal, metadata });
          header = undefined;
          const restore = (): Promise<{ readonly header: ResponseHeader }> =>
            client.kv.txn(this.#restoration(session.leaseId), { signal, metadata, idempotent: true });
          header = (await bounds.race(this.#inTurn(restore))).header;
          failures = 0;
        } catch (error) {
          if (isLeaseLost(error)) return;
          // A user who may write the key but not watch it ends up here, and polls.
          header = undefined;
          await backOff(client, failures++, signal).catch(() => bounds.end());
        }
      }
    });
  }
}
