/** The cluster and the client processes of an SDK run, and what an operator can do with them. */

import { Etcd, EtcdClient, isEtcdError, toText } from "@etcd-ts/client";
import { MemberMetrics, restoreSnapshot } from "@etcd-ts/server/internal";
import { Cluster, type Node } from "../cluster.js";
import { Incarnation } from "../incarnation.js";
import { drawOptions } from "../options.js";
import type { SimRandom } from "../random.js";
import { quietDisk } from "../sim-disk.js";
import { createSimEnv } from "../sim-env.js";
import type { World } from "../world.js";
import type { State } from "./checkers.js";
import { SimTransport } from "./transport.js";

export interface ClientProcess {
  readonly name: string;
  readonly process: Incarnation;
  readonly etcd: Etcd;
  /** Names of the members that it cannot reach. */
  readonly cutFrom: Set<string>;
}

export interface Snapshot {
  readonly pieces: readonly Uint8Array[];
}

export class Stage {
  readonly world: World;
  readonly clients: ClientProcess[] = [];
  /** The operator's connection, which no fault touches. */
  readonly operator: EtcdClient;
  /** The states by revision, up to the last `record`. */
  readonly timelines: State[][] = [[new Map(), new Map()]];
  /** For each timeline, the highest revision that a member has applied. */
  readonly #applied: number[] = [0];
  readonly #seed: number;
  readonly #random: SimRandom;
  readonly #violation: (reason: string) => void;
  #cluster: Cluster;

  constructor(world: World, seed: number, random: SimRandom, violation: (reason: string) => void) {
    this.world = world;
    this.#seed = seed;
    this.#random = random;
    this.#violation = violation;
    this.#cluster = this.#newCluster();
    this.operator = this.#newClient("operator").etcd.client;
  }

  get cluster(): Cluster {
    return this.#cluster;
  }

  get timeline(): State[] {
    return this.timelines.at(-1) ?? [];
  }

  applied(): readonly number[] {
    for (const node of this.#cluster.nodes) this.#noteApplied(node);
    return [...this.#applied];
  }

  addClient(name: string): ClientProcess {
    const client = this.#newClient(name);
    this.clients.push(client);
    return client;
  }

  sleep(delayMs: number): Promise<void> {
    return this.operator.sleep(delayMs);
  }

  /** Repeats an operator's call until the cluster serves it. */
  async insist<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!isEtcdError(error) || ![1, 4, 14].includes(error.code)) throw error;
        await this.sleep(100);
      }
    }
  }

  /** Reads the state at each revision up to the current one, which it returns. */
  async record(): Promise<number> {
    const { timeline } = this;
    const read = (revision: number) => this.insist(() => this.operator.kv.get("", { prefix: true, revision }));
    const last = (await read(0)).header.revision;
    const missing = Array.from({ length: last + 1 - timeline.length }, (_, i) => timeline.length + i);
    for (const { kvs } of await Promise.all(missing.map(read))) {
      timeline.push(
        new Map(kvs.map(({ key, value, createRevision }) => [toText(key), { value: toText(value), createRevision }])),
      );
    }
    return last;
  }

  saveSnapshot(): Promise<Snapshot> {
    return this.insist(async () => {
      const pieces: Uint8Array[] = [];
      for await (const { blob } of this.operator.maintenance.snapshot({ timeoutMs: 2000 })) pieces.push(blob);
      return { pieces };
    });
  }

  /** Replaces all members by new ones restored from the snapshot. The token decides whether the cluster ID stays the same. */
  async restore({ pieces }: Snapshot, token: string): Promise<void> {
    // Clients are kept away while the old timeline is recorded to its end, and until the new one's start is known.
    for (const { cutFrom } of this.clients) for (const { name } of this.#cluster.nodes) cutFrom.add(name);
    await this.sleep(100);
    while ((await this.record()) < (this.applied().at(-1) ?? 0));
    for (const node of this.#cluster.nodes) {
      node.removed = true;
      this.#cluster.crash(node, { losesPower: false, downMs: 0 });
    }
    const before = this.timeline;
    this.#cluster = this.#newCluster();
    this.#applied.push(0);
    await Promise.all(this.#cluster.nodes.map((node) => this.#restoreNode(node, pieces, token)));
    this.#cluster.start();
    const { header } = await this.insist(() => this.operator.kv.get("any"));
    this.timelines.push(before.slice(0, header.revision + 1));
    // Sometimes the new history overtakes the old one before any client sees it.
    const writes = this.#random.chance(0.5) ? before.length - header.revision + 5 : 0;
    for (let i = 0; i < writes; i++) await this.insist(() => this.operator.kv.put("filler", ""));
    for (const { cutFrom } of this.clients) cutFrom.clear();
  }

  close(): void {
    for (const { process } of this.clients) process.kill();
    for (const node of this.#cluster.nodes) node.running?.incarnation.kill();
  }

  async #restoreNode(node: Node, pieces: readonly Uint8Array[], token: string): Promise<void> {
    const env = createSimEnv({
      incarnation: this.#newProcess("etcdutl"),
      machine: node.machine,
      random: this.#random.split(`restore ${node.name}`),
      fabric: this.#cluster.fabric,
      diskFaults: () => quietDisk,
      holdsUpLoop: false,
      logger: { log: () => {} },
      exited: () => {},
    });
    await env.disk.makeDirectory("/saved");
    const file = await env.disk.open("/saved/snapshot.db", "write");
    await file.write(0, pieces);
    await file.close();
    await restoreSnapshot(env, {
      file: "/saved/snapshot.db",
      name: node.name,
      initialCluster: node.initialCluster,
      initialClusterToken: token,
      advertisedPeerUrls: [node.peerUrl],
      dataDir: `/${node.name}`,
      walDir: undefined,
      skipHashCheck: false,
      bumpRevision: 0,
      markCompacted: false,
    });
  }

  #noteApplied({ member }: Node): void {
    const last = this.#applied.length - 1;
    this.#applied[last] = Math.max(this.#applied[last] ?? 0, member?.mvcc.currentRevision() ?? 0);
  }

  #newCluster(): Cluster {
    const members = this.#seed % 4 === 3 ? 5 : 3;
    const options = drawOptions(this.#seed, {
      members,
      heartbeatMs: 100,
      electionMs: 1000,
      preVote: true,
      clientBufferBytes: 64 * 1024,
    });
    return new Cluster(this.world, this.#random.split(`cluster ${this.#applied.length} ${this.world.now}`), options, {
      metrics: () => new MemberMetrics({ extensive: false }),
      violation: this.#violation,
      iterationEnded: (node) => this.#noteApplied(node),
      log: () => {},
    });
  }

  #newProcess(name: string): Incarnation {
    return new Incarnation(this.world, { crashed: (error) => this.#violation(`${name} crashed: ${error.stack}`) });
  }

  #newClient(name: string): ClientProcess {
    const process = this.#newProcess(name);
    const random = this.#random.split(`client ${name}`);
    const cutFrom = new Set<string>();
    const network = { nodes: () => this.#cluster.nodes, isCut: (node: Node) => cutFrom.has(node.name) };
    const client = new EtcdClient({
      transport: new SimTransport(process, random, network),
      clock: {
        now: () => process.now,
        setTimer: (delayMs, callback) => process.setTimer(delayMs, callback),
        random: () => random.fraction(),
      },
    });
    return { name, process, etcd: new Etcd(client), cutFrom };
  }
}
