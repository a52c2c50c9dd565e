/**
 * Decides from the members' hashes of the same revisions which of them hold wrong data. A hash is right when it has more
 * than half of the votes, whether or not the leader is behind it.
 *
 * - Each voter has one vote, also while it does not respond. One that reports its data as damaged has none.
 * - Voters whose data were copied from each other while unconfirmed have one vote together.
 * - A single vote decides only when it is known to be the only version that is left. So a sole voter outvotes no learner.
 * - Learners are judged but do not vote.
 */

import type { Standing } from "../quarantine/data-state.js";

export interface Ballot {
  /** "ahead": it has revisions which the leader says were never committed. "damaged": it gives no hash. */
  readonly opinion: number | "ahead" | "damaged";
  readonly standing?: Standing | undefined;
}

export interface Verdict {
  /** The members that differ from the majority; undefined while no opinion has a majority. */
  readonly wrong: readonly bigint[] | undefined;
  /** The votes of the majority; 0 without one. */
  readonly votes: number;
  /** Voters differ from each other. */
  readonly isSplit: boolean;
}

export interface VotingMember {
  readonly id: bigint;
  readonly isLearner: boolean;
}

/** `ballots` come from the members that could be compared, or have said that they are damaged. */
export function judge(ballots: ReadonlyMap<bigint, Ballot>, members: readonly VotingMember[]): Verdict {
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  const cast = [...ballots].filter(([, { opinion }]) => opinion !== "damaged");
  const ofVoters = cast.filter(([id]) => voters.includes(id));
  const tally = [...new Set(ofVoters.map(([, { opinion }]) => opinion))].map((opinion) => ({
    opinion,
    votes: independentVotes(ofVoters.filter(([, ballot]) => ballot.opinion === opinion)),
  }));
  const total = tally.reduce((sum, { votes }) => sum + votes, voters.filter((id) => !ballots.has(id)).length);
  const majority = tally.find(({ votes }) => votes > total / 2);
  const isSplit = tally.length > 1;
  const undecided = { wrong: undefined, votes: 0, isSplit };
  if (majority === undefined) return undecided;
  const wrong = cast.filter(([, { opinion }]) => opinion !== majority.opinion).map(([id]) => id);
  const isOnlyVersion =
    wrong.length === 0 &&
    members.every(({ id }) => ballots.has(id) && ballots.get(id)?.standing?.keepsOtherVersion !== true);
  return majority.votes > 1 || isOnlyVersion ? { wrong, votes: majority.votes, isSplit } : undecided;
}

/** The number of groups, where members that name each other or the same third are one group. */
function independentVotes(ballots: readonly (readonly [bigint, Ballot])[]): number {
  let groups: (readonly string[])[] = [];
  for (const [id, { standing }] of ballots) {
    const names = [id.toString(16), ...(standing?.sharesVoteWith ?? [])];
    const joined = groups.filter((group) => group.some((name) => names.includes(name)));
    groups = [...groups.filter((group) => !joined.includes(group)), [...names, ...joined.flat()]];
  }
  return groups.length;
}
