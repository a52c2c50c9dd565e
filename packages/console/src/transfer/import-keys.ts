/** Compares the entries of a file with the cluster, and writes those that differ unless they change in the meantime. */

import { mapConcurrently } from "../basics/concurrently.js";
import type { Api, KeyValue } from "../gateway/api.js";
import { batches } from "./batches.js";
import type { Entry } from "./key-file.js";

export interface Planned extends Entry {
  /** Undefined when there is no such key. */
  readonly current: KeyValue | undefined;
  /** The entry names a lease that this cluster does not have. */
  readonly isLeaseMissing: boolean;
}

/** What to do with a key whose lease is missing. `grant` needs the lease's TTL. */
export type MissingLeasePolicy = "grant" | "skip" | "detach";

/** Below the 128 operations that a member allows in a transaction. */
const stepKeys = 100;

/** The entries that would change something. An entry without a lease leaves an existing key's lease as it is. */
export async function planImport(
  api: Api,
  entries: readonly Entry[],
  signal: AbortSignal,
): Promise<readonly Planned[]> {
  const missing = new Set<string>();
  await mapConcurrently([...new Set(entries.flatMap(({ lease }) => lease?.id ?? []))], async (id) => {
    if ((await api.grantedTtl(id, signal)) === undefined) missing.add(id);
  });
  const planned: Planned[] = [];
  for (let at = 0; at < entries.length; at += stepKeys) {
    const step = entries.slice(at, at + stepKeys);
    const currents = await api.getAll(
      step.map(({ key }) => key),
      signal,
    );
    for (const [index, entry] of step.entries()) {
      const current = currents[index];
      const isLeaseMissing = entry.lease !== undefined && missing.has(entry.lease.id);
      const keepsLease = entry.lease === undefined || isLeaseMissing || entry.lease.id === current?.lease;
      if (current?.value !== entry.value || !keepsLease) planned.push({ ...entry, current, isLeaseMissing });
    }
  }
  return planned;
}

/** The entries that are written under a policy. */
export function entriesToWrite(planned: readonly Planned[], policy: MissingLeasePolicy): readonly Planned[] {
  return planned.filter(
    ({ isLeaseMissing, lease }) =>
      !isLeaseMissing || policy === "detach" || (policy === "grant" && lease?.ttlSeconds !== undefined),
  );
}

/**
 * Returns false if it stopped early: `signal` was aborted, or another client changed one of the remaining keys.
 * `onProgress` gets the number of keys written so far.
 */
export async function writeImport(
  api: Api,
  planned: readonly Planned[],
  { policy, signal }: { readonly policy: MissingLeasePolicy; readonly signal: AbortSignal },
  onProgress: (count: number) => void,
): Promise<boolean> {
  const entries = entriesToWrite(planned, policy);
  // Keys that shared a lease share the new one.
  const granted = new Map<string, string>();
  const leaseOf = async ({ lease, isLeaseMissing, current }: Planned): Promise<string> => {
    if (lease === undefined) return current?.lease ?? "0";
    if (!isLeaseMissing) return lease.id;
    if (policy === "detach" || lease.ttlSeconds === undefined) return "0";
    const id = granted.get(lease.id) ?? (await api.grantLease(lease.ttlSeconds));
    granted.set(lease.id, id);
    return id;
  };
  let count = 0;
  for (const batch of batches(entries)) {
    const step = [];
    for (const entry of batch) {
      if (signal.aborted) return false;
      step.push({ ...entry, lease: await leaseOf(entry), modRevision: entry.current?.modRevision ?? 0 });
    }
    if (!(await api.putAll(step))) return false;
    count += step.length;
    onProgress(count);
  }
  return true;
}
