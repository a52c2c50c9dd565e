/**
 * Where a recovered cluster goes on. No survivor knows how far the lost members had come, nor whether one of them was the
 * source of an earlier recovery. So the numbers come from the clock: a cluster makes fewer than a million revisions a second.
 */

export interface Position {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
}

/** The clock must be a second ahead of the revision to be of use. */
const clockLeadMin = 1_000_000;
/** The beginning of 2020. Peers of all releases read at most 15 digits of a revision or an index, and Unix microseconds have 16. */
const epochMs = 1_577_836_800_000;
/** A clock beyond the year 2048 is not used, because it would leave too few revisions of 15 digits. */
const clockRevisionMax = 9e14;
/** The jump without a usable clock. A restore makes the same. */
const revisionStep = 1_000_000_000;
/** A survivor without pre-vote raises its term at each election timeout, until it has the source's data. */
const raftStep = 1000;

/** `highest` has the highest numbers that are known to be used. `clocksMs` are the Unix times of several machines. */
export function jumpFrom(highest: Position, clocksMs: readonly number[]): Position {
  const micros = Math.max(
    0,
    ...clocksMs.map((ms) => Math.floor(ms - epochMs) * 1000).filter((each) => each < clockRevisionMax),
  );
  const revision = micros >= highest.revision + clockLeadMin ? micros : highest.revision + revisionStep;
  return {
    revision,
    // Backups recognise a jump by having more revisions than entries, and so report no gap.
    index: Math.max(Math.floor(revision / 2), highest.index + raftStep),
    term: Math.max(Math.floor(micros / 1_000_000), highest.term + raftStep),
  };
}
