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
/** A clock beyond the year 2112 is wrong, and would leave too few revisions below 2^53. */
const clockRevisionMax = 2 ** 52;
/** The jump without a usable clock. A restore makes the same. */
const revisionStep = 1_000_000_000;
/** A survivor without pre-vote raises its term at each election timeout, until it has the source's data. */
const raftStep = 1000;

/** `highest` has the highest numbers that are known to be used. `clocksMs` are the Unix times of several machines. */
export function jumpFrom(highest: Position, clocksMs: readonly number[]): Position {
  const micros = Math.max(0, ...clocksMs.map((ms) => Math.floor(ms) * 1000).filter((each) => each < clockRevisionMax));
  const revision = micros >= highest.revision + clockLeadMin ? micros : highest.revision + revisionStep;
  return {
    revision,
    // Backups recognise a jump by having more revisions than entries, and so report no gap.
    index: Math.max(Math.floor(revision / 2), highest.index + raftStep),
    term: Math.max(Math.floor(micros / 1_000_000), highest.term + raftStep),
  };
}
