/** Asks the other members whether `--force-new-cluster` may act on a member without `--join`. */

import type { Member as ClusterMember } from "@etcd-ts/store";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { decideOnForce } from "./force-rules.js";
import { fetchClusters } from "./join.js";
import type { Identity } from "./open-log.js";
import { formQuorum, runningMembers } from "./running-members.js";
import { askStarting, type StartingRoute } from "./starting-route.js";

/** Resolves with whether the flag acts. `members` is the table in this member's database. */
export async function confirmForce(
  env: Env,
  config: MemberConfig,
  route: StartingRoute,
  own: Identity & { readonly members: readonly ClusterMember[] },
): Promise<boolean> {
  const others = own.members.filter(({ id }) => id !== own.memberId);
  if (others.length === 0) return true;
  const forcing = { instance: env.random.bytes(16).join("."), clusterId: String(own.clusterId) };
  await route.serve({ forcing });
  // Another member with the flag needs the time to see this one too.
  await new Promise<void>((resolve) => void env.clock.setTimer(config.electionMs, resolve));
  const isForcing = async ({ peerUrls }: ClusterMember): Promise<boolean> => {
    const theirs = (await askStarting(env.network, peerUrls, {}))?.forcing;
    return theirs?.clusterId === forcing.clusterId && theirs.instance !== forcing.instance;
  };
  const isAwayFrom = (members: readonly ClusterMember[]): Promise<boolean> =>
    isElsewhere(env, config, forcing.instance, members.find(({ id }) => id === own.memberId)?.peerUrls ?? []);
  const [areForcing, running, isAway] = await Promise.all([
    Promise.all(others.map(isForcing)),
    runningMembers(env, own, others),
    isAwayFrom(own.members),
  ]);
  // A member that was moved while it was down finds its new URLs only in the tables of the others.
  const listing = running.filter(({ members }) => members.some(({ id }) => id === own.memberId));
  if (isAway && (await Promise.all(listing.map(({ members }) => isAwayFrom(members)))).every(Boolean)) return true;
  const otherForcingUrl = others.find((_, at) => areForcing[at])?.peerUrls[0];
  // Members that have lost their data may have founded an empty cluster with the same ids, in which this one has never served.
  const hasServedIn = (members: readonly ClusterMember[]): boolean =>
    members.find(({ id }) => id === own.memberId)?.clientUrls.length !== 0;
  const related = running.filter(({ members }) => hasServedIn(members) || !hasServedIn(own.members));
  const facts = { hasQuorum: formQuorum(related, own.memberId), otherForcingUrl, isLeftOver: false };
  const names = running.map(({ name }) => name);
  const acts = decideOnForce(env.logger, facts, names);
  if (!acts) route.end();
  return acts;
}

/**
 * Whether this process runs on a copy, away from the URLs that the cluster has for its member. The advertised URLs alone do
 * not show that, because a member with data runs whatever they are.
 */
async function isElsewhere(
  env: Env,
  config: MemberConfig,
  instance: string,
  urls: readonly string[],
): Promise<boolean> {
  if (urls.length === 0) return false;
  const [starting, clusters] = await Promise.all([askStarting(env.network, urls, {}), fetchClusters(env, urls)]);
  if (starting?.forcing?.instance === instance) return false;
  return clusters.length > 0 || !config.initialAdvertisePeerUrls.some(({ text }) => urls.includes(text));
}
