/** What members that work do not agree on: their revisions, their peers, their certificates and the time. */

import type { ClusterState, ReportedMember } from "./cluster-state.js";
import { linkOf, type Watched } from "./progress.js";
import type { CertificateFault, Position } from "./progress-view.js";

export type Disagreement =
  /** `members` have lower revisions than `ahead` at the same index. */
  | { readonly kind: "diverged"; readonly members: readonly ReportedMember[]; readonly ahead: ReportedMember }
  /** Members of another cluster take the leader `member` for their peer. `isFounder`: it has probably replaced that peer. */
  | {
      readonly kind: "calledByStrangers";
      readonly member: ReportedMember;
      readonly callers: number;
      readonly requests: number;
      readonly isFounder: boolean;
    }
  /** The TLS connections from `member` to `peer` fail. */
  | {
      readonly kind: "certificateRefused";
      readonly member: ReportedMember;
      readonly peer: ReportedMember;
      readonly fault?: CertificateFault | undefined;
    }
  /** The clock of `member` is ahead of that of `peer`, or behind if `seconds` is negative. */
  | {
      readonly kind: "clockApart";
      readonly member: ReportedMember;
      readonly peer: ReportedMember;
      readonly seconds: number;
    };

/** As for the log's "prober found high clock drift". */
const clockOffsetSecondsMax = 1;
/** The term of a cluster's first leader. */
const firstTerm = 2;

export function divergedFindings({ members }: ClusterState): readonly Disagreement[] {
  const all = members.flatMap((member): Watched | readonly Watched[] => {
    const { progress, isQuarantined } = member.probe.view ?? {};
    return progress === undefined || isQuarantined ? [] : { member, progress };
  });
  const [most] = all
    .map((one) => ({ ahead: one.member, members: all.filter((other) => lacksWrites(other, one)) }))
    .sort((a, b) => b.members.length - a.members.length);
  if (most === undefined || most.members.length === 0) return [];
  return [{ kind: "diverged", ahead: most.ahead, members: most.members.map(({ member }) => member) }];
}

/** Within one history, a later index never has an earlier revision. Two samples of each member must show that. */
function lacksWrites(one: Watched, other: Watched): boolean {
  if (one === other) return false;
  const [own, others] = [one.progress.positions, other.progress.positions];
  const lacks = (a: Position, b: Position): boolean => a[0] >= b[0] && a[1] < b[1];
  return (
    own.filter((a) => others.some((b) => lacks(a, b))).length >= 2 &&
    others.filter((b) => own.some((a) => lacks(a, b))).length >= 2
  );
}

/**
 * Any member of another cluster may have a wrong address, so callers count only if they are as many as the voters. A new
 * cluster of one, which several have called since its first moment, stands where their peer was.
 */
export function strangerFindings({ members, outsiders = [] }: ClusterState): readonly Disagreement[] {
  const voters = members.filter(({ isLearner }) => !isLearner).length;
  const known = [...members, ...outsiders.filter(({ isLearner }) => isLearner)].map(({ id }) => id);
  return members.flatMap((member): readonly Disagreement[] => {
    const { progress, leader, term = 0 } = member.probe.view ?? {};
    if (progress?.strangers === undefined || leader !== member.id) return [];
    const { memberIds, requests, isSinceStart } = progress.strangers;
    const callers = memberIds.filter((id) => !known.includes(id)).length;
    const isFounder = members.length === 1 && callers > 1 && isSinceStart && term <= firstTerm;
    return callers < voters ? [] : [{ kind: "calledByStrangers", member, callers, requests, isFounder }];
  });
}

/** A pair is named once for each cause. A direction whose cause is known comes before one whose cause is not. */
export function certificateFindings({ members }: ClusterState): readonly Disagreement[] {
  const isRefused = (from: ReportedMember, to: ReportedMember): boolean =>
    to.probe.kind !== "unstarted" && linkOf(from, to)?.isCertificateRefused === true;
  const isRepeated = (member: ReportedMember, peer: ReportedMember): boolean => {
    if (!isRefused(peer, member)) return false;
    const [fault, reverse] = [linkOf(member, peer)?.certificateFault, linkOf(peer, member)?.certificateFault];
    if ((fault === undefined) !== (reverse === undefined)) return fault === undefined;
    const isSame = fault === undefined || (fault.reason === reverse?.reason && fault.owner !== reverse.owner);
    return isSame && members.indexOf(peer) < members.indexOf(member);
  };
  return members.flatMap((member) =>
    members
      .filter((peer) => isRefused(member, peer) && !isRepeated(member, peer))
      .map(
        (peer): Disagreement => ({
          kind: "certificateRefused",
          member,
          peer,
          fault: linkOf(member, peer)?.certificateFault,
        }),
      ),
  );
}

/** Names the member that differs from the most others. */
export function clockFindings({ members }: ClusterState): readonly Disagreement[] {
  const [worst] = members
    .map((member) =>
      members.flatMap((peer): readonly Disagreement[] => {
        const seconds = linkOf(peer, member)?.clockOffsetSeconds ?? -(linkOf(member, peer)?.clockOffsetSeconds ?? 0);
        return Math.abs(seconds) > clockOffsetSecondsMax ? [{ kind: "clockApart", member, peer, seconds }] : [];
      }),
    )
    .sort((a, b) => b.length - a.length);
  return worst?.slice(0, 1) ?? [];
}
