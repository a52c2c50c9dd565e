/** Asks the members of a table whether they run, before this member takes part in anything. Go etcd responds too. */

import type { Member as ClusterMember } from "@etcd-ts/store";
import { probePeer } from "../cluster-report/survey.js";
import type { Env } from "../env.js";
import { type ExistingCluster, fetchClusters } from "./join.js";

export interface RunningMember extends ExistingCluster {
  readonly id: bigint;
  readonly name: string;
  readonly isQuarantined: boolean;
  /** Go etcd does not say. */
  readonly hasLeader: boolean | undefined;
}

type AskingEnv = Pick<Env, "logger" | "network">;

/** Those of `members` that respond as members of the cluster, and those that only their tables list. It never rejects. */
export async function runningMembers(
  env: AskingEnv,
  { clusterId, memberId }: { readonly clusterId: bigint; readonly memberId: bigint },
  members: readonly ClusterMember[],
): Promise<readonly RunningMember[]> {
  const askAll = async (asked: readonly ClusterMember[]): Promise<readonly RunningMember[]> =>
    (await Promise.all(asked.filter(({ id }) => id !== memberId).map((each) => ask(env, clusterId, each)))).flat();
  const known = await askAll(members);
  const listed = new Map(known.flatMap((each) => each.members).map((member) => [member.id, member]));
  const further = [...listed.values()].filter(({ id }) => !known.some((each) => each.id === id));
  const isAsked = ({ id, peerUrls }: ClusterMember): boolean =>
    members.some((each) => each.id === id && each.peerUrls.join() === peerUrls.join());
  return [...known, ...(await askAll(further.filter((member) => !isAsked(member))))];
}

/** Whether the intact members that run are a majority of the voters in any of their tables, together with `helperId`. */
export function formQuorum(running: readonly RunningMember[], helperId?: bigint): boolean {
  const intactIds = running.filter(({ isQuarantined }) => !isQuarantined).map(({ id }) => id);
  return running.some(({ members }) => {
    const voterIds = members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
    const count = voterIds.filter((id) => intactIds.includes(id)).length;
    return count > 0 && count + Number(voterIds.some((id) => id === helperId)) > voterIds.length / 2;
  });
}

async function ask(env: AskingEnv, clusterId: bigint, member: ClusterMember): Promise<readonly RunningMember[]> {
  const [clusters, probe] = await Promise.all([fetchClusters(env, member.peerUrls), probePeer(env.network, member)]);
  const cluster = clusters.find((each) => each.clusterId === clusterId);
  if (cluster === undefined) return [];
  const { view } = probe;
  const state = { isQuarantined: view?.isQuarantined === true, hasLeader: view && view.leader !== "0" };
  return [{ ...cluster, ...state, id: member.id, name: member.name }];
}
