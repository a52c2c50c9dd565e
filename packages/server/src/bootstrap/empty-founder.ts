/** The wait of a founder without `--join` that has no data and takes backups. It writes nothing, and holds no lock. */

import { localCluster, newCluster } from "../config/initial-cluster.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { Wal } from "../storage/wal/wal.js";
import type { BackupGuard } from "./backup-guard.js";
import { registeredUrls } from "./discovery.js";
import { fetchClusters, hasServed, otherUrls } from "./join.js";
import { type ConnectDiscovery, firstMembers } from "./open-log.js";
import { hasDatabaseFiles } from "./orphaned-log.js";

const pauseMs = 1000;

export interface FounderPorts {
  readonly guard: BackupGuard;
  readonly connectDiscovery: ConnectDiscovery | undefined;
  /** Begins to serve the peer port, unless that is done. */
  listen(): Promise<void>;
}

/**
 * Resolves when the member has data, the store allows an empty cluster, or the other founders run the cluster. It waits
 * without a limit, as any member does for a quorum. Rejects with `BootstrapError` or `DiskError`.
 */
export async function waitToFound(env: Env, config: MemberConfig, ports: FounderPorts): Promise<void> {
  if (config.initialClusterState === "existing" || (await hasData(env, config))) return;
  const { name } = config;
  const { initialCluster, token } = firstMembers(config);
  const cluster = localCluster({ name, initialCluster });
  const { self } = newCluster(env.digest, cluster, { name, token });
  const peersRunCluster = async (): Promise<boolean> => {
    const urls = [...otherUrls(cluster, name), ...(await discoveredUrls(config, ports))];
    const others = urls.filter((url) => !self.peerUrls.includes(url));
    // A peer that has never had a quorum shows nothing, and one with other ids would leave the empty founders to themselves.
    return (await fetchClusters(env, others)).some(
      (each) => hasServed(each) && each.members.some(({ id }) => id === self.id),
    );
  };
  while (!(await isAnyTrue([ports.guard.allowsFounding(), peersRunCluster()]))) {
    ports.guard.reportWait();
    await ports.listen();
    await new Promise<void>((resolve) => void env.clock.setTimer(pauseMs, resolve));
    if (await hasData(env, config)) return env.logger.log("info", "the member's data have appeared");
  }
}

/** The ordinary checks of a start judge whatever files there are. */
async function hasData({ disk }: Env, { dataDir, walDir }: MemberConfig): Promise<boolean> {
  return (await Wal.exists(disk, walDir ?? `${dataDir}/member/wal`)) || hasDatabaseFiles(disk, dataDir);
}

async function discoveredUrls(
  { discovery }: MemberConfig,
  { connectDiscovery }: FounderPorts,
): Promise<readonly string[]> {
  return discovery && connectDiscovery ? registeredUrls(connectDiscovery(discovery), discovery.token) : [];
}

/** A store that hangs delays no late founder, and a silent peer delays no first cluster. */
function isAnyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const all = checks.map(async (check) => (await check) && resolve(true));
    Promise.all(all).then(() => resolve(false), reject);
  });
}
