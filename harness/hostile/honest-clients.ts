/** Clients that a member under attack must go on to answer: one that has been there, and ones that come now. */

import { EtcdClient, type EtcdClientOptions } from "@etcd-ts/client";
import { sleep } from "./attack.js";

/** A call that takes longer counts as failed. */
const patienceMs = 30_000;
const pauseMs = 20;
const newcomerPauseMs = 250;

export interface ResponseCounts {
  readonly count: number;
  readonly slowestMs: number;
  /** The longest wait for the list of members on an open connection. It waits for no other request: heartbeats are as late. */
  readonly silentMs: number;
  /** Texts of errors, each once. */
  readonly failures: readonly string[];
}

export class HonestClients {
  readonly #options: EtcdClientOptions;
  readonly #failures = new Set<string>();
  readonly #work: Promise<unknown>;
  #count = 0;
  #slowestMs = 0;
  #silentMs = 0;
  #isOver = false;

  constructor(options: EtcdClientOptions) {
    this.#options = { ...options, timeoutMs: patienceMs, dialTimeoutMs: patienceMs };
    this.#work = Promise.all([this.#stay(), this.#comeAndGo(), this.#probe()]);
  }

  /** Lets them end what they are at. */
  async stop(): Promise<ResponseCounts> {
    this.#isOver = true;
    await this.#work;
    return { count: this.#count, slowestMs: this.#slowestMs, silentMs: this.#silentMs, failures: [...this.#failures] };
  }

  async #stay(): Promise<void> {
    const client = new EtcdClient(this.#options);
    while (!this.#isOver) {
      await this.#time(() => client.kv.put("honest", "value"));
      await sleep(pauseMs);
    }
    client.close();
  }

  async #comeAndGo(): Promise<void> {
    while (!this.#isOver) {
      const client = new EtcdClient(this.#options);
      await this.#time(() => client.kv.get("honest"));
      client.close();
      await sleep(newcomerPauseMs);
    }
  }

  /** Failures are for the others to tell. */
  async #probe(): Promise<void> {
    const client = new EtcdClient(this.#options);
    const ask = (): Promise<unknown> => client.cluster.memberList({ linearizable: false }).catch(() => undefined);
    await ask();
    while (!this.#isOver) {
      const startedMs = performance.now();
      await ask();
      this.#silentMs = Math.max(this.#silentMs, performance.now() - startedMs);
      await sleep(pauseMs);
    }
    client.close();
  }

  async #time(call: () => Promise<unknown>): Promise<void> {
    const startedMs = performance.now();
    try {
      await call();
      this.#count++;
    } catch (error) {
      this.#failures.add(error instanceof Error ? error.message : String(error));
    }
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startedMs);
  }
}
