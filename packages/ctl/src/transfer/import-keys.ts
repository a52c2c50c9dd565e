/** Compares the entries of a file with the cluster, and writes those that differ unless they change in the meantime. */

import { inBatches } from "./batches.js";
import type { Cluster, GuardedWrite, KeyValue } from "./cluster.js";
import { mapConcurrently } from "./concurrently.js";
import type { Entry } from "./key-file.js";

export interface Planned extends Entry {
  /** Undefined when there is no such key. */
  readonly current: KeyValue | undefined;
  /** The entry names a lease that this cluster does not have. */
  readonly isLeaseMissing: boolean;
}

/** What to do with a key whose lease is missing. `grant` needs the lease's TTL. */
export type MissingLeasePolicy = "grant" | "skip" | "detach";

/** The entries that would change something. An entry without a lease leaves an existing key's lease as it is. */
export async function planImport(
  cluster: Cluster,
  entries: readonly Entry[],
  signal: AbortSignal,
  onProgress?: (count: number) => void,
): Promise<readonly Planned[]> {
  const missing = new Set<string>();
  await mapConcurrently([...new Set(entries.flatMap(({ lease }) => lease?.id ?? []))], async (id) => {
    if ((await cluster.grantedTtl(id, signal)) === undefined) missing.add(id);
  });
  const planned: Planned[] = [];
  await inBatches(entries, async (step, doneCount) => {
    const currents = await cluster.getAll(
      step.map(({ key }) => key),
      signal,
    );
    for (const [index, entry] of step.entries()) {
      const current = currents[index];
      const isLeaseMissing = entry.lease !== undefined && missing.has(entry.lease.id);
      const keepsLease = entry.lease === undefined || isLeaseMissing || entry.lease.id === current?.lease;
      if (current?.value !== entry.value || !keepsLease) planned.push({ ...entry, current, isLeaseMissing });
    }
    onProgress?.(doneCount + step.length);
    return true;
  });
  return planned;
}

/** The entries that are written under a policy. */
export function entriesToWrite(planned: readonly Planned[], policy: MissingLeasePolicy): readonly Planned[] {
  return planned.filter(
    ({ isLeaseMissing, lease }) =>
      !isLeaseMissing || policy === "detach" || (policy === "grant" && lease?.ttlSeconds !== undefined),
  );
}

export interface WriteOptions {
  readonly policy: MissingLeasePolicy;
  readonly signal: AbortSignal;
  /** These keys are deleted last, so that an import that stops early leaves no setting missing. */
  readonly deletions?: readonly Pick<KeyValue, "key" | "modRevision">[];
}

/**
 * Returns false if it stopped early: `signal` was aborted, or another client changed one of the remaining keys.
 * `onProgress` gets the number of keys written or deleted so far.
 */
export function writeImport(
  cluster: Pick<Cluster, "putAll" | "grantLease">,
  planned: readonly Planned[],
  { policy, signal, deletions = [] }: WriteOptions,
  onProgress: (count: number) => void,
): Promise<boolean> {
  // Keys that shared a lease share the new one.
  const granted = new Map<string, string>();
  const leaseOf = async ({ lease, isLeaseMissing, current }: Planned): Promise<string> => {
    if (lease === undefined) return current?.lease ?? "0";
    if (!isLeaseMissing) return lease.id;
    if (policy === "detach" || lease.ttlSeconds === undefined) return "0";
    const id = granted.get(lease.id) ?? (await cluster.grantLease(lease.ttlSeconds));
    granted.set(lease.id, id);
    return id;
  };
  const removals = deletions.map(({ key, modRevision }) => ({ key, modRevision, value: undefined, lease: "0" }));
  return inBatches([...entriesToWrite(planned, policy), ...removals], async (batch, doneCount) => {
    const writes: GuardedWrite[] = [];
    for (const each of batch) {
      if (signal.aborted) return false;
      if (each.value === undefined) writes.push(each);
      else writes.push({ ...each, lease: await leaseOf(each), modRevision: each.current?.modRevision ?? 0 });
    }
    if (!(await cluster.putAll(writes))) return false;
    onProgress(doneCount + writes.length);
    return true;
  });
}
