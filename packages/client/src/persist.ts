/** Waiting through outages: pauses and retries for work that has no deadline of its own. */

import type { EtcdClient } from "./client.js";
import { abortReason, closedError } from "./errors.js";
import { isTransient } from "./retry.js";

/** Pause after a failure: doubled each time, up to the maximum. */
const backoffMs = 50;
const backoffMsMax = 1_000;

/** Pauses after failure number `failures`, the first being 0. Throws when the signal is aborted or the client is closed. */
export async function backOff(client: EtcdClient, failures: number, signal: AbortSignal | undefined): Promise<void> {
  const delayMs = Math.min(backoffMsMax, backoffMs * 2 ** failures) * (0.5 + client.clock.random() / 2);
  await client.sleep(delayMs, signal);
  throwIfOver(client, signal);
}

export function throwIfOver(client: EtcdClient, signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw abortReason(signal);
  if (client.closing.aborted) throw closedError();
}

/** Repeats `work`, which must be safe to repeat, for as long as it fails with errors that pass. */
export async function persistently<T>(
  client: EtcdClient,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
  mayPass: (error: unknown) => boolean = isTransient,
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

/** Resolves when the signal is aborted. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
