/**
 * Clients of the SDK whose writes are retried under all faults of a run, and over connections of their own that lose responses
 * and deliver requests late. What they are told is judged by the committed log, in which each write has a value of its own.
 */

import { type Connection, compare, EtcdClient, isEtcdError, op, type Transport, toText } from "@etcd-ts/client";
import type { Cluster } from "../cluster.js";
import { Incarnation } from "../incarnation.js";
import type { StateModel } from "../model.js";
import type { SimOptions } from "../options.js";
import type { SimRandom } from "../random.js";
import { SimTransport } from "./transport.js";

const prefix = "retried/";
const reset = { code: 14, message: "the connection was reset", unprocessed: false } as const;

/** Counts how often each write is applied, by its value. */
export class WriteChecker {
  readonly #model: StateModel;
  readonly #violation: (reason: string) => void;
  readonly #revisions = new Map<string, number>();
  /** Values whose clients were told that they were not written. */
  readonly #denied = new Map<string, string>();
  #checkedRevision = 0;

  constructor(model: StateModel, violation: (reason: string) => void) {
    this.#model = model;
    this.#violation = violation;
  }

  /** To be called after each committed entry. */
  committed(): void {
    const { revision } = this.#model;
    if (revision === this.#checkedRevision) return;
    this.#checkedRevision = revision;
    for (const { key, value, version } of this.#model.changes(revision)) {
      // The values of the other clients count too, since their members may propose them again. Only recovery.ts repeats one.
      if (version === 0 || key === "z") continue;
      const first = this.#revisions.get(value);
      if (first !== undefined) this.#violation(`write ${value} was applied twice, at ${first} and ${revision}`);
      this.#revisions.set(value, revision);
      this.#checkDenial(value);
    }
  }

  /** A client was told that its write made this revision, and replaced that value. */
  done(key: string, value: string, revision: number, previous: string | undefined): void {
    const applied = this.#revisions.get(value);
    if (applied !== revision) this.#violation(`write ${value} was applied at ${applied}, and reported at ${revision}`);
    this.read(key, previous, revision - 1);
  }

  /** A response to a write showed this value. */
  read(key: string, value: string | undefined, revision: number): void {
    const stored = this.#model.get(key, revision)?.value;
    if (value !== stored) this.#violation(`a response shows ${key} at ${revision} as ${value}, and it was ${stored}`);
  }

  notDone(value: string, why: string): void {
    this.#denied.set(value, why);
    this.#checkDenial(value);
  }

  #checkDenial(value: string): void {
    const why = this.#denied.get(value);
    if (why !== undefined && this.#revisions.has(value)) this.#violation(`write ${value} was applied, but ${why}`);
  }
}

export class Retriers {
  readonly checker: WriteChecker;
  readonly #cluster: Cluster;
  readonly #random: SimRandom;
  readonly #options: SimOptions;
  readonly #violation: (reason: string) => void;
  readonly #process: Incarnation;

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
      transport: unreliable(new SimTransport(process, random, network), process, random),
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

/** Some writes end with a reset for their client. Their request has arrived by then, or arrives seconds later, or never. */
function unreliable(transport: Transport, process: Incarnation, random: SimRandom): Transport {
  const wrappers = new WeakMap<Connection, Connection>();
  const wrap = (connection: Connection): Connection => {
    const open: Connection["open"] = (path, options, receiver) => {
      if (!path.startsWith("/etcdserverpb.KV/") || !random.chance(0.15))
        return connection.open(path, options, receiver);
      const requestDelayMs = random.pick([0, 0, 0, random.exponential(100), random.exponential(4000), 1e9]);
      process.setTimer(random.exponential(random.pick([2, 50, 2000])), () => receiver.onEnd(reset));
      const nothing = (): void => {};
      return {
        ...{ ended: false, unsentBytes: 0, send: () => false },
        ...{ halfClose: nothing, cancel: nothing, pauseReceiving: nothing, resumeReceiving: nothing },
        sendLast: (sizeBytes, write) => {
          process.setTimer(requestDelayMs, () => {
            const unheard = { onMessage: nothing, onEnd: nothing };
            connection.open(path, { metadata: options.metadata ?? [] }, unheard).sendLast(sizeBytes, write);
          });
        },
      };
    };
    const wrapper = wrappers.get(connection) ?? { open };
    wrappers.set(connection, wrapper);
    return wrapper;
  };
  return {
    get endpoints() {
      return transport.endpoints;
    },
    setEndpoints: (endpoints) => transport.setEndpoints(endpoints),
    connect: (timeoutMs, signal) => {
      const found = transport.connect(timeoutMs, signal);
      return found instanceof Promise ? found.then(wrap) : wrap(found);
    },
    connectTo: (endpoint) => wrap(transport.connectTo(endpoint)),
    close: () => transport.close(),
  };
}
