/**
 * A plan that is found at the start of a process may be old. Its premise was that the other members are lost, so they are asked
 * again.
 */

import type { Member as ClusterMember } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { Env } from "../env.js";
import { withAdvice } from "../storage/recovery-advice.js";
import { formQuorum, type RunningMember, runningMembers } from "./running-members.js";
import type { StoredPlan } from "./stored-plan.js";

type AskingEnv = Pick<Env, "clock" | "logger" | "network">;

/** Members that boot together with the source get this many election timeouts to open their data. */
const roundCount = 3;

export interface PlanSituation {
  /** The source's table, which still has the lost members. */
  readonly members: readonly ClusterMember[];
  /** The source's data have been changed, so it can no longer be a member of the old cluster. */
  readonly hasBegun: boolean;
  readonly electionMs: number;
}

/** Returns why a plan that has not begun must be dropped. Rejects with `BootstrapError` if one that has begun would split the cluster. */
export async function objectionToPlan(
  env: AskingEnv,
  plan: StoredPlan,
  { members, hasBegun, electionMs }: PlanSituation,
): Promise<string | undefined> {
  if (plan.restore !== undefined) return undefined;
  if (plan.isForced === true && !hasBegun) return "--force-new-cluster decides anew at each start";
  const own = { clusterId: BigInt(plan.clusterId), memberId: BigInt(plan.source) };
  for (let round = 0; round < roundCount; round++) {
    if (round > 0) await new Promise<void>((resolve) => void env.clock.setTimer(electionMs, resolve));
    const running = await runningMembers(env, own, members);
    if (hasBegun && formQuorum(running)) throw halfDone(running);
    const objection = hasBegun ? undefined : objectionOf(plan, running);
    if (objection !== undefined) return objection;
  }
  return undefined;
}

function objectionOf({ kept, source }: StoredPlan, running: readonly RunningMember[]): string | undefined {
  const returned = running.filter(({ id }) => !kept.includes(String(id)));
  if (returned.length > 0) return `members that it would remove are running: ${namesOf(returned)}`;
  const gone = running.filter(
    (each) => each.hasLeader === true || !each.members.some(({ id }) => String(id) === source),
  );
  return gone.length > 0 ? `the cluster has gone on without this member, at ${namesOf(gone)}` : undefined;
}

function halfDone(running: readonly RunningMember[]): BootstrapError {
  const finding = `this member was stopped in the middle of a recovery, and a quorum of its old cluster runs again: ${namesOf(running)}`;
  const advice =
    'replace this member ("etcdctl member replace"); to finish the recovery instead, and lose the writes of those members, stop them first';
  return new BootstrapError(withAdvice(finding, advice));
}

function namesOf(members: readonly RunningMember[]): string {
  return members.map(({ name }) => name).join(", ");
}
