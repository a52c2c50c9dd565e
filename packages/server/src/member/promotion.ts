/**
 * Making a learner a voter: only the leader knows whether it has caught up, so other members forward the request.
 *
 * Source: etcd server/etcdserver/server.go PromoteMember, promoteMember, mayPromoteMember.
 */

import { isLearnerReady, promoteMemberChange, refusePromote } from "@etcd-ts/store";
import type { ConfChangeOutcome } from "../consensus/applier.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { plainStatusOf, type Refusal } from "../refusal.js";
import type { Member } from "./member.js";
import type { Promoted, Promotion } from "./member-parts.js";

/** What the leader needs of itself to promote a learner. */
export type PromotingMember = Pick<
  Member,
  | "connections"
  | "hasHeardFrom"
  | "isLeader"
  | "memberId"
  | "membership"
  | "metrics"
  | "proposeConfChange"
  | "raftStatus"
>;
/** What any member needs to handle a promotion request. */
export type AskedMember = PromotingMember & Pick<Member, "forwardPromotion" | "waitApplied">;

const appliedWaitMs = 1000;

export interface PromotionOptions {
  readonly strictReconfigCheck: boolean;
}

/** Calls `done` once the learner votes, or cannot. Returns a function that gives up the wait. */
export function promoteMember(
  member: AskedMember,
  promotion: Promotion,
  options: PromotionOptions,
  done: (result: Promoted) => void,
): () => void {
  let cancel: (() => void) | undefined;
  let cancelled = false;
  member.waitApplied(appliedWaitMs, (reached) => {
    if (cancelled) return;
    if (!reached) return done({ refusal: "timeoutWaitAppliedIndex" });
    if (!member.isLeader) {
      return member.forwardPromotion(promotion, (result) => {
        count(member.metrics, "refusal" in result ? result.refusal : undefined);
        done(result);
      });
    }
    cancel = promoteHere(member, promotion.id, options, (refusal) => {
      done(refusal === undefined ? { members: member.membership.members() } : { refusal });
    });
  });
  return () => {
    cancelled = true;
    cancel?.();
  };
}

/** Runs on the leader. `done` gets a refusal, or undefined once the learner votes. */
export function promoteHere(
  member: PromotingMember,
  id: bigint,
  options: PromotionOptions,
  done: (refusal: Refusal | undefined) => void,
): () => void {
  const end = (outcome: ConfChangeOutcome): void => {
    const refusal = outcome.kind === "refused" ? outcome.reason : undefined;
    count(member.metrics, refusal);
    done(refusal);
  };
  return member.proposeConfChange(promoteMemberChange(id), end, () => refusalHere(member, id, options));
}

function count(metrics: MemberMetrics, refusal: Refusal | undefined): void {
  if (refusal === undefined) metrics.learnerPromoteSuccesses++;
  else metrics.learnerPromoteFailures.with(plainStatusOf(refusal).message).value++;
}

function refusalHere(member: PromotingMember, id: bigint, options: PromotionOptions): Refusal | undefined {
  // Only a leader knows the learner's progress.
  if (!member.isLeader) return "leaderChanged";
  const { progress } = member.raftStatus();
  const learner = progress.find((one) => one.id === id);
  const leader = progress.find((one) => one.id === member.memberId);
  if (learner === undefined || leader === undefined) return "memberNotFound";
  if (!learner.isLearner) return "memberNotLearner";
  // In an idle cluster the log of a dead learner stays complete. Raft clears `recentActive` at each check of the quorum.
  const isAlive = member.connections.isActive(id) && (learner.recentActive || member.hasHeardFrom(id));
  if (!isAlive || !isLearnerReady(learner.match, leader.match)) return "learnerNotReady";
  return options.strictReconfigCheck ? refusePromote(member.membership.members()) : undefined;
}
