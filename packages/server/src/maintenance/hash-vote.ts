/**
 * Decides from the members' hashes of the same revisions which of them hold wrong data. A hash is right when a majority
 * of all voters have it, whether or not the leader is among them. Learners are judged but do not vote: their data is a
 * copy of one leader's.
 */

/** A hash, or "ahead" for a member that has revisions which the leader says were never committed. */
export type Opinion = number | "ahead";

export interface Verdict {
  /** The members that differ from the majority; undefined while no opinion has a majority. */
  readonly wrong: readonly bigint[] | undefined;
  /** Voters differ from each other. */
  readonly isSplit: boolean;
}

/** `opinions`: of the members that could be compared. */
export function judge(opinions: ReadonlyMap<bigint, Opinion>, voters: readonly bigint[]): Verdict {
  const votes = new Map<Opinion, number>();
  for (const id of voters) {
    const opinion = opinions.get(id);
    if (opinion !== undefined) votes.set(opinion, (votes.get(opinion) ?? 0) + 1);
  }
  const right = [...votes].find(([, count]) => count > voters.length / 2)?.[0];
  const wrong = right === undefined ? undefined : [...opinions.keys()].filter((id) => opinions.get(id) !== right);
  return { wrong, isSplit: votes.size > 1 };
}
