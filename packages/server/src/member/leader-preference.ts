/**
 * The rules of `--leader-priority`, without clock or I/O: which voter should lead, and the pauses that keep a failing one
 * from being tried too often. docs/internals/preferred-leader.md gives the reasons.
 */

export const holdMs: number = 10 * 60_000;
const firstPauseMs = 10_000;
/** The pause of this attempt is the first that is longer than ten minutes. */
const longPauseAttempts = 7;
const calmMs = 24 * 3_600_000;
/** A member would have to fail for more than five years to get this far. */
const attemptsMax = 25;
/** It is far above any Raft term, and leaves room to count on exactly. */
const versionMax = 2 ** 48;

/** A time during which the leader does not hand over because of a priority. */
export interface Pause {
  /** Of two copies, the one with the higher version is the current one. */
  readonly version: number;
  /** Attempts since the last reset. */
  readonly attempts: number;
  /** It is negative once the pause has ended. */
  readonly remainingMs: number;
}

/** Pauses by member id. The one under `everyMember` is the hold after `move-leader`. */
export type PauseTable = ReadonlyMap<bigint, Pause>;

export const everyMember = 0n;
/** The pause under this id is the one between two takeovers. */
export const takeovers: bigint = 2n ** 64n - 1n;

/** The pauses that a member knows. Times are monotonic milliseconds. */
export class Pauses {
  readonly #pauses = new Map<bigint, Omit<Pause, "remainingMs"> & { readonly endMs: number }>();

  /** It is 0 when the member is not paused. */
  remainingMs(id: bigint, nowMs: number): number {
    return Math.max(0, (this.#pauses.get(id)?.endMs ?? nowMs) - nowMs);
  }

  /** Starts the pause that follows an attempt to make the member the leader, and returns its length. */
  attempted(id: bigint, nowMs: number): number {
    return this.#start(id, this.#attemptsOf(id, nowMs) + 1, nowMs);
  }

  /**
   * Starts the pause that follows a takeover, and returns its length. Only the first is short, so no ten minutes have more than
   * two takeovers. The old leader's priority is ignored for at least as long, because it could not be replaced again before.
   */
  tookOver(oldLeader: bigint, nowMs: number): number {
    const earlier = this.#attemptsOf(takeovers, nowMs);
    const attempts = earlier === 0 ? 1 : Math.max(earlier + 1, longPauseAttempts);
    this.#start(oldLeader, Math.max(this.#attemptsOf(oldLeader, nowMs) + 1, attempts, longPauseAttempts), nowMs);
    return this.#start(takeovers, attempts, nowMs);
  }

  #attemptsOf(id: bigint, nowMs: number): number {
    const last = this.#pauses.get(id);
    return last === undefined || nowMs - last.endMs >= calmMs ? 0 : last.attempts;
  }

  #start(id: bigint, attempts: number, nowMs: number): number {
    const pauseMs = firstPauseMs * 2 ** (attempts - 1);
    this.#pauses.set(id, { version: (this.#pauses.get(id)?.version ?? 0) + 1, attempts, endMs: nowMs + pauseMs });
    return pauseMs;
  }

  /** Ends the member's pause and forgets its attempts. */
  reset(id: bigint, nowMs: number): void {
    const last = this.#pauses.get(id);
    if (last !== undefined) this.#pauses.set(id, { version: last.version + 1, attempts: 0, endMs: nowMs });
  }

  /** Replaces the hold. The Raft term makes it win over earlier holds that this member has not heard of. */
  hold({ durationMs, term }: { readonly durationMs: number; readonly term: number }, nowMs: number): void {
    const version = Math.max((this.#pauses.get(everyMember)?.version ?? 0) + 1, term);
    this.#pauses.set(everyMember, { version, attempts: 0, endMs: nowMs + durationMs });
  }

  table(nowMs: number): PauseTable {
    return new Map([...this.#pauses].map(([id, { endMs, ...rest }]) => [id, { ...rest, remainingMs: endMs - nowMs }]));
  }

  /** Takes what is newer in another member's table, and drops the pauses of all but `memberIds`. */
  merge(table: PauseTable, memberIds: readonly bigint[], nowMs: number): void {
    for (const [id, pause] of table) {
      const { version, attempts, remainingMs } = pause;
      if (version <= (this.#pauses.get(id)?.version ?? 0) || !isPossible(id, pause)) continue;
      // A pause that ended more than a day ago means the same as one that ended a day ago.
      this.#pauses.set(id, { version, attempts, endMs: nowMs + Math.max(remainingMs, -calmMs) });
    }
    for (const id of this.#pauses.keys())
      if (id !== everyMember && id !== takeovers && !memberIds.includes(id)) this.#pauses.delete(id);
  }
}

/** Whether the rules can have led to this pause. Any other would spread to all voters, and could block handovers for good. */
function isPossible(id: bigint, { version, attempts, remainingMs }: Pause): boolean {
  const lengthMs = id === everyMember ? holdMs : firstPauseMs * 2 ** (attempts - 1);
  return version <= versionMax && attempts <= attemptsMax && remainingMs <= lengthMs;
}

/** The states in which a member is not chosen, as it reports them. */
export type UnfitState = "quarantined" | "defragmenting" | "stopping";

/** What a voter tells the leader about itself. */
export interface VoterReport {
  readonly unfit: UnfitState | undefined;
  readonly appliedIndex: number;
  /** The members from which it receives messages. */
  readonly hears: readonly bigint[];
}

/** Another voter, as the leader sees it. */
export interface Voter {
  readonly id: bigint;
  readonly priority: number;
  /** It has responded to a heartbeat within an election timeout. */
  readonly responds: boolean;
  /** It has stored what was committed half an election timeout ago, and has not reported that it applies late or is slow. */
  readonly keepsUp: boolean;
  /** Automatic membership means to remove it. */
  readonly isLeaving: boolean;
  /** The rest of its pause. */
  readonly pausedMs: number;
  /** It is undefined if the last request got no response. */
  readonly report: VoterReport | undefined;
}

/** Why the voter cannot take over now, or undefined if it is healthy. `voters` are all but the leader. */
export function obstacleOf(voter: Voter, voters: readonly Voter[]): string | undefined {
  const { report } = voter;
  if (report === undefined || !voter.responds) return "it does not respond";
  if (report.unfit !== undefined) return `it is ${report.unfit}`;
  if (voter.isLeaving) return "it is about to be removed";
  if (!voter.keepsUp) return "it lags behind the leader";
  const unheard = unheardBy(voter, voters);
  return unheard && `it is not connected to member ${unheard.id.toString(16)}`;
}

/** A voter that responds to the leader, and that is missing from this voter's report. */
function unheardBy({ id, report }: Voter, voters: readonly Voter[]): Voter | undefined {
  return report && voters.find((other) => other.id !== id && other.responds && !report.hears.includes(other.id));
}

/**
 * The successor for a handover that cannot wait. `voters` are in the order in which they would be chosen without
 * priorities, so the first is kept unless another is as good and ranks higher.
 */
export function successorAmong(voters: readonly Voter[]): Voter | undefined {
  const equallyGood = voters.filter(({ responds, keepsUp }, index) => index === 0 || (responds && keepsUp));
  return equallyGood.toSorted((a, b) => rankOf(b, voters) - rankOf(a, voters))[0];
}

/** The priority that counts in a handover that cannot wait. */
export function rankOf(voter: Voter, voters: readonly Voter[]): number {
  if (voter.isLeaving || voter.report?.unfit !== undefined) return -2;
  if (voter.pausedMs > 0) return -1;
  return unheardBy(voter, voters) === undefined ? voter.priority : 0;
}
