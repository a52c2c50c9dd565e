/** Asks another voter of a restored cluster what it has: at the route of starting members, and else at those that Go etcd has too. */

import { encodeUtf8 } from "@etcd-ts/api";
import type { Env } from "../env.js";
import { standingHeaders } from "../peers/data-standing.js";
import { hexId } from "../peers/identity.js";
import { parseRestoreId } from "../peers/restore-id.js";
import type { PendingRestore, RestoredVoter } from "../storage/pending-restore.js";
import { type ExistingCluster, fetchClusters } from "./join.js";
import type { RestoreRequest, RestoreStatus } from "./restore-agreement.js";
import type { Voter } from "./restore-verdict.js";
import { askStarting, startingTimeoutMs } from "./starting-route.js";

type AskingEnv = Pick<Env, "logger" | "network">;

const hashBytesMax = 4096;

/** Undefined unless this very voter responds as a restored member that has not begun to run. It never rejects. */
export async function askRestored(
  env: AskingEnv,
  voter: RestoredVoter,
  restore: RestoreRequest,
): Promise<RestoreStatus | undefined> {
  const status = (await askStarting(env.network, voter.peerUrls, { restore }))?.restore;
  return status?.clusterId === restore.clusterId && status.memberId === voter.id ? status : undefined;
}

/** It never rejects. */
export async function contactVoter(env: AskingEnv, own: PendingRestore, voter: RestoredVoter): Promise<Voter> {
  const { name } = voter;
  const status = await askRestored(env, voter, { clusterId: own.clusterId, state: own.state });
  if (status !== undefined) return restoredVoter(own, name, status);
  const clusters = await fetchClusters(env, voter.peerUrls);
  const cluster = clusters.find(({ clusterId }) => String(clusterId) === own.clusterId);
  if (cluster !== undefined) return runningVoter(env, own, voter, cluster);
  // The old cluster may be about to stop, if the members are restored in turn.
  const finding = clusters[0] ? `belongs to another cluster, ${hexId(clusters[0].clusterId)}` : "does not respond";
  return { name, kind: "silent", finding };
}

export function restoredVoter(own: PendingRestore, name: string, status: RestoreStatus): Voter {
  if (status.state !== own.state) return { name, kind: "different", finding: otherState };
  return status.decided ? { name, kind: "jumped", record: status.decided } : { name, kind: "agreeing", status };
}

const otherState = "was restored from another state, or with another --bump-revision";

async function runningVoter(
  env: AskingEnv,
  own: PendingRestore,
  voter: RestoredVoter,
  cluster: ExistingCluster,
): Promise<Voter> {
  const { name } = voter;
  const different = (finding: string): Voter => ({ name, kind: "different", finding });
  const record = parseRestoreId(cluster.restoreId);
  if (record !== undefined && record.state !== own.state) return different(`${otherState}, or was not restored again`);
  // A member that has served has votes and acknowledgements, which the restore has made it forget.
  const self = cluster.members.find(({ id }) => String(id) === own.memberId);
  if (self?.clientUrls.length !== 0) return different("was not restored, and still runs the earlier cluster");
  if (record !== undefined) return { name, kind: "jumped", record };
  const fits = await hasRevision(env, own, voter, cluster);
  if (fits === undefined) return { name, kind: "silent", finding: "does not tell its revision" };
  return fits
    ? { name, kind: "foreign" }
    : different(`is not at revision ${own.revision}, and another tool has restored it, so its data may differ`);
}

/**
 * Whether the voter is at this member's revision. The check of the hashes at each start compares the keys. At a later revision,
 * it may have begun with a later snapshot, and Raft would never send this member the difference.
 */
async function hasRevision(
  { network }: AskingEnv,
  own: PendingRestore,
  { peerUrls }: RestoredVoter,
  { clusterId }: ExistingCluster,
): Promise<boolean | undefined> {
  // A restored member gives its hash only to one that knows that restored copies share a vote.
  const standing = standingHeaders({ state: "unconfirmed", sharesVoteWith: [], keepsOtherVersion: false });
  const request = {
    method: "GET",
    timeoutMs: startingTimeoutMs,
    responseBytesMax: hashBytesMax,
    headers: { "content-type": "application/json", "x-etcd-cluster-id": hexId(clusterId), ...standing },
    body: encodeUtf8(`{"revision":${own.revision}}`),
  } as const;
  const asked = peerUrls.map((url) => network.post({ ...request, url: `${url}/members/hashkv` }));
  const response = await Promise.any(asked).catch(() => undefined);
  const text = new TextDecoder().decode(response?.body);
  if (response?.status === 200) return Number(/"revision":"?(\d+)/.exec(text)?.[1]) === own.revision;
  // Go etcd gives these two errors only as text. Another member's own bump looks like a compaction.
  return /required revision (has been compacted|is a future revision)/.test(text) ? false : undefined;
}
