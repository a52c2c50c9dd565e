/** Decides which states a time may mean when the clock that noted the times was set back. Everything here is pure. */

import { comparePlaces } from "./backup-file.js";

/** The cluster had reached a position by a time. */
export interface Stamp {
  readonly timeMs: number;
  readonly index: number;
  readonly revision: number;
  /** The time in a file's name, which may be well after the position was reached. Others are the member's own, and prompt. */
  readonly isOfFile: boolean;
  /** The member was catching up. */
  readonly isLate?: boolean | undefined;
}

/** Times are noted once a second, so a smaller step changes nothing. */
const stepMsMin = 1000;
const unseenMsMax = 3_600_000;

/** One stamp for each period in which the clock may have shown the time: the last one that is not after it. Oldest first. */
export function candidatesAt(stamps: readonly Stamp[], timeMs: number): readonly Stamp[] {
  const runs = runsOf(stamps);
  const shown = runs.map((run, i) => {
    const endMs = run.reduce((latest, stamp) => Math.max(latest, stamp.timeMs), 0);
    const nextMs = runs[i + 1]?.[0]?.timeMs;
    // The clock went on for an unknown time after the run's last change. It is taken to be as long as the step that shows.
    if (nextMs !== undefined && timeMs > endMs + Math.min(unseenMsMax, endMs - nextMs)) return undefined;
    return run.findLast((stamp) => stamp.timeMs <= timeMs);
  });
  // The clock may also have shown the time before the first stamp of an earlier run, which then stands for that period.
  const lastShown = shown.findLastIndex((stamp) => stamp !== undefined);
  const isJustBefore = (first: Stamp): boolean => timeMs < first.timeMs && first.timeMs - timeMs <= unseenMsMax;
  const candidates = runs.slice(0, lastShown + 1).flatMap((run, i) => shown[i] ?? run.slice(0, 1).filter(isJustBefore));
  return candidates.filter(
    (stamp, i) => stamp.index !== candidates[i - 1]?.index || stamp.revision !== candidates[i - 1]?.revision,
  );
}

/**
 * For files that the stamps leave out, such as one that repeats what a chain has: whether its time can be believed. It cannot if
 * it is not after `timeMs` although an earlier position was reached after that, so that its writer's clock was behind.
 */
export function believableAt(
  stamps: readonly Stamp[],
  timeMs: number,
): (file: Pick<Stamp, "index" | "revision" | "timeMs">) => boolean {
  const [firstLater] = stamps.filter((stamp) => stamp.timeMs > timeMs).sort(comparePlaces);
  const known = new Set(stamps.filter(({ isOfFile }) => isOfFile).map((stamp) => `${stamp.revision} ${stamp.timeMs}`));
  return (file) =>
    file.timeMs > timeMs ||
    firstLater === undefined ||
    comparePlaces(file, firstLater) <= 0 ||
    known.has(`${file.revision} ${file.timeMs}`);
}

/**
 * Polled stamps have only a lower bound of the index, so a later one may sort before another writer's stamp of the same revision,
 * as if the clock had been set back. Returns them with the highest index that their revision is known to have had by their time.
 */
export function withRaisedIndexes(polled: readonly Stamp[], others: readonly Stamp[]): readonly Stamp[] {
  const byRevision = new Map<number, Stamp[]>(polled.map(({ revision }) => [revision, []]));
  for (const stamp of [...polled, ...others]) byRevision.get(stamp.revision)?.push(stamp);
  return polled.map((stamp) => {
    const earlier = byRevision.get(stamp.revision)?.filter(({ timeMs }) => timeMs <= stamp.timeMs) ?? [];
    return { ...stamp, index: earlier.reduce((highest, { index }) => Math.max(highest, index), stamp.index) };
  });
}

/** Splits the stamps, in the order of their positions, wherever the time goes back. */
function runsOf(stamps: readonly Stamp[]): readonly (readonly Stamp[])[] {
  const ordered = stamps.toSorted((a, b) => comparePlaces(a, b) || a.timeMs - b.timeMs || +b.isOfFile - +a.isOfFile);
  const runs: Stamp[][] = [];
  let latest = { promptMs: Number.POSITIVE_INFINITY, anyMs: Number.POSITIVE_INFINITY };
  for (const stamp of ordered) {
    const { timeMs, isOfFile } = stamp;
    if (timeMs + stepMsMin < (isOfFile ? latest.anyMs : latest.promptMs)) {
      runs.push([]);
      latest = { promptMs: 0, anyMs: 0 };
    }
    runs.at(-1)?.push(stamp);
    latest = { promptMs: Math.max(latest.promptMs, isOfFile ? 0 : timeMs), anyMs: Math.max(latest.anyMs, timeMs) };
  }
  return runs;
}
