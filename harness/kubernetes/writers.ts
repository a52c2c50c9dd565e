/** Clients that write to the ready pods, as through a Service, and remember what was acknowledged. */

import assert from "node:assert/strict";
import { EtcdClient, type EtcdClientOptions } from "@etcd-ts/client";
import { delay, until } from "../cluster/cluster.js";
import type { Pod } from "./pod.js";
import type { MockStatefulSet } from "./stateful-set.js";

const writerCount = 4;
const pauseMs = 50;
const patienceMs = 180_000;

export class Writers {
  readonly #set: MockStatefulSet;
  readonly #options: Pick<EtcdClientOptions, "tls" | "credentials">;
  readonly #clients = new Map<Pod, EtcdClient>();
  readonly #acknowledged: string[] = [];
  #running: readonly Promise<void>[] = [];
  #isPaused = true;
  #sent = 0;
  /** The errors since the last `verify`. */
  #failures: string[] = [];

  constructor(set: MockStatefulSet, options: Pick<EtcdClientOptions, "tls" | "credentials"> = {}) {
    this.#set = set;
    this.#options = options;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#running = Array.from({ length: writerCount }, () => this.#write());
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all(this.#running);
  }

  async close(): Promise<void> {
    await this.pause();
    for (const client of this.#clients.values()) client.close();
  }

  clientOf(pod: Pod): EtcdClient {
    const endpoint = `${this.#options.tls ? "https" : "http"}://${pod.host.address}:2379`;
    const client =
      this.#clients.get(pod) ?? new EtcdClient({ ...this.#options, endpoints: [endpoint], timeoutMs: 10_000 });
    this.#clients.set(pod, client);
    return client;
  }

  /** The first `size` pods are the voters of one cluster that takes writes, and each has every acknowledged one. */
  async verify(size: number): Promise<string> {
    const pods = this.#set.pods.slice(0, size);
    const names = pods.map(({ name }) => name).join();
    await until(`cluster of ${names}`, patienceMs, async () => {
      await delay(500);
      const list = await this.clientOf(pods[0] as Pod)
        .cluster.memberList()
        .catch(() => undefined);
      const found = list?.members.map(({ name, isLearner }) => (isLearner ? "learner" : name));
      return found?.sort().join() === names || undefined;
    });
    const target = this.#acknowledged.length + 20;
    this.resume();
    await until("further writes", patienceMs, async () => this.#acknowledged.length >= target || undefined);
    const expected = [...this.#acknowledged];
    const clusters = new Set<bigint>();
    for (const pod of pods) {
      const read = () =>
        this.clientOf(pod)
          .kv.get("load/", { prefix: true, keysOnly: true })
          .catch(() => undefined);
      const { kvs, header } = await until(`keys of ${pod.name}`, patienceMs, read);
      const keys = new Set(kvs.map(({ key }) => Buffer.from(key).toString()));
      assert.deepEqual(
        expected.filter((key) => !keys.has(key)),
        [],
        `${pod.name} has lost acknowledged writes`,
      );
      clusters.add(header.clusterId);
    }
    assert.equal(clusters.size, 1);
    const failures = this.#failures.splice(0);
    const causes = failures.length === 0 ? "" : `: ${[...new Set(failures)].slice(0, 3).join("; ")}`;
    return `${expected.length} writes acknowledged so far, ${failures.length} failed in this step${causes}`;
  }

  async #write(): Promise<void> {
    while (!this.#isPaused) {
      const ready = this.#set.pods.filter(({ readySince }) => readySince !== undefined);
      const pod = ready[this.#sent % ready.length];
      const key = `load/${this.#sent++}`;
      await (pod && this.clientOf(pod).kv.put(key, key))?.then(
        () => this.#acknowledged.push(key),
        (error: Error) => this.#failures.push(error.message.replace(/: (connect|read|write) .*/, "")),
      );
      await delay(pauseMs);
    }
  }
}
