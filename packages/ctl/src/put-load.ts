/** Puts of random keys by many clients, each with one under way at a time, and how long they took. */

import { randomFillSync } from "node:crypto";
import type { EtcdClient } from "@etcd-ts/client";
import { messageOf } from "./error-text.js";

export interface LoadReport {
  /** Puts that succeeded, for each second of the load. */
  readonly perSecond: number;
  readonly slowestSeconds: number;
  /** Standard deviation of the times. */
  readonly deviationSeconds: number;
  /** How often each error came. */
  readonly errors: ReadonlyMap<string, number>;
}

interface Load {
  readonly clients: readonly EtcdClient[];
  readonly prefix: string;
  /** Without the prefix. */
  readonly keyBytes: number;
  readonly valueBytes: number;
}

/** `count` puts, as fast as the clients get responses. */
export async function putAll(
  load: Load & { readonly count: number; readonly onPut: (done: number) => void },
): Promise<LoadReport> {
  const { clients, count, onPut } = load;
  const putter = new Putter(load);
  let started = 0;
  let done = 0;
  await Promise.all(
    clients.map(async (client) => {
      while (started < count) {
        started++;
        await putter.put(client);
        onPut(++done);
      }
    }),
  );
  return putter.report();
}

interface PacedLoad extends Load {
  readonly perSecond: number;
  readonly durationMs: number;
  /** Ends the load early. */
  readonly signal: AbortSignal;
  readonly onSecond: (seconds: number) => void;
}

/** How often puts that are due are handed out. */
const paceMs = 5;

/** Puts at a steady pace. Those that no client is free for are left out: the cluster does not keep up then. */
export async function putPaced(load: PacedLoad): Promise<LoadReport> {
  const { clients, perSecond, durationMs, signal, onSecond } = load;
  const putter = new Putter(load);
  const free = [...clients];
  const running = new Set<Promise<void>>();
  const startedAt = performance.now();
  let handedOut = 0;
  for (let elapsedMs = 0; elapsedMs < durationMs && !signal.aborted; elapsedMs = performance.now() - startedAt) {
    const due = Math.floor((elapsedMs * perSecond) / 1000);
    for (; handedOut < due; handedOut++) {
      const client = free.pop();
      if (client === undefined) continue;
      const put = putter.put(client).then(() => {
        free.push(client);
        running.delete(put);
      });
      running.add(put);
    }
    onSecond(Math.floor(elapsedMs / 1000));
    await new Promise((resolve) => setTimeout(resolve, paceMs));
  }
  if (!signal.aborted) onSecond(Math.floor(durationMs / 1000));
  await Promise.all(running);
  return putter.report();
}

class Putter {
  readonly #prefix: Buffer;
  readonly #keyBytes: number;
  readonly #value: Uint8Array;
  readonly #startedAt = performance.now();
  readonly #seconds: number[] = [];
  readonly #errors: Map<string, number> = new Map();

  constructor({ prefix, keyBytes, valueBytes }: Load) {
    this.#prefix = Buffer.from(prefix);
    this.#keyBytes = keyBytes;
    this.#value = new Uint8Array(valueBytes);
  }

  /** Counts a failure, never rejects. */
  async put(client: EtcdClient): Promise<void> {
    const key = Buffer.alloc(this.#prefix.length + this.#keyBytes);
    this.#prefix.copy(key);
    randomFillSync(key, this.#prefix.length, 8);
    const startedAt = performance.now();
    try {
      await client.kv.put(key, this.#value);
      this.#seconds.push((performance.now() - startedAt) / 1000);
    } catch (error) {
      const message = messageOf(error);
      this.#errors.set(message, (this.#errors.get(message) ?? 0) + 1);
    }
  }

  report(): LoadReport {
    const count = this.#seconds.length;
    const average = this.#seconds.reduce((sum, seconds) => sum + seconds, 0) / count;
    const squares = this.#seconds.reduce((sum, seconds) => sum + (seconds - average) ** 2, 0);
    return {
      perSecond: (count * 1000) / (performance.now() - this.#startedAt),
      slowestSeconds: this.#seconds.reduce((slowest, seconds) => Math.max(slowest, seconds), 0),
      deviationSeconds: count === 0 ? 0 : Math.sqrt(squares / count),
      errors: this.#errors,
    };
  }
}
