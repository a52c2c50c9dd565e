/**
 * `--restore-from`: a founder of a new cluster gets its data directory from a backup, by default the latest.
 *
 * The backup's fingerprint is part of the cluster token, and so of the cluster id and the member ids. Founders that have
 * restored different states are therefore different clusters, and refuse each other's messages.
 */

import { findFoundingBackup, Repository, refuseEarlierStore, type Standing } from "@etcd-ts/backup";
import { parsePastTime } from "@etcd-ts/cli";
import { BootstrapError } from "../config/bootstrap-error.js";
import { checkedInitialCluster, newCluster } from "../config/initial-cluster.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { hexId } from "../peers/identity.js";
import { withAdvice } from "../storage/recovery-advice.js";
import { restoreSnapshot } from "../storage/snapshot/restore-snapshot.js";
import { Wal } from "../storage/wal/wal.js";
import { type ExistingCluster, fetchClusters } from "./join.js";
import { writeRestoredHistory } from "./restored-history.js";

/** Resolves with undefined if the member has no other store than that of `--restore-from`, or cannot read it. */
type ReadOwnStore = () => Promise<Standing | undefined>;

/** Does nothing for a member that has data or joins a cluster. Rejects with `BootstrapError`. */
export async function restoreFounder(env: Env, config: MemberConfig, readOwnStore: ReadOwnStore): Promise<void> {
  const { disk, logger } = env;
  const { dataDir } = config;
  if (config.initialClusterState === "existing" || (await hasStarted(env, config))) {
    logger.log("info", "--restore-from is ignored: the member has data or joins an existing cluster");
    return;
  }
  await disk.makeDirectory(dataDir);
  const lockPath = `${dataDir}/restore.lock`;
  const lock = await disk.lock(lockPath);
  if (lock === undefined) throw new BootstrapError(`data directory ${dataDir} is in use by another process`);
  try {
    // Another process may have finished before the lock was taken.
    if (!(await hasStarted(env, config))) await restoreUnderLock(env, config, readOwnStore);
    await disk.remove(lockPath);
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    // The advice in the message names the flags of etcdutl.
    throw new BootstrapError(`--restore-from failed: ${message.replace(/ --(history|revision)\b/g, " --restore-$1")}`);
  } finally {
    await lock.release();
  }
}

/**
 * Rejects when there are files but no log, because a normal start might found an empty cluster in them. A log without
 * other files has passed the checks of orphaned-log.ts.
 */
async function hasStarted({ disk }: Env, { dataDir, walDir }: MemberConfig): Promise<boolean> {
  const member = `${dataDir}/member`;
  const walDirectory = walDir ?? `${member}/wal`;
  if (await Wal.exists(disk, walDirectory)) return true;
  if ((await disk.list(member)).every((name) => name === "LOCK")) return false;
  const finding = `${member} is not empty, but ${walDirectory} has no write-ahead log`;
  const advice = "check --wal-dir; if you want the backup, move the data directory aside";
  throw new BootstrapError(withAdvice(`--restore-from needs a member's complete data or none: ${finding}`, advice));
}

async function restoreUnderLock(env: Env, config: MemberConfig, readOwnStore: ReadOwnStore): Promise<void> {
  const { disk, logger } = env;
  const { name, dataDir, initialCluster } = config;
  const founders = {
    name,
    initialCluster,
    advertisedPeerUrls: config.initialAdvertisePeerUrls.map(({ text }) => text),
  };
  const cluster = await checkedInitialCluster(env, founders);
  const otherUrls = [...cluster].flatMap(([other, urls]) => (other === name ? [] : urls));
  const running = await runningClusters(env, otherUrls, name);
  // The member's directory gets its name when it is complete, so an interrupted restore begins again.
  const staging = `${dataDir}/restoring`;
  await disk.remove(staging);
  await disk.makeDirectory(staging);
  const walDir = stagedWalDir(config, `${staging}/data`);
  const what = config.restoreRevision || config.restoreTime ? "the chosen backup" : "the latest backup";
  logger.log("info", `restoring ${what}`);
  const options = { identityFile: config.restoreIdentityFile || undefined, scratchParent: staging };
  try {
    await Repository.use(config.restoreFrom, options, async (backups) => {
      await refuseFile(env, backups.store.directory);
      const { point, fingerprint, highestRevision } = await findFoundingBackup(backups, {
        history: config.restoreHistory || undefined,
        revision: config.restoreRevision || undefined,
        time: config.restoreTime ? parsePastTime(config.restoreTime, env.clock.wallTime()) : undefined,
        runningClusterId: running[0]?.clusterId,
      });
      const token = `${config.initialClusterToken}/${fingerprint}`;
      const { clusterId } = newCluster(env.digest, cluster, { name, token });
      const { revision, history, takenAt } = point;
      // Before the founders are asked again, so that one whose backups it shows is among them.
      const own = await readOwnStore();
      const founded = await runningClusters(env, otherUrls, name);
      const other = founded.find((each) => each.clusterId !== clusterId);
      if (other !== undefined) {
        throw new Error(
          `another founder runs cluster ${hexId(other.clusterId)}, which was not founded from revision ${revision} of ` +
            `history ${history.id}; all founders must be empty and have the same settings, and the old cluster must be stopped`,
        );
      }
      // A founder that starts late finds the backups of the others.
      if (own !== undefined && founded.length === 0)
        await refuseEarlierStore(backups, point, own, config.backupAbandonedHistories);
      await restoreSnapshot(env, {
        ...{ ...founders, initialClusterToken: token, dataDir: `${staging}/data`, walDir },
        ...{ file: backups.store.location, point, skipHashCheck: false, bumpRevision: "start" },
        founding: { fingerprint, highestRevision },
      });
      await writeRestoredHistory(disk, `${staging}/data/member`, { history: history.id, revision, mark: point.mark });
      await disk.remove(`${dataDir}/member/LOCK`);
      await disk.rename(`${staging}/data/member`, `${dataDir}/member`);
      await disk.syncDirectory(dataDir);
      for (const warning of point.warnings) logger.log("warn", warning, { revision });
      logger.log("info", `restored ${what}`, {
        ...{ "source-cluster-id": history.clusterId?.toString(16) ?? "unknown", history: history.id, revision },
        ...{ "backup-time": takenAt.toISOString(), "cluster-id": hexId(clusterId) },
      });
    });
  } finally {
    await disk.remove(staging);
  }
}

/** A `--wal-dir` inside the member's directory is built with it, because a directory with files cannot be replaced. */
function stagedWalDir({ dataDir, walDir }: MemberConfig, stagedDataDir: string): string | undefined {
  const normal = (path: string): string => path.replace(/\/+/g, "/").replace(/^\.\//, "");
  const [member, log] = [normal(`${dataDir}/member/`), normal(walDir ?? "")];
  return log.startsWith(member) ? `${stagedDataDir}/member/${log.slice(member.length)}` : walDir;
}

/** What the other founders run. Rejects when this member has served one of those clusters: it has lost its data. */
async function runningClusters(env: Env, urls: readonly string[], name: string): Promise<readonly ExistingCluster[]> {
  const clusters = await fetchClusters(env, urls);
  const served = clusters.find(({ members }) => members.some((m) => m.name === name && m.clientUrls.length > 0));
  if (served === undefined) return clusters;
  throw new Error(
    `cluster ${hexId(served.clusterId)} is running and member ${name} has served it; ` +
      'replace the member ("etcdctl member replace"); if the cluster has lost its quorum, first run "etcdctl recover"',
  );
}

/** `path` is undefined for a bucket. */
async function refuseFile({ disk }: Env, path: string | undefined): Promise<void> {
  if (path === undefined || !(await disk.exists(path)) || (await disk.exists(`${path}/.`))) return;
  throw new Error(
    `${path} is not a directory of backups; to restore a snapshot file, use "etcdutl snapshot restore" with a new or emptied --data-dir`,
  );
}
