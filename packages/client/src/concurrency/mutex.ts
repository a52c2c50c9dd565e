/**
 * A lock shared by all clients of the cluster, granted in the order of the requests.
 *  The lock belongs to the session's lease: when the session is lost, so is the lock, and work that continues must be
 *  fenced by `isOwner` or by the lock's revision. Source: etcd client/v3/concurrency/mutex.go.
 */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { CallOptions } from "../caller.js";
import type { Bytes } from "../keys.js";
import { type Compare, compare } from "../ops.js";
import { callRules, checkOptions } from "../options.js";
import { ConcurrencyError } from "./errors.js";
import { keepInSpread, Ownership } from "./ownership.js";
import { type AcquireOptions, Queue } from "./queue.js";
import type { LeaseHolder } from "./session.js";

/** A session's handle for a named lock. */
export class Mutex {
  /** The key that stands for this session in the queue. */
  readonly key: Uint8Array;
  readonly #queue: Queue;
  #revision: number | undefined;
  #ownership: Ownership | undefined;

  /** Sessions that use the same name exclude each other. */
  constructor(session: LeaseHolder, name: Bytes) {
    this.#queue = new Queue(session, name);
    this.key = this.#queue.key;
    keepInSpread(this);
  }

  /** Create revision of the key while the lock is held or waited for: grows with every owner, a fencing token. */
  get revision(): number | undefined {
    return this.#revision;
  }

  /**
   * The signal of the current hold is aborted when the session is lost or the key is deleted, but not by `unlock`.
   * While the lock is not held it is already aborted.
   */
  get signal(): AbortSignal {
    return this.#ownership?.signal ?? AbortSignal.abort(new ConcurrencyError("lockReleased"));
  }

  /** Whether the lock is held, as far as this process can know. Checks the clock. */
  isHeld(): boolean {
    return this.#ownership?.isHeld() ?? false;
  }

  /**
   * Waits until the lock is held; resolves with the header of the response that showed it. `timeoutMs` bounds the whole
   * wait. If the wait is aborted, the session leaves the queue, unless the session held or waited for the lock before.
   * A session that holds the lock may lock it again. Rejects with the reason `sessionExpired` once the session or its
   * key is lost, and with `foreignKey` when a key without a lease is ahead in the queue.
   */
  lock(options: CallOptions = {}): Promise<ResponseHeader> {
    return this.#acquire(options, { mayWait: true });
  }

  /** Takes the lock when it is free. Rejects with the reason `locked` when it is not. */
  tryLock(options: CallOptions = {}): Promise<ResponseHeader> {
    return this.#acquire(options, { mayWait: false });
  }

  /** Rejects with the reason `lockReleased` when the lock is not held. */
  async unlock(options: CallOptions = {}): Promise<void> {
    if (this.#revision === undefined) throw new ConcurrencyError("lockReleased");
    this.#ownership?.release();
    this.#ownership = undefined;
    await this.#queue.session.client.kv.delete(this.key, options);
    this.#queue.forget();
    this.#revision = undefined;
  }

  /** A condition for transactions that must only happen while the lock is held. It is false while the lock is waited for. */
  isOwner(): Compare {
    return this.#ownership?.fence ?? compare.createRevision(this.key, "=", -1);
  }

  /** Equals `isOwner()`. A write whose options are the mutex is therefore fenced. */
  get fence(): Compare {
    return this.isOwner();
  }

  async #acquire(given: CallOptions, { mayWait }: Pick<AcquireOptions, "mayWait">): Promise<ResponseHeader> {
    const options = checkOptions("lock", given, callRules);
    const { metadata } = options;
    const onJoined = ({ revision }: { readonly revision: number }): void => {
      this.#revision = revision;
    };
    const onLeft = (): void => {
      this.#revision = undefined;
    };
    const { place, header } = await this.#queue.acquire({ value: "", mayWait, metadata, onJoined, onLeft }, options);
    if (this.#ownership?.place.revision !== place.revision) {
      this.#ownership?.lose(new ConcurrencyError("ownershipLost"));
      this.#ownership = Ownership.acquired(this.#queue, place, header, metadata);
    }
    return header;
  }
}
