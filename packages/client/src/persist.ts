/** Waiting through outages: pauses and retries for work that has no deadline of its own. */

import { setMaxListeners } from "node:events";
import { type EtcdError, isEtcdError } from "@etcd-ts/api";
import { type Bounds, bounded, type Wait } from "./bounds.js";
import type { EtcdClient } from "./client.js";
import { abortReason, closedError } from "./errors.js";
import { isPasswordLate } from "./login.js";
import { backoffMs, isTransient } from "./retry.js";

/** Returns true for errors that end by themselves, when space or quota is freed, or when a changed password arrives. */
export function isTemporary(error: unknown): boolean {
  return isTransient(error) || isOverLimit(error) || isPasswordLate(error);
}

/** Returns true for the refusal of a quota, a rate limit or a full database. */
export function isOverLimit(error: unknown): error is EtcdError {
  return isEtcdError(error) && (error.quota !== undefined || error.reason === "noSpace");
}

/** Returns true for the refusal of a rate limit, whose text says when to retry. */
export function isRateLimited(error: unknown): boolean {
  return isEtcdError(error) && error.quota !== undefined && /; retry in \d+ ms$/.test(error.message);
}

/** Pauses after failure number `failures`, the first being 0. Throws when the signal is aborted or the client is closed. */
export async function backOff(client: EtcdClient, failures: number, signal: AbortSignal | undefined): Promise<void> {
  await client.sleep(backoffMs(failures, client.clock.random()), signal);
  throwIfOver(client, signal);
}

export function throwIfOver(client: EtcdClient, signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw abortReason(signal);
  if (client.closing.aborted) throw closedError();
}

/** Repeats `work`, which must be safe to repeat, for as long as it fails with temporary errors. */
export async function persistently<T>(
  client: EtcdClient,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
  mayPass: (error: unknown) => boolean = isTemporary,
): Promise<T> {
  for (let failures = 0; ; failures++) {
    try {
      return await work();
    } catch (error) {
      if (!mayPass(error)) throw error;
    }
    await backOff(client, failures, signal);
  }
}

/** Works like `bounded`, but the work also ends with the client's current `scope`. */
export function boundedInScope<T>(client: EtcdClient, wait: Wait, work: (bounds: Bounds) => Promise<T>): Promise<T> {
  const { scope } = client;
  return bounded(client.clock, wait, (bounds) => {
    if (scope !== undefined) {
      // Every wait and announcement of a test listens to it, which Node would take for a leak.
      setMaxListeners(0, scope);
      bounds.endWith(scope, closedError);
    }
    return work(bounds);
  });
}

/** Resolves when the signal is aborted. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
