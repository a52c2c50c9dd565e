import { after } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Api } from "../gateway/api.js";

export interface Deleted {
  readonly count: number;
  /** `overtaken`: somebody wrote into what was left. */
  readonly state: "running" | "done" | "overtaken";
}

/** Keys to a transaction: one that deletes a million keeps all other writers waiting. */
const stepKeys = 1000;

/** Deletes the range, as it was at `revision`, from its first key to its last. Returns whether all of it was deleted. */
export async function deleteInSteps(
  api: Api,
  range: KeyRange,
  { revision, signal }: { readonly revision: number; readonly signal: AbortSignal },
  report: (deleted: Deleted) => void,
): Promise<boolean> {
  let count = 0;
  const end = (state: Deleted["state"]): boolean => {
    report({ count, state });
    return state === "done";
  };
  while (!signal.aborted) {
    const { kvs, more } = await api.range({ ...range, limit: stepKeys, keysOnly: true }, signal);
    const last = kvs.at(-1);
    if (last === undefined) return end("done");
    const step = { start: range.start, end: more ? after(last.key) : range.end };
    const removed = await api.deleteRange(step, revision);
    if (removed === undefined) return end("overtaken");
    count += removed;
    if (!more) return end("done");
    report({ count, state: "running" });
  }
  return false;
}
