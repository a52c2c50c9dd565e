/** Loads the replicated state from a database into memory. */

import { decodeUtf8, encodeUtf8 } from "@etcd-ts/api";
import {
  AlarmStore,
  type AssignedTokens,
  AuthTable,
  type Backend,
  Budget,
  Lessor,
  Membership,
  Mvcc,
  type MvccOptions,
  minLeaseTtlSeconds,
  Quota,
  type RestoringIndex,
  runToEnd,
  StateMachine,
} from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { compactionHashing } from "../maintenance/compaction-hashing.js";
import type { MemberState } from "../member/member-parts.js";
import { isOlderLine, minClusterVersion, serverVersion } from "../version.js";

const storageVersionKey = encodeUtf8("storageVersion");

export interface RestoreParts {
  readonly backend: Backend;
  /** Where apply puts the tokens that it assigns; undefined when it assigns none. */
  readonly assigned: AssignedTokens | undefined;
  readonly recordRing?: Pick<MvccOptions, "ringSizeBytes" | "ringBufferBytes"> | undefined;
  /** The index as far as a checkpoint has it. */
  readonly rows?: RestoringIndex | undefined;
}

/** Everything that is replicated, as the database has it. */
export function restoreState(
  env: Pick<Env, "clock" | "digest">,
  config: MemberConfig,
  { backend, assigned, recordRing, rows }: RestoreParts,
): MemberState {
  const lessor = new Lessor(backend, {
    ttlSecondsMin: minLeaseTtlSeconds({ electionTicks: electionTicksOf(config), heartbeatMs: config.heartbeatMs }),
    checkpoints: config.featureGates.LeaseCheckpoint,
  });
  const hashesCompaction = compactionHashing(env.clock, () => mvcc.revisionCount);
  const mvcc: Mvcc = new Mvcc({ backend, leases: lessor, crc32c: env.digest.crc32c, hashesCompaction, ...recordRing });
  const alarms = new AlarmStore(backend);
  const membership = new Membership(backend, { learnersMax: config.maxLearners });
  const quota = new Quota(config.quotaBackendBytes);
  const auth = new AuthTable(backend, assigned);
  const machine = new StateMachine({
    backend,
    mvcc,
    leases: lessor,
    alarms,
    membership,
    auth,
    quota,
    persistsCheckpoints: config.featureGates.LeaseCheckpointPersist,
  });
  runToEnd(machine.restoreTask(backend, new Budget(Number.POSITIVE_INFINITY), rows));
  return { lessor, mvcc, alarms, membership, quota, auth, machine };
}

/**
 * Data that a newer line of etcd has written may mean something this one does not know.
 *
 * Source: etcd server/storage/schema Validate, server/etcdserver/version/downgrade.go MustDetectDowngrade.
 */
export function refuseNewerData(backend: Backend, membership: Membership): void {
  const storageVersion = storageVersionOf(backend);
  if (storageVersion !== undefined && isOlderLine(serverVersion, storageVersion)) {
    throw new BootstrapError(`version ${JSON.stringify(storageVersion)} is not supported`);
  }
  const clusterVersion = membership.clusterVersion();
  if (clusterVersion !== undefined && isOlderLine(serverVersion, clusterVersion)) {
    const versions = `server ${serverVersion}, cluster ${clusterVersion}`;
    throw new BootstrapError(
      `invalid downgrade; server version is lower than determined cluster version (${versions})`,
    );
  }
}

/**
 * Lowers the storage version to the cluster's, as a running member does within seconds. Otherwise a member that was
 * stopped before that could not start as the older version to which the cluster is being downgraded. A lower storage
 * version is kept, since `etcdutl migrate` has set it.
 */
export function followClusterVersion(backend: Backend, { machine, membership }: MemberState): void {
  const version = membership.clusterVersion();
  if (version === undefined || version === minClusterVersion) return;
  const marked = storageVersionOf(backend);
  if (marked === undefined || !isOlderLine(version, marked)) return;
  backend.put("meta", storageVersionKey, encodeUtf8(version));
  backend.sealEntry(machine.applied.index, machine.applied.term);
}

/** Returns the etcd version that can read the data, or undefined for data from before 3.6. */
function storageVersionOf(backend: Backend): string | undefined {
  const row = backend.get("meta", storageVersionKey);
  return row === undefined ? undefined : decodeUtf8(row, 0, row.length);
}

export function electionTicksOf(config: MemberConfig): number {
  return Math.floor(config.electionMs / config.heartbeatMs);
}
