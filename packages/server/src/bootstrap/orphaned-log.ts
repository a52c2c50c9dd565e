/**
 * A log in `--wal-dir` whose data directory is empty. Either the data disk was lost, and the member should go on from
 * the log, or the operator has emptied the directory for a restore or a replacement, and has overlooked the log. Only
 * the other members can tell these apart. Nothing here changes a file.
 */

import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { parseInitialCluster } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Disk, Env } from "../env.js";
import { hexId } from "../peers/identity.js";
import { withAdvice } from "../storage/recovery-advice.js";
import { describeMetadata } from "../storage/wal/metadata.js";
import { Wal } from "../storage/wal/wal.js";
import { type ExistingCluster, fetchClusters } from "./join.js";
import { loggedMetadata } from "./log-owner.js";

export interface OrphanedLog {
  /** The ids are undefined if the log's header cannot be read. */
  readonly nodeId?: bigint;
  readonly clusterId?: bigint;
  /** Names both directories and the log's owner. */
  readonly finding: string;
}

/** A start that has got no database leaves other files, such as the lock. */
const dataNames = /^(CURRENT|lmdb-\d+|snap)$/;

export async function hasDatabaseFiles(disk: Disk, dataDir: string): Promise<boolean> {
  return (await disk.list(`${dataDir}/member`)).some((name) => dataNames.test(name));
}

/** Warns of the log that it finds. */
export async function findOrphanedLog(env: Env, { dataDir, walDir }: MemberConfig): Promise<OrphanedLog | undefined> {
  if (walDir === undefined || !(await Wal.exists(env.disk, walDir))) return undefined;
  if (await hasDatabaseFiles(env.disk, dataDir)) return undefined;
  const metadata = await loggedMetadata(env, walDir);
  const owner = metadata === undefined ? "an unknown member" : describeMetadata(metadata);
  const finding = `${dataDir} has no data, but ${walDir} has the write-ahead log of ${owner}`;
  env.logger.log("warn", "the data directory is empty, but --wal-dir is not", { finding });
  return { ...(metadata && decodeMetadata(metadata)), finding };
}

/**
 * Why a member with `--restore-from` can neither restore nor use the log. It is undefined if one of `urls` leads to the
 * log's cluster, and a majority of its voters or all the other voters run, because that cluster needs no restore.
 */
export async function restoreObstacle(
  env: Env,
  config: MemberConfig,
  log: OrphanedLog,
  urls: readonly string[],
): Promise<string | undefined> {
  const ownClusterAt = async (at: readonly string[]): Promise<readonly ExistingCluster[]> =>
    (await clustersAt(env, config, at)).filter(({ clusterId }) => clusterId === log.clusterId);
  for (const { members } of await ownClusterAt(urls)) {
    const voters = members.filter(({ isLearner }) => !isLearner);
    const others = voters.filter(({ id }) => id !== log.nodeId);
    const responses = await Promise.all(others.map(({ peerUrls }) => ownClusterAt(peerUrls)));
    const runningCount = responses.filter((each) => each.length > 0).length;
    if (2 * runningCount > voters.length || (runningCount > 0 && runningCount === others.length)) return undefined;
  }
  return withAdvice(
    `--restore-from has not restored anything: ${log.finding}, and no quorum of that cluster responds`,
    "if only this member's data directory was lost, start the other members, or start this one without --restore-from. " +
      `If the others have already restored the backup, move the files in ${config.walDir} elsewhere, and start this member. ` +
      "Only if the whole cluster is to go back to the backup, and lose its later writes, stop all members, " +
      "move their data directories and the files in their --wal-dir elsewhere, and start them",
  );
}

/**
 * The checks of a member without `--join`. Rejects with `BootstrapError`. `--initial-cluster` lacks the members that were
 * added or have moved since, so `findPeers` gives further URLs if it does not lead to the log's cluster.
 */
export async function checkOrphanedLog(
  env: Env,
  config: MemberConfig,
  log: OrphanedLog,
  findPeers: () => Promise<readonly string[]>,
): Promise<void> {
  if (config.initialClusterState !== "existing" && !config.restoreFrom) return;
  const configured = configuredUrls(config);
  const known = await clustersAt(env, config, configured);
  const isFound = known.some(({ clusterId }) => clusterId === log.clusterId);
  const further = config.restoreFrom && !isFound ? await findPeers() : [];
  const urls = [...configured, ...further];
  const successor = [...known, ...(await clustersAt(env, config, further))]
    .filter(({ members }) => !members.some(({ id }) => id === log.nodeId))
    .flatMap(({ members }) => members)
    .find(({ name, peerUrls }) => name === "" && peerUrls.some((url) => isOwnUrl(config, url)));
  if (successor !== undefined) {
    const finding = `${log.finding}, and the cluster expects the new member ${hexId(successor.id)} at this peer URL`;
    throw new BootstrapError(withAdvice(finding, `move the files in ${config.walDir} elsewhere, and start the member`));
  }
  const obstacle = config.restoreFrom ? await restoreObstacle(env, config, log, urls) : undefined;
  if (obstacle !== undefined) throw new BootstrapError(obstacle);
}

/** A member that has a log needs no valid `--initial-cluster`. */
function configuredUrls({ initialCluster }: MemberConfig): readonly string[] {
  const parsed = parseInitialCluster(initialCluster);
  return parsed.kind === "invalid" ? [] : [...parsed.cluster.values()].flat();
}

function clustersAt(env: Env, config: MemberConfig, urls: readonly string[]): Promise<readonly ExistingCluster[]> {
  const others = [...new Set(urls)].filter((url) => !isOwnUrl(config, url));
  return fetchClusters(env, others);
}

function isOwnUrl({ initialAdvertisePeerUrls }: MemberConfig, url: string): boolean {
  return initialAdvertisePeerUrls.some(({ text }) => text === url);
}
