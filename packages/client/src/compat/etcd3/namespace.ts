/** Everything that is done with keys, below a prefix. */

import {
  ComparatorBuilder,
  type comparator,
  type compareTarget,
  DeleteBuilder,
  MultiRangeBuilder,
  PutBuilder,
  SingleRangeBuilder,
} from "./builder.js";
import { Election } from "./election.js";
import { KVClient, LeaseClient, WatchClient } from "./gen/rpc.js";
import { Prefix } from "./keys.js";
import { type ILeaseOptions, Lease } from "./lease.js";
import { Lock } from "./lock.js";
import type { ConnectionPool } from "./pool.js";
import { type Rangable, Range } from "./range.js";
import { type ISTMOptions, Isolation, SoftwareTransaction } from "./stm.js";
import { WatchBuilder, WatchManager } from "./watch.js";

/** The keys below a prefix, named without it. Made by `namespace`; the client itself is the one without a prefix. */
export class Namespace {
  readonly prefix: Buffer;
  readonly kv: KVClient;
  readonly leaseClient: LeaseClient;
  readonly watchClient: WatchClient;
  protected readonly pool: ConnectionPool;
  protected readonly watchManager: WatchManager;
  readonly #prefix: Prefix;

  protected constructor(prefix: Buffer, pool: ConnectionPool) {
    this.prefix = prefix;
    this.pool = pool;
    this.kv = new KVClient(pool);
    this.leaseClient = new LeaseClient(pool);
    this.watchClient = new WatchClient(pool);
    this.watchManager = new WatchManager(pool);
    this.#prefix = new Prefix(prefix);
  }

  /** Reads one key: `await get("a").string()`. */
  get(key: string | Buffer): SingleRangeBuilder {
    return new SingleRangeBuilder(this.kv, this.#prefix, key);
  }

  /** Reads many keys: `await getAll().prefix("a").strings()`. */
  getAll(): MultiRangeBuilder {
    return new MultiRangeBuilder(this.kv, this.#prefix);
  }

  /** Writes a key: `await put("a").value("b")`. */
  put(key: string | Buffer): PutBuilder {
    return new PutBuilder(this.kv, this.#prefix, key);
  }

  /** Deletes keys: `await delete().key("a")`. */
  delete(): DeleteBuilder {
    return new DeleteBuilder(this.kv, this.#prefix);
  }

  /** Grants a lease of `ttl` seconds, which is renewed until it is revoked or released. */
  lease(ttl: number, options?: ILeaseOptions): Lease {
    return new Lease(this.pool, this.#prefix, ttl, options);
  }

  /** A lock that is taken by `acquire` or `do`. */
  lock(key: string | Buffer): Lock {
    return new Lock(this.pool, this.#prefix, key);
  }

  /** A software transaction, run again when what it read was changed meanwhile. */
  stm(options: Partial<ISTMOptions> = {}): SoftwareTransaction {
    const defaults = { isolation: Isolation.SerializableSnapshot, prefetch: [], retries: 3 };
    return new SoftwareTransaction({ ...defaults, ...options }, this.#prefix, this.kv);
  }

  /** The first condition of a transaction. */
  if(
    key: string | Buffer,
    column: keyof typeof compareTarget,
    cmp: keyof typeof comparator,
    value: string | Buffer | number,
  ): ComparatorBuilder {
    return new ComparatorBuilder(this.kv, this.#prefix).and(key, column, cmp, value);
  }

  /** Watches keys: `await watch().key("a").create()`. */
  watch(): WatchBuilder {
    return new WatchBuilder(this.watchManager, this.#prefix);
  }

  /** A range as the builders take them. */
  range(r: Rangable): Range {
    return Range.from(r);
  }

  /** The keys below a further prefix. */
  namespace(prefix: string | Buffer): Namespace {
    return new Namespace(this.#prefix.key(prefix), this.pool);
  }

  /** Another candidate can lead `ttl` seconds after the leader's process is gone. The default is 60. */
  election(name: string, ttl?: number): Election {
    return new Election(this, name, ttl);
  }
}
