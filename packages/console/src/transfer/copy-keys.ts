/**
 * Copies or renames a key or a folder. Every transaction compares the old and the new names with the preview, so nothing
 * is overwritten that the user has not seen. A key's new name is written in the transaction that deletes the old one.
 */

import { exceedsLimit, inBatches, keysIn } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import { type Api, type KeyValue, keyRange, prefixRange, type Unwritten } from "../gateway/api.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";

export type CopyMode = "copy" | "rename";

export interface CopySource {
  readonly kind: "key" | "folder";
  readonly name: ByteText;
}

export interface Copy {
  readonly from: KeyValue;
  readonly key: ByteText;
  readonly value: ByteText;
  /** What is overwritten. */
  readonly current: KeyValue | undefined;
}

export interface CopyPlan {
  readonly source: CopySource;
  readonly copies: readonly Copy[];
  /** At which the source was read. */
  readonly revision: number;
}

export type CopyRefusal = "empty" | "unnamed" | "overlap" | "tooLarge";

/** The plan is held in memory, with an estimate for each entry's objects. */
const planBytesMax = 256 * 1024 * 1024;
const entryBytes = 300;
/** A larger request may be cut off instead of refused, which would leave its outcome unknown. */
const atomicBytesMax = 1_400_000;
/** A key takes two comparisons, and a member allows 128 by default. */
const stepKeys = 50;

export async function planCopy(
  api: Pick<Api, "range" | "getAll">,
  source: CopySource,
  target: ByteText,
  signal: AbortSignal,
): Promise<CopyPlan | CopyRefusal> {
  const range = source.kind === "key" ? keyRange(source.name) : prefixRange(source.name);
  const { revision } = await api.range({ ...range, limit: 1, keysOnly: true }, signal);
  const sources: KeyValue[] = [];
  let bytes = 0;
  for await (const entry of keysIn(api, range, revision, signal)) {
    sources.push(entry);
    bytes += entryBytes + entry.key.length + entry.value.length;
    if (bytes > planBytesMax) return "tooLarge";
  }
  const renamed = ({ key }: KeyValue): ByteText => target + key.slice(source.name.length);
  const oldNames = new Set(sources.map(({ key }) => key));
  if (sources.length === 0) return "empty";
  if (sources.some((entry) => renamed(entry) === "")) return "unnamed";
  if (sources.some((entry) => oldNames.has(renamed(entry)))) return "overlap";
  const copies: Copy[] = [];
  const targets = sources.map((from) => ({ from, key: renamed(from), value: from.value }));
  const fits = await inBatches(
    targets,
    async (step) => {
      const currents = await api.getAll(
        step.map(({ key }) => key),
        signal,
      );
      copies.push(...step.map((copy, index) => ({ ...copy, current: currents[index] })));
      bytes += currents.reduce((sum, current) => sum + (current?.value.length ?? 0), 0);
      return bytes <= planBytesMax;
    },
    stepKeys,
  );
  return fits ? { source, copies, revision } : "tooLarge";
}

/** Nothing is written unless the result is `written`. The member's limits are not known, so it is left to refuse. */
export async function copyAtomically(
  api: Pick<Api, "putAll">,
  { source, copies, revision }: CopyPlan,
  mode: CopyMode,
): Promise<"written" | "changed" | "tooLarge"> {
  const bytes = copies.reduce(
    (sum, { from, key, value }) => sum + 2 * (from.key.length + key.length + 20) + value.length,
    0,
  );
  if (copies.length > 1 && bytes > atomicBytesMax) return "tooLarge";
  // A key that has been added to the folder would be left behind.
  const folder = source.kind === "folder" ? { range: prefixRange(source.name), revision } : undefined;
  try {
    return (await writeCopies(api, copies, mode, folder)) ? "written" : "changed";
  } catch (error) {
    if (copies.length > 1 && !isOutcomeUnknown(error) && exceedsLimit(error)) return "tooLarge";
    throw error;
  }
}

/** Returns false if it stopped early: `signal` was aborted, or one of the remaining keys has changed since the plan. */
export function copyInSteps(
  api: Pick<Api, "putAll">,
  { copies }: CopyPlan,
  { mode, signal }: { readonly mode: CopyMode; readonly signal: AbortSignal },
  onProgress: (count: number) => void,
): Promise<boolean> {
  const write = async (step: readonly Copy[], doneCount: number): Promise<boolean> => {
    if (signal.aborted || !(await writeCopies(api, step, mode, undefined))) return false;
    onProgress(doneCount + step.length);
    return true;
  };
  return inBatches(copies, write, stepKeys);
}

function writeCopies(
  api: Pick<Api, "putAll">,
  copies: readonly Copy[],
  mode: CopyMode,
  folder: Unwritten | undefined,
): Promise<boolean> {
  const sources = copies.map(({ from }) => from);
  const puts = copies.map(({ from, key, value, current }) => ({
    ...{ key, value, lease: from.lease },
    modRevision: current?.modRevision ?? 0,
  }));
  if (mode === "copy") return api.putAll(puts, { unchanged: sources, unwritten: folder });
  return api.putAll([...puts, ...sources.map((from) => ({ ...from, value: undefined }))], { unwritten: folder });
}
