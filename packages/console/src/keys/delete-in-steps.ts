import { keysIn } from "@etcd-ts/ctl/transfer";
import { after } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Api } from "../gateway/api.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";
import type { Undo } from "../transfer/undo.js";

export interface Deleted {
  readonly count: number;
  /** `overtaken`: somebody wrote into what was left. */
  readonly state: "running" | "done" | "overtaken";
  /** It also covers a step whose outcome is unknown. */
  readonly undo: Undo | undefined;
}

/** Keys to a transaction: one that deletes a million keeps all other writers waiting. */
const stepKeys = 1000;

/** Deletes the range, as it was at `revision`, from its first key to its last. Returns whether all of it was deleted. */
export async function deleteInSteps(
  api: Pick<Api, "range" | "deleteRange">,
  range: KeyRange,
  { revision, signal }: { readonly revision: number; readonly signal: AbortSignal },
  report: (deleted: Deleted) => void,
): Promise<boolean> {
  let count = 0;
  let undo: Undo | undefined;
  const reach = (state: Deleted["state"]): boolean => {
    report({ count, state, undo });
    return state === "done";
  };
  const cover = (step: KeyRange, before: number): void => {
    undo = { revision: undo?.revision ?? before, scope: { kind: "deleted", range: step } };
  };
  while (!signal.aborted) {
    const page = await api.range({ ...range, limit: stepKeys, keysOnly: true }, signal);
    const last = page.kvs.at(-1);
    if (last === undefined) return reach("done");
    const step = { start: range.start, end: page.more ? after(last.key) : range.end };
    const removed = await api.deleteRange(step, revision).catch((error: unknown) => {
      if (isOutcomeUnknown(error)) cover(step, page.revision);
      reach("running");
      throw error;
    });
    if (removed === undefined) return reach("overtaken");
    count += removed.count;
    if (removed.count > 0) cover(step, removed.revision - 1);
    if (!page.more) return reach("done");
    reach("running");
  }
  return false;
}

/** A range of keys without their values has no leases, so a large folder is not counted. */
const scannedKeysMax = 2000;
const scannedBytesMax = 8 * 1024 * 1024;

/** The number of keys with a lease; undefined if the range is too large to tell. */
export async function countLeased(
  api: Pick<Api, "range">,
  range: KeyRange,
  { count, revision }: { readonly count: number; readonly revision: number },
  signal: AbortSignal,
): Promise<number | undefined> {
  if (count > scannedKeysMax) return undefined;
  let [leasedCount, bytes] = [0, 0];
  for await (const { value, lease } of keysIn(api, range, revision, signal)) {
    if (lease !== "0") leasedCount++;
    bytes += value.length;
    if (bytes > scannedBytesMax) return undefined;
  }
  return leasedCount;
}
