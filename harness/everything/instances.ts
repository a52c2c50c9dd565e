/** A thousand service instances, each with a key under a lease that the SDK renews. Their clients begin at different members. */

import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { type Etcd, type EtcdClient, EtcdError } from "@etcd-ts/client";
import { until } from "../cluster/cluster.js";
import { patienceMs } from "./promises.js";
import { password, type Site } from "./site.js";

const user = "service";
const prefix = "/services/";
const count = 1000;
const ttl = 10;
const registeredAtOnce = 50;

interface Instance {
  readonly key: string;
  readonly client: EtcdClient;
  /** When the last renewal succeeded. It is absent before the registration, and once the server has said that the lease is gone. */
  renewedMs?: number | undefined;
}

export class Instances {
  /** Whether a fault since the last check may have kept renewals from the leader for longer than a lease lasts. */
  mayHaveExpired = false;
  readonly #root: EtcdClient;
  readonly #instances: readonly Instance[];
  readonly #wrong: string[] = [];
  readonly #stop: AbortController = new AbortController();
  #isStarted = false;

  constructor(site: Site, root: Etcd) {
    this.#root = root.client;
    const { endpoints } = site;
    const clients = endpoints.map((_, at) => site.connect([...endpoints.slice(at), ...endpoints.slice(0, at)], user));
    this.#instances = Array.from({ length: count }, (_, at) => ({
      key: `${prefix}${at}`,
      client: (clients[at % clients.length] as Etcd).client,
    }));
    setMaxListeners(count, this.#stop.signal);
  }

  /** The first call registers all instances. Later ones throw if a lease was lost without an excuse, and register the lost ones again. */
  async check(): Promise<void> {
    if (this.#isStarted) await this.#checkLeases();
    else await this.#addUser();
    this.#isStarted = true;
    this.mayHaveExpired = false;
    const absent = this.#instances.filter(({ renewedMs }) => renewedMs === undefined);
    while (absent.length > 0) await Promise.all(absent.splice(0, registeredAtOnce).map((each) => this.#register(each)));
  }

  stop(): void {
    this.#stop.abort();
  }

  async #addUser(): Promise<void> {
    const { auth } = this.#root;
    await auth.roleAdd(user);
    await auth.roleGrantPermission(user, { type: "READWRITE", key: prefix, prefix: true });
    await auth.userAdd(user, password);
    await auth.userGrantRole(user, user);
  }

  async #checkLeases(): Promise<void> {
    const sinceMs = performance.now();
    await until("renewal of every lease", patienceMs, async () =>
      this.#instances.every(({ renewedMs = sinceMs }) => renewedMs >= sinceMs) ? true : undefined,
    );
    const { kvs } = await this.#root.kv.get(prefix, { prefix: true, keysOnly: true });
    const stored = new Set(kvs.map(({ key }) => Buffer.from(key).toString()));
    const held = this.#instances.filter(({ renewedMs }) => renewedMs !== undefined);
    const missing = held.flatMap(({ key }) => (stored.has(key) ? [] : `${key} is gone, although its lease is renewed`));
    assert.deepEqual([...this.#wrong, ...missing].slice(0, 5), []);
    const lost = count - held.length;
    assert.ok(lost === 0 || this.mayHaveExpired, `${lost} leases were lost, although the leader could be reached`);
    if (lost > 0) console.log(`  ${lost} leases expired during the fault`);
  }

  async #register(instance: Instance): Promise<void> {
    const { id } = await instance.client.lease.grant(ttl);
    instance.renewedMs = performance.now();
    void this.#renew(instance, id);
    await instance.client.kv.put(instance.key, "address", { lease: id });
  }

  /** The SDK gives up when a lease's time has passed. The lease may have outlived the outage, so it is tried again. */
  async #renew(instance: Instance, id: bigint): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      let promisedUntilMs = 0;
      try {
        for await (const _ of instance.client.lease.keepAlive(id, { ttl, signal })) {
          instance.renewedMs = performance.now();
          promisedUntilMs = instance.renewedMs + ttl * 1000;
        }
      } catch (error) {
        if (!(error instanceof EtcdError) || error.reason !== "leaseNotFound") {
          return void this.#wrong.push(`the renewal of ${instance.key} ended: ${String(error)}`);
        }
        // Only the SDK's own error has a cause. The server's came first, so the lease had time left by the SDK's count.
        if (error.cause !== undefined) continue;
        if (performance.now() < promisedUntilMs) this.#wrong.push(`the lease of ${instance.key} ended early`);
        instance.renewedMs = undefined;
        return;
      }
    }
  }
}
