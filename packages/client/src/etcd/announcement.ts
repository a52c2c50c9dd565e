/** A key that exists for as long as this process runs: it is under a lease, and is put again whenever it is gone. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { bounded } from "../bounds.js";
import type { EtcdClient } from "../client.js";
import { waitForDeletion } from "../concurrency/deletion.js";
import { Session } from "../concurrency/session.js";
import { compare, op } from "../ops.js";
import { check, checkOptions, is } from "../options.js";
import { backOff, boundedInScope, isTemporary, persistently } from "../persist.js";
import { sharedMetadata } from "../whole-call.js";
import { endSession, type HoldOptions, holdRules, isLeaseLost, type LeaseOptions, ttlOf } from "./held.js";

/** An announced key. Releasing it deletes the key. */
export interface Announcement extends AsyncDisposable {
  /** Deletes the key, and stops putting it again. */
  release(): Promise<void>;
}

/** Resolves when the key exists. */
export async function announce(
  client: EtcdClient,
  key: string,
  value: string,
  options: HoldOptions,
): Promise<Announcement> {
  check("the key", key, is.bytes);
  check("the value", value, is.bytes);
  const checked = checkOptions("announce", options, holdRules);
  const announcer = new Announcer(client, key, value, {
    ttl: ttlOf(checked),
    metadata: sharedMetadata(checked.metadata),
  });
  await announcer.start(checked);
  return announcer;
}

interface Written {
  readonly session: Session;
  readonly header: ResponseHeader;
}

class Announcer implements Announcement {
  readonly #client: EtcdClient;
  readonly #key: string;
  readonly #value: string;
  readonly #lease: LeaseOptions;
  readonly #over: AbortController = new AbortController();
  #running: Promise<void> = Promise.resolve();
  /** Revokes the lease of the last put that failed or was aborted, which may have been applied all the same. */
  #abandoned: Promise<void> = Promise.resolve();

  constructor(client: EtcdClient, key: string, value: string, lease: LeaseOptions) {
    this.#client = client;
    this.#key = key;
    this.#value = value;
    this.#lease = lease;
  }

  async start(options: HoldOptions): Promise<void> {
    const mayPass = (error: unknown): boolean => isTemporary(error) || isLeaseLost(error);
    const { scope } = this.#client;
    const written = await boundedInScope(this.#client, options, ({ signal }) =>
      persistently(this.#client, signal, () => this.#put(signal), mayPass),
    );
    this.#running = this.#maintain(written);
    scope?.addEventListener("abort", () => this.#over.abort(), { signal: this.#over.signal });
  }

  release(): Promise<void> {
    this.#over.abort();
    return this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Puts the key under a new lease. */
  async #put(signal: AbortSignal): Promise<Written> {
    const { metadata } = this.#lease;
    const session = await Session.create(this.#client, { ...this.#lease, signal });
    try {
      const put = op.put(this.#key, this.#value, { lease: session.leaseId });
      const { header } = await this.#client.kv.txn({ success: [put] }, { signal, metadata, idempotent: true });
      return { session, header };
    } catch (error) {
      this.#abandoned = endSession(session, this.#lease);
      throw error;
    }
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
      await Promise.all([endSession(current.session, this.#lease), this.#abandoned]);
    }
  }

  /**
   * Puts the key again after each deletion. Returns when the lease is lost. A value that another client wrote is left
   * alone.
   */
  #restoreWhileLeased({ session, header: written }: Written): Promise<void> {
    const client = this.#client;
    const { metadata } = this.#lease;
    const txn = {
      compare: [compare.createRevision(this.#key, "=", 0)],
      success: [op.put(this.#key, this.#value, { lease: session.leaseId })],
    };
    return bounded(client.clock, { signal: this.#over.signal }, async (bounds) => {
      const { signal } = bounds;
      bounds.endWith(session.lost, () => session.lost.reason);
      let header: ResponseHeader | undefined = written;
      for (let failures = 0; !signal.aborted; ) {
        try {
          if (header !== undefined) await waitForDeletion(client, [this.#key], header, { signal, metadata });
          header = undefined;
          header = (await client.kv.txn(txn, { signal, metadata, idempotent: true })).header;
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
