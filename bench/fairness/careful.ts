/** The careful client: 20 puts and 20 gets a second, whether or not the earlier ones have returned, and ten leases. */

import { kv, lease, messageBytes } from "@etcd-ts/api";
import { Histogram } from "../../harness/generator/histogram.js";
import { type Address, bytes, sendOn, Wire } from "./wire.js";

export interface Latency {
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface CarefulResult {
  readonly put: Latency;
  readonly get: Latency;
  readonly failures: number;
  /** Those that the server has revoked, or whose renewals had no response for a whole TTL. */
  readonly leasesLost: number;
}

const everyMs = 50;
const timeoutMs = 30_000;
/** The shortest that a cluster with the default timeouts grants. */
const leaseTtl = 2;
const key = bytes("careful");

/** Works for as long as `during` does. */
export async function carefully<Result>(
  address: Address,
  during: () => Promise<Result>,
): Promise<[CarefulResult, Result]> {
  const wire = await Wire.open(address);
  const grants = await Promise.all(Array.from({ length: 10 }, () => wire.call(lease.leaseGrant, { ttl: leaseTtl })));
  const [puts, gets] = [new Histogram(), new Histogram()];
  const calls: Promise<void>[] = [];
  const lost = new Set<bigint>();
  const renewedMs = new Map(grants.map(({ id }) => [id, performance.now()]));
  let failures = 0;
  const time = async (latencies: Histogram, call: () => Promise<unknown>): Promise<void> => {
    const beganMs = performance.now();
    await call().catch(() => failures++);
    latencies.record(performance.now() - beganMs);
  };
  const onMessage = (message: Uint8Array): void => {
    const { id, ttl } = lease.leaseKeepAlive.response.decode(message);
    if (ttl <= 0) lost.add(id);
    renewedMs.set(id, performance.now());
  };
  const openRenewals = () => wire.channel.open(lease.leaseKeepAlive.path, {}, { onMessage, onEnd: () => {} });
  let renewals = openRenewals();
  let step = 0;
  const timer = setInterval(() => {
    if (step++ % 2 === 1) return void calls.push(time(gets, () => wire.call(kv.range, { key }, { timeoutMs })));
    calls.push(time(puts, () => wire.call(kv.put, { key, value: new Uint8Array(256) }, { timeoutMs })));
    for (const [id, atMs] of renewedMs) if (performance.now() - atMs > leaseTtl * 1000) lost.add(id);
    if (renewals.ended) renewals = openRenewals();
    const id = grants[(step >> 1) % grants.length]?.id ?? 0n;
    sendOn(renewals, messageBytes(lease.leaseKeepAlive.request, { id }));
  }, everyMs / 2);
  try {
    const result = await during().finally(() => clearInterval(timer));
    await Promise.all(calls);
    return [{ put: latencyOf(puts), get: latencyOf(gets), failures, leasesLost: lost.size }, result];
  } finally {
    wire.channel.close();
  }
}

function latencyOf(latencies: Histogram): Latency {
  return { p50Ms: latencies.quantileMs(0.5), p99Ms: latencies.quantileMs(0.99) };
}
