/** A client for each API server, which creates ConfigMaps all the time and remembers those that were acknowledged. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { Agent } from "node:https";
import { delay } from "../../cluster/cluster.js";
import { callApiServer } from "./api-server.js";
import type { Machine } from "./machine.js";
import { waitFor } from "./wait.js";

export interface Write {
  readonly name: string;
  readonly value: string;
  /** The object's resourceVersion. */
  readonly revision: number;
  /** The machine whose API server has acknowledged it. */
  readonly machine: Machine;
  /** As `Date.now()` gives it. */
  readonly acknowledgedAtMs: number;
}

interface ConfigMap {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
  readonly data?: { readonly value?: string };
}

const pauseMs = 1000;
const path = "/api/v1/namespaces/default/configmaps";
const keyPrefix = "/registry/configmaps/default/";

export class Writer {
  #acknowledged: Write[] = [];
  #agent: Agent | undefined;
  #running: readonly Promise<void>[] = [];

  get acknowledged(): readonly Write[] {
    return this.#acknowledged;
  }

  /** Does nothing if it is running. `kubeconfig` is the text of admin.conf. */
  start(machines: readonly Machine[], kubeconfig: string): void {
    if (this.#agent !== undefined) return;
    const [ca, cert, key] = ["certificate-authority", "client-certificate", "client-key"].map((name) =>
      Buffer.from(new RegExp(`${name}-data: (.*)`).exec(kubeconfig)?.[1] ?? "", "base64"),
    );
    this.#agent = new Agent({ keepAlive: true, ca, cert, key });
    this.#running = machines.map((machine) => this.#write(machine));
  }

  /** Waits for the writes that are under way. */
  async stop(): Promise<void> {
    const agent = this.#agent;
    this.#agent = undefined;
    await Promise.all(this.#running);
    agent?.destroy();
  }

  /** No longer expects the writes that a restore undoes, and returns them. */
  forget(isUndone: (write: Write) => boolean): readonly Write[] {
    const undone = this.#acknowledged.filter(isUndone);
    this.#acknowledged = this.#acknowledged.filter((write) => !isUndone(write));
    return undone;
  }

  /** Waits until the API server of each machine has taken further writes. */
  async progress(machines: readonly Machine[]): Promise<void> {
    const sinceMs = Date.now();
    for (const machine of machines) {
      await waitFor(`further writes through ${machine.name}`, () => this.#timesOf(machine, sinceMs).length >= 3);
    }
  }

  /** The longest time since `sinceMs` in which this machine's API server has acknowledged nothing. */
  pauseMsMax(machine: Machine, sinceMs: number): number {
    const times = [...this.#timesOf(machine, sinceMs), Date.now()];
    return Math.max(...times.map((time, i) => time - (times[i - 1] ?? sinceMs)));
  }

  /** Fails unless the machine has every acknowledged write. Its API server lists from a cache, so its member is read too. */
  async audit(machine: Machine): Promise<void> {
    const agent = this.#agent ?? assert.fail("the writer is stopped");
    const expected = [...this.#acknowledged];
    const requireAll = (holder: string, has: (write: Write) => boolean): void => {
      const lost = expected.filter((write) => !has(write));
      assert.equal(
        lost.length,
        0,
        `the ${holder} of ${machine.name} has lost ${lost.length} acknowledged objects, from revision ${lost[0]?.revision} on`,
      );
    };
    const { kvs } = await waitFor(`keys of ${machine.name}`, () =>
      machine.withClient((client) => client.kv.get(keyPrefix, { prefix: true })),
    );
    const stored = new Map(kvs.map((kv) => [Buffer.from(kv.key).toString(), kv]));
    requireAll("member", ({ name, value, revision }) => {
      const kv = stored.get(keyPrefix + name);
      return kv?.modRevision === revision && Buffer.from(kv.value).includes(value);
    });
    const list = await waitFor(`list of ${machine.name}`, () => callApiServer(agent, machine.address, path));
    const { items } = JSON.parse(list) as { readonly items: readonly ConfigMap[] };
    const listed = new Map(items.map(({ metadata, data }) => [metadata.name, data?.value]));
    requireAll("API server", ({ name, value }) => listed.get(name) === value);
  }

  #timesOf(machine: Machine, sinceMs: number): readonly number[] {
    const own = this.#acknowledged.filter((write) => write.machine === machine);
    return own.map(({ acknowledgedAtMs }) => acknowledgedAtMs).filter((time) => time >= sinceMs);
  }

  async #write(machine: Machine): Promise<void> {
    while (this.#agent !== undefined) {
      const [name, value] = [`written-${randomUUID()}`, randomUUID()];
      const response = await callApiServer(this.#agent, machine.address, path, { metadata: { name }, data: { value } });
      if (response !== undefined) {
        const revision = Number((JSON.parse(response) as ConfigMap).metadata.resourceVersion);
        this.#acknowledged.push({ name, value, revision, machine, acknowledgedAtMs: Date.now() });
      }
      await delay(pauseMs);
    }
  }
}
