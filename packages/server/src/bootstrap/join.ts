/**
 * Joining a cluster that exists: the members it has are asked for the member table, in which this member must have been
 * added before.
 *
 * Source: etcd server/etcdserver/bootstrap.go bootstrapExistingClusterNoWAL, cluster_util.go, membership/cluster.go
 * ValidateClusterAndAssignIDs.
 */

import { decodeUtf8 } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import type { InitialCluster, Member } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import { difference, isSameText } from "../config/peer-urls.js";
import type { Env } from "../env.js";
import { hexId, parseHexId } from "../peers/identity.js";
import { parseMembers } from "../peers/member-list.js";
import { restoreHeader } from "../peers/restore-id.js";
import { replaceOrRestore, upgradeFirst, withAdvice } from "../storage/recovery-advice.js";
import { isUnsupportedPeer, serverVersion } from "../version.js";

/** The cluster as one of its members described it. */
export interface ExistingCluster {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  /** See peers/restore-id.ts. */
  readonly restoreId?: string | undefined;
}

const timeoutMs = 10_000;
/** Source: etcd config.go BootstrapTimeoutEffective. */
const bootstrapTimeoutMs = 1000;
const surveyTimeoutMs = 2000;
const responseBytesMax = 16 * 1024 * 1024;

/** A member that waits for a majority of the restored members sends this header with its 503 responses. */
export const restoredHeader = "x-etcd-ts-restored";
/** A founder that waits because its backup store has a history sends this one. */
export const backedUpHeader = "x-etcd-ts-backed-up";

interface MembersResponse {
  readonly url: string;
  readonly cluster?: ExistingCluster;
  readonly isRestored?: boolean;
  readonly hasBackups?: boolean;
}

interface FetchOptions {
  readonly timeoutMs: number;
  readonly logsFailures: boolean;
}

/** Tries the URLs in order, and uses the first response. Undefined if none responds. */
export async function fetchCluster(
  env: Pick<Env, "logger" | "network">,
  urls: readonly string[],
  options: FetchOptions = { timeoutMs, logsFailures: true },
): Promise<ExistingCluster | undefined> {
  for (const url of urls) {
    const { cluster } = await askForMembers(env, url, options);
    if (cluster !== undefined) return cluster;
  }
  return undefined;
}

async function askForMembers(
  env: Pick<Env, "logger" | "network">,
  url: string,
  options: FetchOptions,
): Promise<MembersResponse> {
  const response = await env.network
    .post({ url: `${url}/members`, method: "GET", headers: {}, timeoutMs: options.timeoutMs, responseBytesMax })
    .catch((error: unknown) => {
      const fields = { address: `${shownUrl(url)}/members`, error: String(error) };
      if (options.logsFailures) env.logger.log("warn", "failed to get cluster response", fields);
      return undefined;
    });
  const clusterId = parseHexId(response?.headers["x-etcd-cluster-id"]);
  const members = response?.status === 200 ? parseMembers(response.body) : undefined;
  const has = (header: string): boolean => response?.headers[header] !== undefined;
  if (clusterId === undefined || members === undefined)
    return { url, isRestored: has(restoredHeader), hasBackups: has(backedUpHeader) };
  return { url, cluster: { clusterId, members, restoreId: response?.headers[restoreHeader] } };
}

/** A member announces its client URLs through the log, so the cluster has had a quorum. */
export function hasServed({ members }: ExistingCluster): boolean {
  return members.some(({ clientUrls }) => clientUrls.length > 0);
}

/** Asks all URLs at once, and returns the responses that arrive in time. */
export async function fetchClusters(
  env: Pick<Env, "logger" | "network">,
  urls: readonly string[],
): Promise<readonly ExistingCluster[]> {
  const options = { timeoutMs: surveyTimeoutMs, logsFailures: false };
  const responses = await Promise.all(urls.map((url) => fetchCluster(env, [url], options)));
  return responses.filter((cluster) => cluster !== undefined);
}

/** The peer URLs of the other members, sorted. */
export function otherUrls(cluster: InitialCluster, name: string): readonly string[] {
  return [...cluster]
    .filter(([other]) => other !== name)
    .flatMap(([, urls]) => urls)
    .sort();
}

/**
 * Refuses a first start when the others know this member already, with the URLs that it announced: it has lost its
 * data, and must not vote again as if it had never voted. It also refuses beside a restored member that waits for a
 * majority, because the empty founders might form one. A founder without a backup store goes by those of the others.
 * Rejects with `BootstrapError`.
 */
export async function checkNotBootstrapped(
  env: Env,
  self: Member,
  cluster: InitialCluster,
  { hasStore }: { readonly hasStore: boolean } = { hasStore: false },
): Promise<void> {
  const options = { timeoutMs: bootstrapTimeoutMs, logsFailures: false };
  const responses = await Promise.all(otherUrls(cluster, self.name).map((url) => askForMembers(env, url, options)));
  const running = responses.flatMap((each) => each.cluster ?? []);
  if (running.some(({ members }) => members.some(({ id, clientUrls }) => id === self.id && clientUrls.length > 0))) {
    const finding = `member ${hexId(self.id)} has already been bootstrapped, but has no data here`;
    throw new BootstrapError(withAdvice(finding, `check --data-dir and --wal-dir; ${replaceOrRestore}`));
  }
  if (running.some(hasServed)) return;
  const backedUp = responses.find(({ hasBackups }) => hasBackups);
  if (backedUp !== undefined && !hasStore) {
    const finding = `this member has no data, but the member at ${shownUrl(backedUp.url)} has the backups of a cluster`;
    const advice =
      "check --data-dir, or restore all members from those backups; to found an empty cluster, first restart that member with the --abandon-history that it logs";
    throw new BootstrapError(withAdvice(finding, advice));
  }
  const restored = responses.find(({ isRestored }) => isRestored);
  if (restored === undefined) return;
  throw new BootstrapError(
    withAdvice(
      `this member has no data, but the member at ${shownUrl(restored.url)} was restored and waits for a majority`,
      "restore this member from the same snapshot or backup, or check --data-dir; to found an empty cluster, stop and empty that member",
    ),
  );
}

/**
 * Refuses to join as a voter that has served the cluster before: without its data it has forgotten what it voted for,
 * so that a leader could be elected that lacks committed entries. Throws `BootstrapError`.
 */
export function checkForgotNothing(self: Member): void {
  if (self.isLearner || self.clientUrls.length === 0) return;
  const id = hexId(self.id);
  throw new BootstrapError(
    `member ${id} is a voter of this cluster and its data directory is empty: remove it and add it again ` +
      `(etcdctl member remove ${id}; etcdctl member add), or let it forget its votes with --unsafe-rejoin`,
  );
}

/** Throws `BootstrapError`. */
function checkLearners(members: readonly Member[], learnersMax: number): void {
  if (members.filter(({ isLearner }) => isLearner).length <= learnersMax) return;
  throw new BootstrapError("membership: too many learner members in cluster");
}

/**
 * This member as the cluster knows it. The configured cluster and the existing one, as one of its members tells it,
 * must be the same, and of a version that this member can follow. Rejects with `BootstrapError`, for what the first one
 * told.
 */
export async function joinCluster(
  env: Env,
  configured: InitialCluster,
  options: { readonly name: string; readonly maxLearners: number },
): Promise<ExistingCluster & { readonly self: Member }> {
  let reason: unknown;
  for (const url of otherUrls(configured, options.name)) {
    const existing = await fetchCluster(env, [url]);
    if (existing === undefined) continue;
    try {
      return await asConfigured(env, configured, existing, options);
    } catch (error) {
      // A member that lags behind does not know of this one yet, and may not catch up before this one votes.
      reason ??= error;
    }
  }
  throw (
    reason ??
    new BootstrapError(
      "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs",
    )
  );
}

async function asConfigured(
  env: Env,
  configured: InitialCluster,
  existing: ExistingCluster,
  { name, maxLearners }: { readonly name: string; readonly maxLearners: number },
): Promise<ExistingCluster & { readonly self: Member }> {
  if (existing.members.length !== configured.size) {
    throw new BootstrapError("error validating peerURLs: member count is unequal");
  }
  const names = new Map<Member, string>();
  for (const member of existing.members) names.set(member, await nameIn(env, configured, member));
  const self = existing.members.find((member) => names.get(member) === name);
  if (self === undefined) throw new BootstrapError("error validating peerURLs: this member is not part of the cluster");
  const others = existing.members.filter((member) => member !== self);
  if (!(await isCompatible(env, others))) throw new BootstrapError("incompatible with current running cluster");
  checkLearners(existing.members, maxLearners);
  return { ...existing, self };
}

/** The configured name of a member. Names of hosts are looked up only when no list of URLs is the same as it stands. */
async function nameIn(env: Env, configured: InitialCluster, { id, peerUrls }: Member): Promise<string> {
  let last: string | undefined;
  for (const [name, urls] of configured) if (isSameText(peerUrls, urls)) return name;
  for (const [name, urls] of configured) {
    last = await difference(env, peerUrls, urls);
    if (last === undefined) return name;
  }
  const which = `(${hexId(id)}, [${peerUrls.map(shownUrl).join(" ")}])`;
  throw new BootstrapError(
    `error validating peerURLs: PeerURLs: no match found for existing member ${which}, last resolver error (${last})`,
  );
}

/**
 * At least one of the others must say a cluster version that this member can run at, and none another. A learner is
 * asked only if no voter responds, because each one that is frozen would delay the start by a timeout.
 */
async function isCompatible(env: Env, members: readonly Member[]): Promise<boolean> {
  const others = members.toSorted((a, b) => Number(a.isLearner) - Number(b.isLearner));
  const [, minorText = "0"] = serverVersion.split(".");
  // During a downgrade, only members of the target version may join.
  const isGoingDown = await isDowngrading(env, others);
  const minor = Number(minorText) + (isGoingDown ? 1 : 0);
  const lowest = isGoingDown ? minor : 0;
  let isKnown = false;
  for (const member of others) {
    if (member.isLearner && isKnown) break;
    const { body } = await askAny(env, member.peerUrls, "/version");
    refuseOlderPeer(member, body ?? "");
    const version = /"etcdcluster"\s*:\s*"(\d+)\.(\d+)\./.exec(body ?? "");
    if (version === null) continue;
    const fits = version[1] === "3" && Number(version[2]) >= lowest && Number(version[2]) <= minor;
    if (!fits) {
      const fields = { "remote-member-id": hexId(member.id), "remote-member-cluster-version": version[0] };
      env.logger.log("warn", "cluster version of remote member is not compatible", fields);
      return false;
    }
    isKnown = true;
  }
  return isKnown;
}

/**
 * The response needs a quorum, which a single voter loses when the second is added. Learners are not asked if a voter
 * has refused, because each would keep the cluster down for the timeout of another read. `members` has the voters first.
 */
async function isDowngrading(env: Env, members: readonly Member[]): Promise<boolean> {
  let hasVoterRefused = false;
  for (const { isLearner, peerUrls } of members) {
    if (isLearner && hasVoterRefused) break;
    const { body, hasResponded } = await askAny(env, peerUrls, "/downgrade/enabled");
    if (body !== undefined) return body.trim() === "true";
    hasVoterRefused ||= hasResponded && !isLearner;
  }
  return false;
}

/** `body` is the member's response to `/version`. Throws `BootstrapError`. */
function refuseOlderPeer({ id }: Member, body: string): void {
  const [, version = ""] = /"etcdserver"\s*:\s*"([^"]{1,32})"/.exec(body) ?? [];
  if (!isUnsupportedPeer(version)) return;
  const finding = `member ${hexId(id)} runs etcd ${version}, which cannot share a cluster with ${serverVersion}`;
  throw new BootstrapError(withAdvice(finding, `start Go etcd in the place of this member; ${upgradeFirst}`));
}

/** `body` is the text of the first response with status 200. */
async function askAny(
  env: Env,
  urls: readonly string[],
  path: string,
): Promise<{ readonly body?: string | undefined; readonly hasResponded: boolean }> {
  let hasResponded = false;
  for (const url of urls) {
    const response = await env.network
      .post({ url: `${url}${path}`, method: "GET", headers: {}, timeoutMs, responseBytesMax })
      .catch(() => undefined);
    hasResponded ||= response !== undefined;
    if (response?.status === 200) return { body: decodeUtf8(response.body, 0, response.body.length), hasResponded };
  }
  return { hasResponded };
}
