/**
 * Where a cluster goes on after a recovery, a forced start, a restore or a salvage. Nobody knows how far the lost cluster had
 * come, nor whether it had jumped itself. So the numbers come from the clock, in tens of microseconds: averaged since its
 * last jump, a cluster makes fewer than 100,000 revisions a second. See docs/internals/recovery.md.
 */

export interface Position {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
}

/** The beginning of 2020. */
const epochMs = 1_577_836_800_000;
/** Lua prints 14 digits of a number, so clients such as Apache APISIX misread a revision from here on. */
const longRevision = 1e14;
/** A clock beyond May 2051 is not used, because it would leave too few revisions of 14 digits, or of the 15 that peers read. */
const elapsedMsMax = 0.99e12;
/** The least jump, as a time. It covers a clock that is only just ahead of the one that made the last jump. */
const jumpMsMin = 1000;
/** The jump if no clock is ahead of the revision. */
const revisionStep = 1_000_000_000;
/** A survivor without pre-vote raises its term at each election timeout, until it has the source's data. */
const raftStep = 1000;

/** `highest` is the highest revision that is known to be used. `clocksMs` are the Unix times of one or more machines. */
export function revisionAbove(highest: number, clocksMs: readonly number[]): number {
  // A cluster that is beyond 14 digits has jumped in microseconds, and has to go on in them.
  const perMs = highest < longRevision ? 100 : 1000;
  const byClock = elapsedMs(clocksMs) * perMs;
  return byClock >= highest ? Math.max(byClock, highest + jumpMsMin * perMs) : highest + revisionStep;
}

/** Like `revisionAbove`, with a place in the Raft log that is far ahead of every other log. */
export function jumpFrom(highest: Position, clocksMs: readonly number[]): Position {
  const revision = revisionAbove(highest.revision, clocksMs);
  return {
    revision,
    // Backups recognise a jump by having more revisions than entries, and so report no gap.
    index: Math.max(Math.floor(revision / 2), highest.index + raftStep),
    term: Math.max(Math.floor(elapsedMs(clocksMs) / 1000), highest.term + raftStep),
  };
}

/** By the latest of the clocks that can be right. It is 0 without any. */
function elapsedMs(clocksMs: readonly number[]): number {
  const elapsed = clocksMs.map((ms) => Math.floor(ms - epochMs));
  return Math.max(0, ...elapsed.filter((ms) => ms < elapsedMsMax));
}
