/** The clients of a run, and what they observe. Calls are sent on time, whether or not earlier ones have ended. */

import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import type { EtcdClient } from "@etcd-ts/client";
import { median } from "../table.js";
import { keyPrefix } from "./site.js";

const callIntervalMs = 100;
const valueBytes = 3000;
const renewedTtl = 10;
const renewedCount = 3;
/** It runs out soon after the fault has begun. */
const abandonedTtl = 5;
/** The final latency is that of the puts which end in so long a last part of the run. */
const finalMs = 5000;
/** The default election timeout. */
const slowMs = 1000;

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Observed {
  readonly pausesMs: { readonly put: number; readonly get: number; readonly watch: number };
  /** It is infinite if no put succeeded. */
  readonly finalLatencyMs: number;
  /** When the last put began that failed, or took longer than an election timeout, in milliseconds since the period began. */
  readonly lastSlowPutMs: number;
  readonly hasExpired: boolean;
}

/** Puts and gets ten times a second. */
export class Calls {
  readonly failures: string[] = [];
  readonly puts: { readonly endedAtMs: number; readonly ms: number }[] = [];
  readonly gets: number[] = [];
  /** When the puts began that have not succeeded within `slowMs`, or not yet. */
  readonly unservedSinceMs = new Set<number>();
  readonly #pending = new Set<Promise<unknown>>();
  readonly #timer: NodeJS.Timeout;

  constructor(client: EtcdClient, name: string) {
    this.#timer = setInterval(() => {
      const startedAtMs = performance.now();
      this.unservedSinceMs.add(startedAtMs);
      this.#track("put", client.kv.put(`${keyPrefix}puts/${name}`, randomBytes(valueBytes)), (endedAtMs) => {
        this.puts.push({ endedAtMs, ms: endedAtMs - startedAtMs });
        if (endedAtMs - startedAtMs <= slowMs) this.unservedSinceMs.delete(startedAtMs);
      });
      this.#track("get", client.kv.get(`${keyPrefix}absent`), (endedAtMs) => this.gets.push(endedAtMs));
    }, callIntervalMs);
  }

  /** Resolves when the calls that were sent have ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
  }

  #track(kind: string, call: Promise<unknown>, succeeded: (atMs: number) => void): void {
    const ended = call
      .then(
        () => succeeded(performance.now()),
        (error: unknown) => this.failures.push(`${kind}: ${error}`),
      )
      .finally(() => this.#pending.delete(ended));
    this.#pending.add(ended);
  }
}

/** The client of one member. Besides its calls, it watches all puts and holds leases. */
export class MemberClient {
  /** The keys of the renewed leases of all clients that it has seen end. A client that is cut off does not see its own. */
  readonly lostKeys = new Set<string>();
  readonly #client: EtcdClient;
  readonly #name: string;
  readonly #calls: Calls;
  readonly #events: number[] = [];
  readonly #timers: NodeJS.Timeout[] = [];
  #expiredAtMs = Number.POSITIVE_INFINITY;

  constructor(client: EtcdClient, name: string) {
    this.#client = client;
    this.#name = name;
    this.#calls = new Calls(client, name);
  }

  /** Takes two seconds, because it spreads the renewals. */
  async start(): Promise<void> {
    // The watch ends with an error when the client is closed. An earlier end shows as a pause.
    this.#watch().catch(() => {});
    const intervalMs = (renewedTtl * 1000) / 3;
    for (let i = 0; i < renewedCount; i++) {
      if (i > 0) await delay(intervalMs / renewedCount);
      const id = await this.#grant(`${keyPrefix}renewed/${this.#name}/${i}`, renewedTtl);
      // A renewal that fails is not repeated. It matters only if the lease ends.
      const renew = (): unknown => this.#client.lease.keepAliveOnce(id, { timeoutMs: intervalMs }).catch(() => {});
      this.#timers.push(setInterval(renew, intervalMs));
    }
    await this.#grant(`${keyPrefix}abandoned/${this.#name}`, abandonedTtl);
  }

  observed(period: Period): Observed {
    const { puts, gets, unservedSinceMs } = this.#calls;
    const slow = [...unservedSinceMs].filter((sinceMs) => sinceMs < period.toMs - slowMs);
    const final = puts.filter(({ endedAtMs }) => endedAtMs > period.toMs - finalMs && endedAtMs <= period.toMs);
    const putTimes = puts.map(({ endedAtMs }) => endedAtMs);
    return {
      pausesMs: { put: pauseMs(putTimes, period), get: pauseMs(gets, period), watch: pauseMs(this.#events, period) },
      finalLatencyMs: final.length === 0 ? Number.POSITIVE_INFINITY : median(final.map(({ ms }) => ms)),
      lastSlowPutMs: Math.max(period.fromMs, ...slow) - period.fromMs,
      hasExpired: this.#expiredAtMs <= period.toMs,
    };
  }

  close(): void {
    for (const timer of this.#timers) clearInterval(timer);
    void this.#calls.stop();
    this.#client.close();
  }

  async #grant(key: string, ttl: number): Promise<bigint> {
    const { id } = await this.#client.lease.grant(ttl);
    await this.#client.kv.put(key, "", { lease: id });
    return id;
  }

  async #watch(): Promise<void> {
    for await (const { kv } of this.#client.watch(keyPrefix, { prefix: true }).events()) {
      const key = Buffer.from(kv?.key ?? []).toString();
      this.#events.push(performance.now());
      // Only a deletion has no version.
      if (kv?.version !== 0) continue;
      if (key.includes("/renewed/")) this.lostKeys.add(key);
      else this.#expiredAtMs = Math.min(this.#expiredAtMs, performance.now());
    }
  }
}

/** The longest part of the period without one of the times, which ascend. */
function pauseMs(times: readonly number[], { fromMs, toMs }: Period): number {
  const ends = [...times.filter((ms) => ms > fromMs && ms < toMs), toMs];
  return ends.reduce((longest, ms, index) => Math.max(longest, ms - (ends[index - 1] ?? fromMs)), 0);
}
