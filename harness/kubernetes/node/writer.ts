/** Clients that write through the Service all the time, and remember which writes were acknowledged. */

import assert from "node:assert/strict";
import { EtcdClient, type EtcdClientOptions } from "@etcd-ts/client";
import { delay, until } from "../../cluster/cluster.js";
import { patienceMs } from "./node.js";

export type Access = Pick<EtcdClientOptions, "tls" | "credentials">;

/** Each has its own connection, which kube-proxy gives to a pod of its choice. */
const clientCount = 3;
const pauseMs = 250;
const prefix = "load/";

export function clientAt(address: string, access: Access): EtcdClient {
  const host = address.includes(":") ? `[${address}]` : address;
  return new EtcdClient({ ...access, endpoints: [`${host}:2379`], timeoutMs: 10_000 });
}

export class Writer {
  readonly #acknowledged: string[] = [];
  #clients: readonly EtcdClient[] = [];
  #running: readonly Promise<void>[] = [];
  #sent = 0;
  #acknowledgedAtMs = 0;
  /** Since the last `summary`. */
  #gapMsMax = 0;
  #failures = 0;

  get isRunning(): boolean {
    return this.#clients.length > 0;
  }

  start(address: string, access: Access): void {
    assert(!this.isRunning);
    this.#acknowledgedAtMs = performance.now();
    this.#clients = Array.from({ length: clientCount }, () => clientAt(address, access));
    this.#running = this.#clients.map((client) => this.#write(client));
  }

  /** Waits for the writes that are under way. `start` may follow. */
  async stop(): Promise<void> {
    const clients = this.#clients;
    this.#clients = [];
    await Promise.all(this.#running);
    for (const client of clients) client.close();
  }

  /** Waits until the cluster has taken further writes. */
  async progress(): Promise<void> {
    const target = this.#acknowledged.length + 4 * clientCount;
    await until("further writes", patienceMs, async () => this.#acknowledged.length >= target || undefined);
  }

  /** Fails unless this member has every write that was acknowledged. Returns the id of its cluster. */
  async audit(name: string, client: EtcdClient): Promise<bigint> {
    const expected = [...this.#acknowledged];
    const read = () => client.kv.get(prefix, { prefix: true }).catch(() => delay(1000).then(() => undefined));
    const { kvs, header } = await until(`keys of ${name}`, patienceMs, read);
    const values = new Map(kvs.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]));
    const lost = expected.filter((key) => values.get(key) !== key);
    assert.equal(lost.length, 0, `${name} has lost ${lost.length} acknowledged writes, from ${lost[0]} on`);
    return header.clusterId;
  }

  summary(): string {
    const gap = `at most ${Math.round(this.#gapMsMax / 1000)} s without one`;
    const text = `${this.#acknowledged.length} writes kept, ${gap}, ${this.#failures} failed`;
    this.#gapMsMax = 0;
    this.#failures = 0;
    return text;
  }

  async #write(client: EtcdClient): Promise<void> {
    while (this.isRunning) {
      const key = `${prefix}${this.#sent++}`;
      try {
        await client.kv.put(key, key);
        this.#acknowledged.push(key);
        this.#gapMsMax = Math.max(this.#gapMsMax, performance.now() - this.#acknowledgedAtMs);
        this.#acknowledgedAtMs = performance.now();
      } catch {
        this.#failures++;
      }
      await delay(pauseMs);
    }
  }
}
