/** What `etcdctl import` would change, and the text that shows it. */

import { StringSet } from "@etcd-ts/api";
import type { Io } from "@etcd-ts/cli";
import { asFolder, type ByteText } from "../transfer/bytes.js";
import { type Cluster, prefixRange } from "../transfer/cluster.js";
import { entriesToWrite, type Planned, planImport } from "../transfer/import-keys.js";
import { keysIn } from "../transfer/keys-in.js";
import type { ImportOptions } from "./import-options.js";
import { counted, keyText, listed, valueText, writeLine } from "./import-text.js";
import { withProgress } from "./progress.js";
import { type Input, refusal, repeatPrefix } from "./read-input.js";

/** Each list is in the order of the keys. */
export interface Plan {
  readonly writes: readonly Planned[];
  readonly deletions: readonly Deletion[];
  /** These entries name a lease that does not exist, or their keys have another lease now. */
  readonly skipped: readonly Planned[];
  /** These keys are not in the file, but have a lease. */
  readonly spared: readonly ByteText[];
  readonly unchangedCount: number;
}

interface Deletion {
  readonly key: ByteText;
  readonly modRevision: number;
  /** The value itself is not kept, because the keys to delete may hold more than fits into memory. */
  readonly shownValue: string;
}

/** Until something is written, a signal simply ends the process. */
const { signal } = new AbortController();

export async function makePlan(io: Io, cluster: Cluster, input: Input, options: ImportOptions): Promise<Plan> {
  const { entries } = input;
  const planned = await withProgress(io, "Comparing", (show) =>
    planImport(cluster, entries, signal, (count) => show(count, entries.length)),
  );
  const writes = entriesToWrite(planned, options.policy).filter((each) => !hasOtherLease(each));
  const written = new Set(writes);
  return {
    writes,
    skipped: planned.filter((each) => !written.has(each)),
    unchangedCount: entries.length - planned.length,
    ...(options.deletes ? await findOthers(io, cluster, input) : { deletions: [], spared: [] }),
  };
}

/** An old export must not take a lock or a leader's key from its present owner, whether or not the former lease exists. */
function hasOtherLease({ lease, current }: Planned): boolean {
  if (lease === undefined || current === undefined) return false;
  return current.lease !== "0" && current.lease !== lease.id;
}

async function findOthers(
  io: Io,
  cluster: Cluster,
  { entries, prefix, separator }: Input,
): Promise<Pick<Plan, "deletions" | "spared">> {
  const inFile = new StringSet(entries.map(({ key }) => key));
  const deletions: Deletion[] = [];
  const spared: ByteText[] = [];
  await withProgress(io, "Looking for keys to delete", async (show) => {
    let count = 0;
    // It reads the values too, because Go etcd 3.7 leaves out the leases when it is asked for keys only.
    for await (const { key, value, lease, modRevision } of keysIn(cluster, prefixRange(prefix), undefined, signal)) {
      show(++count, 0);
      if (inFile.has(key)) continue;
      if (lease === "0") deletions.push({ key, modRevision, shownValue: valueText(value) });
      else spared.push(key);
    }
  });
  // With --prefix=/app and a file of /app/ keys, the deletion of /apple is more likely a slip than a wish.
  const folder = asFolder(prefix, separator);
  const neighbours = deletions.filter(({ key }) => !key.startsWith(folder)).map(({ key }) => keyText(key));
  if (neighbours.length > 0 && entries.every(({ key }) => key.startsWith(folder))) {
    const cause = `All keys of the file are under ${keyText(folder)}, but --delete would also remove ${listed(neighbours)}.`;
    throw refusal(`--prefix=${keyText(prefix)}`, `${cause} Use --prefix=${keyText(folder)} to keep them.`);
  }
  const replaced = repeatPrefix(entries, prefix) ? deletions.find(({ key }) => inFile.has(prefix + key)) : undefined;
  if (replaced !== undefined) {
    const cause = `--delete would replace ${keyText(replaced.key)} by ${keyText(prefix + replaced.key)}.`;
    throw refusal(`--prefix=${keyText(prefix)}`, `${cause} Remove the prefix from the names in the file.`);
  }
  return { deletions, spared };
}

/** The changes in the order in which they are made, then the keys that are left alone, and the totals. */
export function* planLines(plan: Plan, options: ImportOptions): Generator<string, void> {
  const { writes, deletions, skipped, spared, unchangedCount } = plan;
  for (const entry of writes) yield writeLine(entry, options);
  for (const { key, shownValue } of deletions) yield `- ${keyText(key)}${options.hidesValues ? "" : `  ${shownValue}`}`;
  const why = options.policy === "grant" ? " and the file has no TTL for it" : "";
  for (const entry of skipped) {
    const cause = hasOtherLease(entry)
      ? "another lease holds it now"
      : `its lease does not exist${why}; see --missing-leases`;
    yield `! ${keyText(entry.key)}  (skipped, because ${cause})`;
  }
  for (const key of spared) yield `! ${keyText(key)}  (not deleted, because it has a lease)`;
  const created = createdCount(writes);
  const totals = [`${created} to create`, `${writes.length - created} to change`];
  if (options.deletes) totals.push(`${deletions.length} to delete`);
  if (skipped.length > 0) totals.push(`${skipped.length} skipped`);
  yield `${totals.join(", ")}, ${unchangedCount} unchanged.`;
}

/** What the first `count` changes of the plan have done. */
export function doneText({ writes }: Plan, count: number): string {
  const written = writes.slice(0, count);
  const created = createdCount(written);
  return `${counted(created, "key")} created, ${written.length - created} changed, ${count - written.length} deleted`;
}

function createdCount(writes: readonly Planned[]): number {
  return writes.filter(({ current }) => current === undefined).length;
}
