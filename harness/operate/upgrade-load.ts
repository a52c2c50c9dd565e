/** A program that uses the SDK of one release with its default settings, and notes each call that fails. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type * as sdk from "@etcd-ts/client";
import { delay, until } from "../cluster/cluster.js";
import { Load, WatchRecord } from "../cluster/load.js";
import { directoryOf, patienceMs, type Release, type TwoReleases } from "./two-releases.js";

const pauseMs = 50;

export class SdkLoad {
  readonly #failures: string[] = [];
  readonly #name: string;
  readonly #etcd: sdk.Etcd;
  readonly #puts: Load;
  readonly #watch: WatchRecord;
  readonly #loops: Promise<void>[] = [];
  /** How often each loop has succeeded. */
  readonly #rounds: number[] = [];
  #lease: { release(): Promise<unknown> } | undefined;
  #isRunning = true;

  static async start(cluster: TwoReleases, release: Release, user: string): Promise<SdkLoad> {
    const entry = pathToFileURL(join(directoryOf(release), "packages/client/dist/index.js"));
    const { connect, op } = (await import(entry.href)) as typeof sdk;
    const load = new SdkLoad(release, connect(cluster.endpoints, cluster.access(user)));
    await load.#start(op);
    return load;
  }

  private constructor(name: string, etcd: sdk.Etcd) {
    this.#name = name;
    this.#etcd = etcd;
    const put = (key: string, value: string): Promise<{ header: { revision: number } }> =>
      etcd.client.kv.put(key, value).catch((error: unknown) => {
        this.#note("put", error);
        throw error;
      });
    this.#puts = new Load({ clients: () => [{ kv: { put } }], writers: 2, prefix: `${name}/puts/`, pauseMs });
    this.#watch = new WatchRecord(etcd.client, `${name}/puts/`);
  }

  /** Waits until each kind of call has succeeded again, or one has failed. */
  async goesOn(): Promise<void> {
    const before = [...this.#rounds];
    await this.#puts.more(20, patienceMs);
    const hasGoneOn = (): boolean => this.#rounds.every((count, at) => count > (before[at] ?? 0) + 2);
    await until("progress", patienceMs, async () => hasGoneOn() || this.#failures.length > 0 || undefined);
  }

  /** Returns the calls that have failed, and what is wrong with the data that these clients read. */
  async stop(clients: readonly sdk.EtcdClient[]): Promise<string[]> {
    this.#isRunning = false;
    await Promise.all([this.#puts.stop(), ...this.#loops]);
    await this.#lease?.release();
    const wrong = [...this.#failures];
    for (const client of clients) wrong.push(...(await this.#puts.check(client)), ...(await this.#watch.check(client)));
    return wrong;
  }

  async close(): Promise<void> {
    this.#isRunning = false;
    const stopped = Promise.all([this.#puts.stop(), ...this.#loops]);
    this.#etcd.close();
    await stopped;
  }

  async #start(op: typeof sdk.op): Promise<void> {
    const [etcd, name] = [this.#etcd, this.#name];
    await this.#watch.created;
    this.#puts.start();

    const lease = await etcd.lease();
    this.#lease = lease;
    await etcd.client.kv.put(`${name}/leased`, "", { lease: lease.id });
    this.#repeat("lease", async () => {
      assert.ok(lease.isHeld(), "it is lost");
      assert.equal((await etcd.client.kv.get(`${name}/leased`)).count, 1, "its key is gone");
    });

    this.#repeat("put with an idempotency key", async () => {
      const metadata = [["idempotency-key", randomUUID()]] as const;
      const put = async (): Promise<number> =>
        (await etcd.client.kv.put(`${name}/once`, "", { metadata })).header.revision;
      assert.equal(await put(), await put(), "its repeat was applied too");
    });

    // Both releases contend for this lock.
    this.#repeat("lock", async () => {
      const lock = await etcd.lock("lock");
      try {
        assert.ok(await etcd.commit({ if: [lock.fence], then: [op.put("holder", name)] }), "it is lost");
        assert.equal((await etcd.keyspace("").get("holder"))?.value, name, "it has two holders");
      } finally {
        await lock.release();
      }
    });
  }

  #repeat(what: string, call: () => Promise<void>): void {
    const at = this.#rounds.push(0) - 1;
    const loop = async (): Promise<void> => {
      for (let rounds = 0; this.#isRunning; await delay(pauseMs)) {
        await call().then(
          () => (this.#rounds[at] = ++rounds),
          (error: unknown) => this.#note(what, error),
        );
      }
    };
    this.#loops.push(loop());
  }

  #note(what: string, error: unknown): void {
    this.#failures.push(`${new Date().toISOString()} ${what} with the SDK of ${this.#name}: ${String(error)}`);
  }
}
