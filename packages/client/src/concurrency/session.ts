/** A lease that is renewed while its owner lives. Source: etcd client/v3/concurrency/session.go. */

import { setMaxListeners } from "node:events";
import type { EtcdError } from "@etcd-ts/api";
import type { MetadataEntries } from "@etcd-ts/grpc";
import { bounded } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import type { KeepAlive } from "../keep-alive.js";
import { callRules, checkOptions, is } from "../options.js";

/** What a lock or a candidacy needs: a client and the lease that its key is attached to. */
export interface LeaseHolder {
  readonly client: EtcdClient;
  readonly leaseId: bigint;
  /** Aborted when the lease is known to have ended. Absent if this process does not renew it. */
  readonly lost?: AbortSignal;
  /** Aborted when this process has stopped renewing the lease on purpose. */
  readonly ended?: AbortSignal;
  /** Whether the lease has time left by the clock. Absent if this process does not renew it. */
  readonly isAlive?: () => boolean;
  /** The lease is for one place in one queue, and is revoked when that is given up. */
  readonly isSingleUse?: boolean;
  /** Counts every key under the name as a contender, as Go's client does: those without a lease, and those of nested names. */
  readonly waitsForAllKeys?: boolean;
  /** The metadata with which the key is deleted from a queue, if the caller's own may no longer be valid then. */
  readonly leavingMetadata?: MetadataEntries;
}

/** The TTL is in seconds. Source: defaultSessionTTL. */
export const defaultSessionTtl = 60;

export class Session implements LeaseHolder {
  readonly client: EtcdClient;
  readonly leaseId: bigint;
  readonly #keepAlive: KeepAlive;
  readonly #ended: AbortController = new AbortController();
  /** Whether the lease was granted for this session. */
  #ownsLease = false;

  private constructor(client: EtcdClient, leaseId: bigint, keepAlive: KeepAlive) {
    this.client = client;
    this.leaseId = leaseId;
    this.#keepAlive = keepAlive;
    // Each lock of the session listens to both, which Node would take for a leak.
    setMaxListeners(0, keepAlive.lost, this.#ended.signal);
  }

  /** Grants a lease, or takes one that was granted, and renews it. `ttl` in seconds. */
  static async create(
    client: EtcdClient,
    options: CallOptions & { readonly ttl?: number; readonly leaseId?: bigint } = {},
  ): Promise<Session> {
    const rules = { ...callRules, ttl: is.number, leaseId: is.id };
    const { ttl = defaultSessionTtl, leaseId, ...call } = checkOptions("Session.create", options, rules);
    if (leaseId !== undefined) return new Session(client, leaseId, client.lease.keepAlive(leaseId));
    const { id } = await client.lease.grantForSession(ttl, call);
    const keepAlive = client.lease.keepAlive(id);
    try {
      // The grant took longer than the TTL: only a renewal shows that the lease is still there.
      if (!keepAlive.isAlive()) await bounded(client.clock, call, (bounds) => bounds.race(keepAlive.next()));
    } catch (error) {
      keepAlive.stop();
      throw error;
    }
    const session = new Session(client, id, keepAlive);
    session.#ownsLease = true;
    return session;
  }

  /** Whether the lease is being renewed and has time left. Checks the clock, so it is right after a pause of the process too. */
  isAlive(): boolean {
    return this.#keepAlive.isAlive();
  }

  /**
   * Aborted when the lease is lost: whatever is held under the session may belong to another client by then. Pass it on
   * to the work that the session protects.
   */
  get lost(): AbortSignal {
    return this.#keepAlive.lost;
  }

  /** @internal */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** @internal Stops renewing the lease, and aborts `lost`. */
  lose(error: EtcdError): void {
    this.#keepAlive.fail(error);
  }

  /** Stops renewing the lease. The lease and its keys remain until it expires. */
  orphan(): void {
    this.#keepAlive.stop();
    this.#ended.abort();
  }

  /** Ends the lease, and with it all locks and candidacies of the session. */
  async close(options: CallOptions = {}): Promise<void> {
    this.orphan();
    if (this.#ownsLease) await this.client.lease.revokeForSession(this.leaseId, options);
    else await this.client.lease.revoke(this.leaseId, options);
  }
}
