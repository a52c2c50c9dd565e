/**
 * The programs that use the site while it suffers, as a user with a quota: writers with the SDK and with Go's etcdctl,
 * directly and through both proxies, readers at each member, watches, `follow`, and contenders for an election and a lock.
 * Whatever they see that breaks a promise goes to `wrong`.
 */

import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { type Etcd, type Held, op } from "@etcd-ts/client";
import { delay } from "../cluster/cluster.js";
import { Load, WatchRecord, type Writer } from "../cluster/load.js";
import { password, type Site } from "./site.js";

export const loadPrefix = "/app/load/";
const user = "app";
const ttl = 5;

export class Programs {
  readonly wrong: string[] = [];
  readonly load: Load;
  /** Values that are never written again and do not compress, so that a fault can find them in a file. */
  readonly constants: ReadonlyMap<string, Buffer> = new Map(
    Array.from({ length: 4 }, (_, at) => [`/app/constant/${at}`, randomBytes(40_000)]),
  );
  /** How often each program that must outlive every fault has got its work done. */
  readonly progress: Map<string, number> = new Map();
  readonly #site: Site;
  readonly #routes: readonly Etcd[];
  readonly #stop: AbortController = new AbortController();
  readonly #running: Promise<void>[] = [];
  readonly #watches: WatchRecord[] = [];
  /** By the name of a lock or election: the holder's revision at each fenced write, by that write's revision. */
  readonly #fenced: Map<string, Map<number, number>> = new Map();

  constructor(site: Site) {
    this.#site = site;
    setMaxListeners(100, this.#stop.signal);
    const routes = [site.endpoints, ...site.proxies.map(({ url }) => [url])];
    this.#routes = routes.map((endpoints) => site.connect(endpoints, user));
    const writers = [...this.#routes.map(({ client }) => client), ...routes.map((each) => goWriter(site, each))];
    this.load = new Load({ clients: () => writers, writers: 3, prefix: loadPrefix, pauseMs: 200 });
  }

  async start(root: Etcd): Promise<void> {
    const { auth, kv, quota } = root.client;
    await auth.roleAdd(user);
    await auth.roleGrantPermission(user, { type: "READWRITE", key: "/app/", prefix: true });
    await auth.userAdd(user, password);
    await auth.userGrantRole(user, user);
    await quota.set("keys", { prefix: "/app/", keys: 1_000_000 });
    await quota.set("rate", { user, requestsPerSecond: 200, watchers: 100 });
    for (const [key, value] of this.constants) await kv.put(key, value);
    for (const [at, etcd] of this.#routes.entries()) {
      this.#watches.push(new WatchRecord(etcd.client, loadPrefix));
      await this.#watches.at(-1)?.created;
      this.#run(`lead ${at}`, (step, signal) => this.#lead(etcd, step, signal));
      this.#run(`lock ${at}`, (step, signal) => this.#lock(etcd, step, signal));
      this.#run(`follow ${at}`, (step, signal) => this.#follow(etcd, step, signal));
    }
    for (const { name, clientUrl } of this.#site.machines.slice(0, 3)) {
      this.#run(`read ${name}`, (step, signal) => this.#read(name, this.#site.connect(clientUrl, user), step, signal));
    }
    this.load.start();
  }

  /** What is wrong with the watches and the order of the fenced writes. */
  async check(root: Etcd): Promise<string[]> {
    const wrong: string[] = [];
    for (const [at, watch] of this.#watches.entries()) {
      wrong.push(...(await watch.check(root.client)).map((text) => `watch ${at}: ${text}`));
    }
    for (const [name, writes] of this.#fenced) {
      const holders = [...writes].sort(([a], [b]) => a - b).map(([, holder]) => holder);
      if (holders.some((holder, at) => holder < (holders[at - 1] ?? 0))) wrong.push(`${name} had two holders at once`);
    }
    return wrong;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.load.stop(), ...this.#running, ...this.#watches.map((watch) => watch.close())]);
  }

  #run(name: string, program: (step: () => void, signal: AbortSignal) => Promise<unknown>): void {
    const { signal } = this.#stop;
    const ended = (why: unknown): void => void (signal.aborted || this.wrong.push(`${name} ended: ${String(why)}`));
    const step = (): void => void this.progress.set(name, (this.progress.get(name) ?? 0) + 1);
    this.progress.set(name, 0);
    this.#running.push(program(step, signal).then(ended, ended));
  }

  #lead(etcd: Etcd, step: () => void, signal: AbortSignal): Promise<never> {
    const work = async (term: Held): Promise<void> => {
      await this.#writeFenced(etcd, "leader", term, step);
      await term.release();
    };
    return etcd.lead("/app/election", "", work, { ttl, signal });
  }

  async #lock(etcd: Etcd, step: () => void, signal: AbortSignal): Promise<never> {
    for (;;) {
      const held = await etcd.lock("/app/lock", { ttl, signal });
      await this.#writeFenced(etcd, "lock", held, step);
      await held.release();
    }
  }

  async #writeFenced(etcd: Etcd, name: string, held: Held, step: () => void): Promise<void> {
    const writes = this.#fenced.get(name) ?? new Map<number, number>();
    this.#fenced.set(name, writes);
    for (let count = 0; count < 2; count++) {
      const txn = { if: [held.fence], then: [op.put(`/app/holder/${name}`, String(held.revision))] };
      // A write may fail in an outage; what counts is the order of those that succeed.
      const result = await etcd.commitWithRevision(txn).catch(() => undefined);
      if (result?.succeeded !== true) return;
      writes.set(result.revision, held.revision);
      step();
      await delay(500);
    }
  }

  async #follow(etcd: Etcd, step: () => void, signal: AbortSignal): Promise<void> {
    let last = 0;
    for await (const holders of etcd.keyspace("/app/holder/").follow({ signal })) {
      const holder = Number(holders.get("lock") ?? 0);
      if (holder < last) this.wrong.push(`follow went back from holder ${last} to ${holder}`);
      last = holder;
      step();
    }
  }

  /** Serializable, so that a member that should not serve at all is caught too. */
  async #read(name: string, { client }: Etcd, step: () => void, signal: AbortSignal): Promise<void> {
    const clusters = new Set<bigint>();
    while (!signal.aborted) {
      for (const [key, value] of this.constants) {
        const response = await client.kv.get(key, { serializable: true, timeoutMs: 2000, signal }).catch(() => {});
        await delay(250);
        if (response === undefined) continue;
        const [kv] = response.kvs;
        if (kv !== undefined && !value.equals(kv.value)) this.wrong.push(`${name} served a wrong value of ${key}`);
        const { size } = clusters;
        if (clusters.add(response.header.clusterId).size > Math.max(1, size))
          this.wrong.push(`${name} changed clusters`);
        step();
      }
    }
  }
}

function goWriter(site: Site, endpoints: readonly string[]): Writer {
  return {
    kv: {
      async put(key, value) {
        const { code, output } = await site.etcdctl("go", ["put", key, value, "--write-out=json"], endpoints, user);
        if (code !== 0) throw new Error(output);
        return JSON.parse(output);
      },
    },
  };
}
