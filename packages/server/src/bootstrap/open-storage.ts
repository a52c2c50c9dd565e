/**
 * Opens the database and the write-ahead log of a member. Until both were checked against each other, no data is changed
 * or deleted; a start that is refused leaves the directory to the operator as it was.
 */

import { compareBytes } from "@etcd-ts/api";
import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Database } from "../database.js";
import type { Env } from "../env.js";
import type { Live, MemberState } from "../member/member-parts.js";
import { loadRecordedDatabase, type RecordedDatabase } from "../quarantine/data-state-keeper.js";
import { linkDatabase } from "../storage/backend/database-link.js";
import { readOwner, writeOwner } from "../storage/backend/owner.js";
import { bulkIndex } from "../storage/bulk-index.js";
import type { CheckpointFacts } from "../storage/checkpoint/checkpointer.js";
import { loadCheckpoint } from "../storage/checkpoint/load-checkpoint.js";
import { describeRecordedDamage } from "../storage/data-record.js";
import { hasAppliedOnlyFounding, isRestoredWithoutElection } from "../storage/founding-term.js";
import { readPendingRestore, removePendingRestore } from "../storage/pending-restore.js";
import { explainWalError } from "../storage/recovery-advice.js";
import { finishSwitch } from "../storage/snapshot/finish-switch.js";
import { databaseFacts } from "./database-facts.js";
import { findDatabase, type MemberDirectories } from "./find-database.js";
import { loggedMetadata } from "./log-owner.js";
import { clearLossEvidence } from "./lost-records.js";
import { refuseMisplacedLog } from "./misplaced-log.js";
import { acceptsLoss, type Identity, type LogOptions, type OpenedLog, openLog } from "./open-log.js";
import { retireOtherDatabases } from "./other-databases.js";
import { refusalOfImport } from "./outdated-import.js";
import { openAndRecover, prepareForce } from "./recovery-steps.js";
import { type RestoreParts, refuseNewerData, restoreState } from "./restore-state.js";

/** How a start settles a restore, a recovery or `--force-new-cluster` with the other members. */
export interface StartChecks {
  /** This process has just accepted the stored plan. */
  readonly hasFreshPlan: boolean;
  /** Returns whether `--force-new-cluster` acts. `members` is the table in the database. */
  confirmForce(own: Identity & { readonly members: readonly ClusterMember[] }): Promise<boolean>;
  /** The highest revision in the member's backup store, or 0. It never rejects, and resolves within seconds. */
  backedUpRevision(): Promise<number>;
  /** It is called before the storage is opened, unless the start is forced. */
  meetRestoredMembers(): Promise<void>;
}

export interface StorageOptions extends Omit<RestoreParts, "backend"> {
  readonly checks: StartChecks;
  readonly log: LogOptions;
  makeLive(database: Database): Live;
}

export interface OpenedStorage {
  readonly live: Live;
  readonly state: MemberState;
  readonly log: OpenedLog;
  readonly recorded: RecordedDatabase;
  /** The index checkpoint that was loaded. */
  readonly checkpoint?: CheckpointFacts | undefined;
}

/** The caller holds the directory's lock. Nothing stays open when this rejects. */
export function openStorage(
  env: Env,
  config: MemberConfig,
  directories: MemberDirectories,
  options: StorageOptions,
): Promise<OpenedStorage> {
  return open(env, config, directories, options).catch((error: unknown) => {
    throw explainWalError(error);
  });
}

async function open(
  env: Env,
  given: MemberConfig,
  directories: MemberDirectories,
  options: StorageOptions,
): Promise<OpenedStorage> {
  const { memberDirectory, walDirectory } = directories;
  if (!given.forceNewCluster) await options.checks.meetRestoredMembers();
  await finishSwitch(env, memberDirectory, walDirectory);
  const found = await findDatabase(env, directories);
  const live = options.makeLive(found.database);
  let log: OpenedLog | undefined;
  try {
    const recorded = await loadRecordedDatabase(env, found.directory);
    const loaded = await loadCheckpoint(env, memberDirectory, live.backend, readOwner(live.database));
    const { backend } = live;
    const rows = loaded?.rows ?? bulkIndex(env, given.memoryLimitBytes);
    const state = restoreState(env, given, { ...options, backend, rows });
    const { membership } = state;
    refuseNewerData(live.backend, membership);
    const config = await withForceDecided(env, given, { walDirectory, members: membership.members() }, options.checks);
    const { finding } = recorded.record;
    // It would remove the members that have the right data, and then be unable to serve.
    if (config.forceNewCluster && finding?.kind === "outvoted") {
      throw new BootstrapError(describeRecordedDamage(found.directory, finding));
    }
    const facts = databaseFacts(found, live.backend, membership);
    if (hasAppliedOnlyFounding(facts.applied)) await refuseMisplacedLog(env, config, facts.owner);
    const { owner } = facts;
    const source = {
      ...directories,
      env,
      backend,
      owner,
      state,
      rows,
      ...options.checks,
      electionMs: config.electionMs,
    };
    log = await openAndRecover(source, () => {
      const restored = {
        facts: { ...facts, applied: state.machine.applied },
        membership,
        isImported: found.isImported,
      };
      return openLog(env, directories, config, restored, options.log);
    });
    const force = config.forceNewCluster && log.log.lastIndex() > 0 ? await prepareForce(source, log) : undefined;
    const { metadata, lastIndex } = log.wal;
    if (owner === undefined || compareBytes(owner, metadata) !== 0) await writeOwner(live.database, metadata);
    await found.accept();
    const linkError = await linkDatabase(env.disk, memberDirectory, found.directory);
    if (linkError !== undefined)
      env.logger.log("warn", "a copy of member/snap/db will have no data", { error: linkError.message });
    // After a crash, the steps go on from this database, so an import must be the live one by now.
    log = (await force?.()) ?? log;
    // A start that is refused must leave the evidence, or the next one would be let in without a flag.
    if (acceptsLoss(config)) await clearLossEvidence(env.disk, memberDirectory);
    await endRestore(env, memberDirectory, log);
    const hadOwner = owner !== undefined;
    await retireOtherDatabases(env, { memberDirectory, directory: found.directory, hadOwner, metadata, lastIndex });
    return { live, state, log, recorded, checkpoint: loaded?.facts };
  } catch (error) {
    // The first error is the one to report.
    await Promise.allSettled([log?.wal.close(), live.backend.close().then(found.abandon)]);
    if (found.outdated === undefined || !(error instanceof BootstrapError)) throw error;
    throw refusalOfImport(memberDirectory, found.outdated, error);
  }
}

/** Drops `--force-new-cluster` if it must not act. */
async function withForceDecided(
  env: Env,
  config: MemberConfig,
  { walDirectory, members }: { readonly walDirectory: string; readonly members: readonly ClusterMember[] },
  checks: StartChecks,
): Promise<MemberConfig> {
  const metadata = config.forceNewCluster ? await loggedMetadata(env, walDirectory) : undefined;
  if (metadata === undefined) return config;
  const { nodeId: memberId, clusterId } = decodeMetadata(metadata);
  // The only member of a restored cluster removes nobody, so it is the restore that makes it jump.
  const acts = await checks.confirmForce({ memberId, clusterId, members });
  if (!acts || members.length === 1) await checks.meetRestoredMembers();
  return { ...config, forceNewCluster: acts };
}

async function endRestore(
  { disk, logger }: Env,
  memberDirectory: string,
  { log, markedIndex }: OpenedLog,
): Promise<void> {
  if ((await readPendingRestore(disk, memberDirectory)) !== undefined)
    return removePendingRestore(disk, memberDirectory);
  if (!isRestoredWithoutElection(log.initialState().hardState, { index: markedIndex, term: 0 })) return;
  logger.log(
    "warn",
    "this member makes no revision jump, because Go etcd's tools or an earlier release have restored it",
    {
      advice: "unless that restore had --bump-revision or the other members jump, restart all clients that watch",
    },
  );
}
