/**
 * The source's leases at the destination, under the same IDs, so that clients can go on renewing them after a failover. A lease
 * is renewed at the destination only when the source has just confirmed it: when the source is gone, it runs out.
 */

import { isEtcdError } from "@etcd-ts/api";
import type { EtcdClient } from "@etcd-ts/client";

/** Seconds for a lease that has already ended at the source. The deletions of its keys are on their way. */
const endedTtl = 60;
const checkIntervalMs = 200;
const renewalsMax = 64;
/** Bounds the time for which one slow call delays the renewals behind it. */
const renewalTimeoutMs = 3_000;

/** A lease has ended at the destination, and taken keys with it that the source still has. */
export class LeaseLostError extends Error {
  override readonly name = "LeaseLostError";
}

interface Renewal {
  readonly intervalMs: number;
  dueAt: number;
}

export class MirroredLeases {
  readonly #source: EtcdClient;
  readonly #destination: EtcdClient;
  readonly #renewals: Map<bigint, Renewal> = new Map();

  constructor(source: EtcdClient, destination: EtcdClient) {
    this.#source = source;
    this.#destination = destination;
  }

  /** Resolves when the destination has these leases; 0 stands for none. */
  async ensure(ids: readonly bigint[]): Promise<void> {
    const missing = [...new Set(ids)].filter((id) => id !== 0n && !this.#renewals.has(id));
    await Promise.all(missing.map((id) => this.#grant(id)));
  }

  /** Renews until the signal is aborted. Rejects with `LeaseLostError`. */
  async renew(signal: AbortSignal): Promise<void> {
    const { clock } = this.#source;
    while (!signal.aborted) {
      const due = [...this.#renewals].filter(([, { dueAt }]) => dueAt <= clock.now());
      for (let i = 0; i < due.length && !signal.aborted; i += renewalsMax) {
        await Promise.all(due.slice(i, i + renewalsMax).map(([id, renewal]) => this.#renewOne(id, renewal)));
      }
      await this.#source.sleep(checkIntervalMs, signal);
    }
  }

  async #grant(id: bigint): Promise<void> {
    const { ttl, grantedTtl } = await this.#source.lease.timeToLive(id);
    const seconds = ttl < 0 ? endedTtl : grantedTtl;
    try {
      await this.#destination.lease.grant(seconds, { id });
    } catch (error) {
      if (!isEtcdError(error) || error.reason !== "leaseExist") throw error;
      await this.#destination.lease.keepAliveOnce(id);
    }
    const intervalMs = (seconds * 1000) / 3;
    this.#renewals.set(id, { intervalMs, dueAt: this.#source.clock.now() + intervalMs });
  }

  async #renewOne(id: bigint, renewal: Renewal): Promise<void> {
    const call = { timeoutMs: renewalTimeoutMs };
    const startedAt = this.#source.clock.now();
    try {
      if ((await this.#source.lease.timeToLive(id, call)).ttl < 0) return void this.#renewals.delete(id);
      await this.#destination.lease.keepAliveOnce(id, call);
      renewal.dueAt = startedAt + renewal.intervalMs;
    } catch (error) {
      // Any other failure leaves the renewal due, and it is tried again.
      if (isEtcdError(error) && error.reason === "leaseNotFound") {
        throw new LeaseLostError(`lease ${id.toString(16)} has ended at the destination`);
      }
    }
  }
}
