/** Locks that are acquired at once or fail, without waiting. */

import { ComparatorBuilder, PutBuilder } from "./builder.js";
import type { CallOptions } from "./calls.js";
import { EtcdLockFailedError } from "./errors.js";
import { KVClient } from "./gen/rpc.js";
import type { Prefix } from "./keys.js";
import { Lease } from "./lease.js";
import type { ConnectionPool } from "./pool.js";

const defaultTtl = 30;

/** A lock: a key that is attached to a lease. Programs that use `etcd3` see the same one. */
export class Lock {
  readonly #pool: ConnectionPool;
  readonly #namespace: Prefix;
  readonly #key: string | Buffer;
  #ttl = defaultTtl;
  #lease: Lease | undefined;
  #callOptions: CallOptions | undefined;

  constructor(pool: ConnectionPool, namespace: Prefix, key: string | Buffer) {
    this.#pool = pool;
    this.#namespace = namespace;
    this.#key = key;
  }

  /** Sets how many seconds others wait when this process is gone. The default is 30. */
  ttl(seconds: number): this {
    if (this.#lease !== undefined) throw new Error("Cannot set a lock TTL after acquiring the lock");
    this.#ttl = seconds;
    return this;
  }

  /** Options of the calls that take and free the lock. */
  options(options: CallOptions): this {
    this.#callOptions = options;
    return this;
  }

  /** Rejects with `EtcdLockFailedError` when another client holds the lock. */
  async acquire(): Promise<this> {
    const lease = new Lease(this.#pool, this.#namespace, this.#ttl);
    this.#lease = lease;
    try {
      if (await this.#take(lease)) return this;
      throw new EtcdLockFailedError(`Failed to acquire a lock on ${this.#key}`);
    } catch (error) {
      // Revoke the lease whether or not the key was written. The call's options are not used, because its deadline may
      // have passed.
      const revoked = lease.revoke({}).catch(() => {});
      if (error instanceof EtcdLockFailedError) await revoked;
      throw error;
    }
  }

  async #take(lease: Lease): Promise<boolean> {
    const kv = new KVClient(this.#pool);
    const { succeeded } = await new ComparatorBuilder(kv, this.#namespace)
      .and(this.#key, "Create", "==", 0)
      .then(new PutBuilder(kv, this.#namespace, this.#key).value("").lease(await lease.grant()))
      .options(this.#callOptions)
      .commit();
    return succeeded;
  }

  /** The ID of the lock's lease; null before `acquire`. */
  leaseId(): Promise<string | null> {
    return this.#lease?.grant() ?? Promise.resolve(null);
  }

  /** Frees the lock. Throws when it was not acquired. */
  release(): Promise<void> {
    if (this.#lease === undefined) throw new Error("Attempted to release a lock which was not acquired");
    return this.#lease.revoke(this.#callOptions);
  }

  /** Holds the lock while the function runs. */
  async do<T>(fn: () => T | Promise<T>): Promise<T> {
    await this.acquire();
    try {
      return await fn();
    } finally {
      await this.release();
    }
  }
}
