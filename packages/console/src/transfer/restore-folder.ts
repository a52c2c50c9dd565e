/**
 * Restores keys to an earlier revision by writing the difference. Keys that are or were attached to a lease
 * are left alone: they belong to running clients, and restoring them could hand a lock to a second holder.
 */

import { inBatches, keysIn } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Api, KeyValue } from "../gateway/api.js";
import type { Scope } from "./undo.js";

export interface Restoration {
  readonly key: ByteText;
  /** Undefined when the key did not exist then, and is deleted. */
  readonly value: ByteText | undefined;
  /** Undefined when it does not exist now. */
  readonly current: KeyValue | undefined;
}

export interface RestorePlan {
  readonly changes: readonly Restoration[];
  /** Keys that differ, but are left alone because of a lease. */
  readonly leasedCount: number;
}

/** The plan is held in memory, with an estimate for each entry's objects. */
const planBytesMax = 256 * 1024 * 1024;
const entryBytes = 300;

/** Undefined when the difference is too large to hold. */
export async function planRestore(
  api: Pick<Api, "range" | "getAll">,
  scope: Scope,
  revision: number,
  signal: AbortSignal,
): Promise<RestorePlan | undefined> {
  const changes: Restoration[] = [];
  let [leasedCount, bytes] = [0, 0];
  const compare: Compare = (key, old, current) => {
    if (old?.value === current?.value || (old === undefined && scope.kind === "deleted")) return true;
    if ([old, current].some((entry) => entry !== undefined && entry.lease !== "0")) leasedCount++;
    else {
      changes.push({ key, value: old?.value, current });
      bytes += entryBytes + key.length + (old?.value.length ?? 0) + (current?.value.length ?? 0);
    }
    return bytes <= planBytesMax;
  };
  const fits =
    scope.kind === "keys"
      ? await compareKeys(api, scope.keys, { revision, signal, compare })
      : await compareRange(api, scope.range, { revision, signal, compare });
  return fits ? { changes, leasedCount } : undefined;
}

/** Gets a key as it was and as it is. Returns false to stop. */
type Compare = (key: ByteText, old: KeyValue | undefined, current: KeyValue | undefined) => boolean;

interface Comparing {
  readonly revision: number;
  readonly signal: AbortSignal;
  readonly compare: Compare;
}

function compareKeys(
  api: Pick<Api, "getAll">,
  keys: readonly ByteText[],
  { revision, signal, compare }: Comparing,
): Promise<boolean> {
  const entries = keys.map((key) => ({ key, value: undefined }));
  return inBatches(entries, async (batch) => {
    const names = batch.map(({ key }) => key);
    const [past, present] = await Promise.all([api.getAll(names, signal, revision), api.getAll(names, signal)]);
    return names.every((key, index) => compare(key, past[index], present[index]));
  });
}

async function compareRange(
  api: Pick<Api, "range">,
  range: KeyRange,
  { revision, signal, compare }: Comparing,
): Promise<boolean> {
  const [past, present] = [keysIn(api, range, revision, signal), keysIn(api, range, undefined, signal)];
  let [nextPast, nextPresent] = [(await past.next()).value, (await present.next()).value];
  // Both are in the order of their keys, so they are walked side by side.
  while (nextPast !== undefined || nextPresent !== undefined) {
    const [key = ""] = [nextPast, nextPresent].flatMap((entry) => entry?.key ?? []).sort();
    const old = nextPast?.key === key ? nextPast : undefined;
    const current = nextPresent?.key === key ? nextPresent : undefined;
    if (old !== undefined) nextPast = (await past.next()).value;
    if (current !== undefined) nextPresent = (await present.next()).value;
    if (!compare(key, old, current)) return false;
  }
  return true;
}

/** Returns false if it stopped early: `signal` was aborted, or one of the remaining keys has changed since the plan. */
export function writeRestore(
  api: Pick<Api, "putAll">,
  changes: readonly Restoration[],
  signal: AbortSignal,
): Promise<boolean> {
  return inBatches(changes, async (batch) => {
    const entries = batch.map(({ key, value, current }) => ({
      key,
      value,
      lease: "0",
      modRevision: current?.modRevision ?? 0,
    }));
    return !signal.aborted && api.putAll(entries);
  });
}
