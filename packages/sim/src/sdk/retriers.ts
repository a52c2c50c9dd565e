/** Clients of the SDK whose writes are retried under all faults of a run, and through a faulty proxy of their own. */

import { compare, EtcdClient, isEtcdError, op, toText } from "@etcd-ts/client";
import type { Cluster } from "../cluster.js";
import { Incarnation } from "../incarnation.js";
import type { StateModel } from "../model.js";
import type { SimOptions } from "../options.js";
import type { SimRandom } from "../random.js";
import { behindFaultyProxy } from "./faulty-proxy.js";
import { SimTransport } from "./transport.js";
import { WriteChecker } from "./write-checker.js";

const prefix = "retried/";
/** The ids of their leases lie above those of all other clients. */
const leaseIdMin = 1n << 40n;

export class Retriers {
  readonly checker: WriteChecker;
  readonly #cluster: Cluster;
  readonly #random: SimRandom;
  readonly #options: SimOptions;
  readonly #violation: (reason: string) => void;
  readonly #process: Incarnation;
  #leaseId = leaseIdMin;

  constructor(
    cluster: Cluster,
    random: SimRandom,
    options: SimOptions,
    ports: { readonly model: StateModel; violation(reason: string): void },
  ) {
    this.checker = new WriteChecker(ports.model, ports.violation);
    this.#cluster = cluster;
    this.#random = random;
    this.#options = options;
    this.#violation = ports.violation;
    this.#process = new Incarnation(cluster.world, { crashed: (error) => this.#failed(error) });
  }

  start(): void {
    for (let number = 0; number < this.#options.retriers; number++) {
      this.#write(number, this.#random.split(`retrier${number}`)).catch((error: Error) => this.#failed(error));
    }
  }

  stop(): void {
    this.#process.kill();
  }

  #failed(error: Error): void {
    this.#violation(`a retrying client failed: ${error.stack}`);
  }

  async #write(number: number, random: SimRandom): Promise<void> {
    const process = this.#process;
    const network = { nodes: () => this.#cluster.nodes, isCut: () => false };
    const client = new EtcdClient({
      transport: behindFaultyProxy(new SimTransport(process, random, network), process, random),
      clock: {
        now: () => process.now,
        setTimer: (delayMs, callback) => process.setTimer(delayMs, callback),
        random: () => random.fraction(),
      },
      credentials: this.#options.users ? { username: "root", password: "root" } : undefined,
      retryWrites: true,
    });
    let seenRevision = 0;
    for (let count = 0; ; count++) {
      await client.sleep(random.exponential(1000 / this.#options.requestsPerSecond));
      const [key, value] = [`${prefix}${number}`, `retried ${number}.${count}`];
      const timeoutMs = random.pick([500, 3000, 10_000, 10_000]);
      if (random.chance(0.3)) await this.#callLease(client, random.pick(["grant", "revoke"] as const), timeoutMs);
      try {
        const isPut = random.chance(0.5);
        seenRevision = await (isPut
          ? this.#put(client, { key, value, timeoutMs })
          : this.#swap(client, { key, value, timeoutMs }, seenRevision));
      } catch (error) {
        if (!isEtcdError(error)) throw error;
        if (error.outcome === "notDone") this.checker.notDone(value, `its client was told "${error.message}"`);
      }
    }
  }

  /** A revocation names a lease that never exists, so that no expiry adds an entry for it. */
  async #callLease(client: EtcdClient, kind: "grant" | "revoke", timeoutMs: number): Promise<void> {
    const id = this.#leaseId++;
    const name = this.checker.countLeaseCall(kind, id);
    try {
      await (kind === "grant" ? client.lease.grant(1, { id, timeoutMs }) : client.lease.revoke(id, { timeoutMs }));
      this.checker.leaseCallDone(name);
    } catch (error) {
      if (!isEtcdError(error)) throw error;
      if (error.reason === "leaseNotFound") this.checker.leaseCallDone(name);
      else if (error.outcome === "notDone") this.checker.notDone(name, `its client was told "${error.message}"`);
    }
  }

  /** Returns the key's revision. */
  async #put(client: EtcdClient, { key, value, timeoutMs }: Write): Promise<number> {
    const { header, prevKv } = await client.kv.put(key, value, { prevKv: true, timeoutMs });
    this.checker.done(key, value, header.revision, prevKv && toText(prevKv.value));
    return header.revision;
  }

  /** Applied twice, it would report failure although it succeeded. Returns the key's revision. */
  async #swap(client: EtcdClient, { key, value, timeoutMs }: Write, expected: number): Promise<number> {
    const read = op.get(key, { rangeEnd: `${key}\0\0` });
    const txn = {
      compare: [compare.modRevision(key, "=", expected)],
      success: [read, op.put(key, value)],
      failure: [read],
    };
    const { header, succeeded, responses } = await client.kv.txn(txn, { timeoutMs });
    const { response } = responses[0] ?? {};
    const found = response?.kind === "responseRange" ? response.value.kvs[0] : undefined;
    if (succeeded) {
      this.checker.done(key, value, header.revision, found && toText(found.value));
      return header.revision;
    }
    this.checker.read(key, found && toText(found.value), header.revision);
    this.checker.notDone(value, "its comparison was reported to have failed");
    return found?.modRevision ?? 0;
  }
}

interface Write {
  readonly key: string;
  readonly value: string;
  readonly timeoutMs: number;
}
