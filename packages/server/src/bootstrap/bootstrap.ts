/**
 * Turns a configuration and what is on disk into a member that can be started: the data directory is locked, the
 * database and the log are opened (or made), the state is restored, and raft is given both.
 *
 * Source: etcd server/etcdserver/bootstrap.go.
 */

import { limits } from "@etcd-ts/api";
import { type MemoryStorage, noLimit, RawNode } from "@etcd-ts/raft";
import type { MvccOptions, WatchHubOptions } from "@etcd-ts/store";
import type { MemberConfig } from "../config/member-config.js";
import { applyUnitsPerTurn } from "../consensus/applier.js";
import { LogLostError } from "../consensus/log-lost-error.js";
import { noPacing, type PacingLimits, pacingLimits } from "../consensus/pacing.js";
import { isAlone } from "../consensus/write-place.js";
import type { Database, DatabaseOptions } from "../database.js";
import { type DiskLock, type Env, isInPlace } from "../env.js";
import { type MemoryPlan, memoryPlan } from "../maintenance/memory-plan.js";
import { memoryLimitsOf } from "../maintenance/memory-quota.js";
import { Member } from "../member/member.js";
import type { MemberSettings, PeerTransport } from "../member/member-parts.js";
import { syncedWrites } from "../metrics/measured.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { DataStateKeeper } from "../quarantine/data-state-keeper.js";
import { withOwner } from "../storage/backend/owner.js";
import type { CheckpointLimits } from "../storage/checkpoint/checkpointer.js";
import { isDamage } from "../storage/checksums/damage.js";
import { DiskSpace } from "../storage/disk-space.js";
import { addLearnerAgain, replaceOrForce, saveAndReplace, withAdvice } from "../storage/recovery-advice.js";
import { Defragmentation } from "../storage/snapshot/defragmentation.js";
import { ReceivedSnapshots } from "../storage/snapshot/received-snapshots.js";
import { RepairFiles } from "../storage/snapshot/repair-files.js";
import { WalError } from "../storage/wal/errors.js";
import type { MemberDirectories } from "./find-database.js";
import { recordLogEnd, recordLoss } from "./lost-records.js";
import { claimDirectory, liveDatabase } from "./open-database.js";
import type { Admission, ConnectDiscovery, Identity, OpenedLog } from "./open-log.js";
import { openLogin } from "./open-login.js";
import { type OpenedStorage, openStorage, type StartChecks, type StorageOptions } from "./open-storage.js";
import { openWithPlaceholder, type Placeholder } from "./placeholder.js";
import { electionTicksOf } from "./restore-state.js";
import { fitCommit, fitWalToDisk } from "./wal-size.js";

export interface OpenedMember {
  readonly member: Member;
  /** Members to connect to at first, this one aside. */
  readonly peers: ReadonlyMap<bigint, readonly string[]>;
  /** The durable part of Raft's log, for observers. */
  readonly log: Pick<MemoryStorage, "firstIndex" | "lastIndex" | "entries" | "term">;
  /** It is set when the database could not be opened, and has to be repaired. */
  readonly placeholder?: Placeholder | undefined;
  /** Its log has, or is about to get, the founding of an empty cluster. */
  readonly beganEmpty: boolean;
  /** The lock must be released last. */
  readonly lock: DiskLock;
}

/** What tests and simulations choose: small, so that they reach it. */
export interface MemberLimits {
  /** Size of a segment of the write-ahead log. */
  readonly segmentSizeBytes?: number;
  /** In place of `--max-wal-bytes`, which has a minimum. */
  readonly walBytesMax?: number;
  /** The number of bytes of entries that a follower gets from the WAL, whatever the database's size; 0 means none. */
  readonly walCatchUpBytesMax?: number;
  /** Encoded bytes of entries in one message; 0 means one entry. Source: etcd maxSizePerMsg. */
  readonly messageBytesMax?: number;
  /** Messages raft keeps in flight to one follower. Source: etcd maxInflightMsgs. */
  readonly inflightMessagesMax?: number;
  /** The applier's work budget per event-loop iteration; see applier.ts. */
  readonly applyUnitsPerTurn?: number;
  /** How long followers may wait for appends, see pacing.ts. */
  readonly pacing?: PacingLimits;
  readonly watch?: Omit<WatchHubOptions, "onWork">;
  /** How many of the latest records are kept in memory. */
  readonly recordRing?: Pick<MvccOptions, "ringSizeBytes" | "ringBufferBytes">;
  /** See `MemoryPlan`. */
  readonly commitBytes?: number;
  /** See `MemoryPlan`. */
  readonly writeRecordBytes?: number;
  /** See `MemberSettings`. */
  readonly detachesAllHashes?: boolean;
  /** When the index checkpoint is written. */
  readonly checkpoint?: CheckpointLimits;
}

export interface BootstrapOptions {
  readonly checks: StartChecks;
  readonly makeTransport?: (identity: Identity) => PeerTransport;
  readonly metrics: MemberMetrics;
  /** The defaults are etcd's limits. */
  readonly limits?: MemberLimits;
  /** Reaches the discovery service; a configuration without discovery needs none. */
  readonly connectDiscovery?: ConnectDiscovery;
  /** The member's identity, if its log begins now. */
  readonly admission?: Admission | undefined;
  /** Called under the directory's lock before the database is opened; rejects as opening a damaged one does. */
  checkDatabase?(memberDirectory: string): Promise<void>;
  /** Flushes pending responses. Called when the event loop is about to block. */
  flushResponses?(): void;
  failed(error: Error): void;
}

const messageBytesMaxDefault = 1024 * 1024;
const inflightMessagesMaxDefault = 512;
/** Entries that a slow follower has not acknowledged stay in the leader's memory, also after the log has dropped them. */
const inflightBytesMax = 64 * 1024 * 1024;

export async function openMember(env: Env, config: MemberConfig, options: BootstrapOptions): Promise<OpenedMember> {
  const memberDirectory = `${config.dataDir}/member`;
  const lock = await claimDirectory(env, config.dataDir, memberDirectory);
  try {
    const { wal, ...opened } = await openUnderLock(env, config, memberDirectory, options);
    let isReleased = false;
    const release = async (): Promise<void> => {
      const end = wal.endAtClose;
      // A member that is alone has promised nothing that its database does not hold.
      const hasPeers = opened.member.membership.members().length > 1 || opened.member.quarantine.isWithoutDatabase;
      if (!isReleased && end !== undefined && hasPeers && isInPlace(lock)) {
        await recordLogEnd(env, memberDirectory, { ...end, metadata: wal.metadata });
      }
      isReleased = true;
      await lock.release();
    };
    return { ...opened, lock: { ...lock, release } };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function openUnderLock(
  given: Env,
  config: MemberConfig,
  memberDirectory: string,
  options: BootstrapOptions,
): Promise<Omit<OpenedMember, "lock"> & Pick<OpenedLog, "wal">> {
  const memoryLimits = memoryLimitsOf(given.process, config.memoryLimitBytes);
  const plan = memoryPlan(memoryLimits?.totalBytes);
  let member: Member | undefined;
  const mayBlockLoop = (): boolean =>
    member === undefined ? foundsAlone(config) : isAlone(member.membership, member.memberId);
  const env = withDatabaseDefaults(given, memoryLimits?.totalBytes, mayBlockLoop);
  const walDirectory = config.walDir ?? `${memberDirectory}/wal`;
  const walSize = fitWalToDisk(env, config, walDirectory);
  const fitted = { ...options, limits: { ...walSize, ...options.limits } };
  const commitBytes = options.limits?.commitBytes ?? fitCommit(plan.commitBytes, walSize);
  env.disk.onSynced = syncedWrites(options.metrics);
  const makeLive = (database: Database): ReturnType<typeof liveDatabase> => {
    const commitFailed = (error: Error): void => {
      // Damage in a database that was replaced meanwhile does not matter any more.
      const survives =
        isDamage(error) && member !== undefined && (member.backend !== made.backend || member.halt(error));
      if (!survives) options.failed(error);
    };
    const made = liveDatabase(env, config, database, { metrics: options.metrics, failed: commitFailed, commitBytes });
    return made;
  };
  const login = await openLogin(env, config, options.metrics.queues);
  const directories = { memberDirectory, walDirectory };
  const storage: StorageOptions = { makeLive, assigned: login.assigned, ...storageSettings(plan, fitted) };
  const opened: OpenedStorage & { readonly placeholder?: Placeholder } = await Promise.resolve(
    options.checkDatabase?.(memberDirectory),
  )
    .then(() => openStorage(env, config, directories, storage))
    .catch((cause: unknown) => openWithPlaceholder(env, config, directories, storage, cause));
  const { live, state, log, recorded, placeholder } = opened;
  const failed = recordingLoss(env, directories, log.wal, {
    needsNewId: () => needsNewId(config, opened) || member?.quarantine.isWithoutDatabase === true,
    advice: () => lostLogAdvice(config, opened),
    failed: options.failed,
  });
  const checkpoints = { env, memberDirectory, owner: log.wal.metadata, loaded: opened.checkpoint };
  member = new Member({
    ...env,
    ...state,
    ...log,
    login,
    live,
    data: new DataStateKeeper(env, memberDirectory, recorded),
    makeLive,
    settings: settingsOf(config, plan, fitted.limits),
    raft: makeRaft(env, config, log, options.limits),
    watch: options.limits?.watch ?? {},
    ...secondDatabases(withOwner(env, log.wal.metadata), memberDirectory, commitBytes),
    checkpoints: config.memory ? undefined : { ...checkpoints, limits: options.limits?.checkpoint },
    memoryLimits: memoryLimits && { ...memoryLimits, hasBackup: Boolean(config.backupUrl) },
    forgetTokens: () => login.assigned?.forgetAll(),
    metrics: options.metrics,
    transport: options.makeTransport?.(log),
    flushResponses: options.flushResponses ?? (() => {}),
    failed,
  });
  if (placeholder !== undefined) member.startWithoutDatabase(placeholder.cause);
  const peers = new Map(log.members.map(({ id, peerUrls }) => [id, peerUrls]));
  return { member, peers, log: log.log, wal: log.wal, placeholder, beganEmpty: hasFounding(log) };
}

function hasFounding({ bootstrapPeers, markedIndex, log }: OpenedLog): boolean {
  return bootstrapPeers !== undefined || (markedIndex === 0 && log.lastIndex() > 0);
}

function withDatabaseDefaults(env: Env, memoryLimitBytes: number | undefined, mayBlockLoop: () => boolean): Env {
  const cacheBytes = memoryPlan(memoryLimitBytes).blockCacheBytes;
  const defaults: DatabaseOptions = { cacheBytes, memoryLimitBytes, mayBlockLoop, warms: true };
  return { ...env, openDatabase: (directory, wanted) => env.openDatabase(directory, { ...defaults, ...wanted }) };
}

/** The parts that build a database beside the live one, and share the disk's free space. */
function secondDatabases(
  env: Env,
  memberDirectory: string,
  commitBytes: number,
): { diskSpace: DiskSpace; received: ReceivedSnapshots; defragmentation: Defragmentation; repairFiles: RepairFiles } {
  const diskSpace = new DiskSpace(env, memberDirectory);
  const defragmentation = new Defragmentation(env, memberDirectory, diskSpace);
  defragmentation.chunkBytesMax = 4 * commitBytes;
  const received = new ReceivedSnapshots(env, memberDirectory, undefined, diskSpace);
  const repairFiles = new RepairFiles(env, memberDirectory, diskSpace);
  received.commitBytesMax = 2 * commitBytes;
  repairFiles.commitBytesMax = 2 * commitBytes;
  return { diskSpace, received, defragmentation, repairFiles };
}

/** Whether the flags describe a new cluster of one. */
function foundsAlone({ initialCluster, initialClusterState }: MemberConfig): boolean {
  return initialClusterState === "new" && initialCluster !== "" && !initialCluster.includes(",");
}

/** Passes a failure on, after it has recorded any loss of log records that the next start has to know of. */
function recordingLoss(
  env: Env,
  { memberDirectory, walDirectory }: MemberDirectories,
  wal: OpenedLog["wal"],
  ports: { needsNewId(): boolean; advice(): string; failed(error: Error): void },
): (error: Error) => void {
  let truncationRecorded: Promise<void> | undefined;
  return (error) => {
    // The next start would take what is left for a complete log.
    if (error instanceof WalError && error.code === "truncated") {
      truncationRecorded ??= recordLogEnd(env, memberDirectory, { ...wal.syncedEnd, metadata: wal.metadata });
      return void truncationRecorded.then(() => ports.failed(error));
    }
    if (!(error instanceof LogLostError)) return ports.failed(error);
    // Only etcd's "tocommit" says that the loss is this member's own. Otherwise its files must stay as they are.
    if (!error.message.startsWith("tocommit"))
      return ports.failed(new LogLostError(withAdvice(error.message, saveAndReplace)));
    const explained = new LogLostError(withAdvice(`${error.message} Its directory is ${walDirectory}`, ports.advice()));
    if (!ports.needsNewId()) return ports.failed(explained);
    void recordLoss(env, memberDirectory, error.message).then(() => ports.failed(explained));
  };
}

/** With `--join`, the record of a loss makes a learner, too, come back under a new id. */
function needsNewId(config: MemberConfig, { state, log }: OpenedStorage): boolean {
  return config.join !== undefined || state.membership.member(log.memberId)?.isLearner === false;
}

function lostLogAdvice(config: MemberConfig, { state, log }: OpenedStorage): string {
  // An empty member knows itself only from the list that it has fetched, and not even that after a restart.
  const self = state.membership.member(log.memberId) ?? log.members.find(({ id }) => id === log.memberId);
  const isLearner = self?.isLearner ?? config.replica;
  return isLearner && config.join === undefined ? addLearnerAgain(log.memberId.toString(16), config) : replaceOrForce;
}

function storageSettings(
  plan: MemoryPlan,
  options: BootstrapOptions,
): Pick<StorageOptions, "checks" | "log" | "recordRing"> {
  const { segmentSizeBytes, recordRing } = options.limits ?? {};
  return {
    checks: options.checks,
    recordRing: recordRing ?? { ringSizeBytes: plan.recordCacheBytes },
    log: {
      connectDiscovery: options.connectDiscovery,
      admission: options.admission,
      ...(segmentSizeBytes === undefined ? {} : { segmentSizeBytes }),
    },
  };
}

function settingsOf(config: MemberConfig, plan: MemoryPlan, memberLimits: MemberLimits): MemberSettings {
  return {
    heartbeatMs: config.heartbeatMs,
    electionTicks: electionTicksOf(config),
    maxRequestBytes: config.maxRequestBytes,
    snapshotCount: config.snapshotCount,
    snapshotCatchupEntries: config.snapshotCatchupEntries,
    maxWals: config.maxWals,
    maxWalBytes: memberLimits.walBytesMax ?? config.maxWalBytes,
    // The WAL of a member in memory keeps nothing.
    walCatchUpBytesMax: config.memory ? 0 : memberLimits.walCatchUpBytesMax,
    logMemoryBytesMax: plan.raftLogBytes,
    writeRecordBytesMax: memberLimits.writeRecordBytes ?? plan.writeRecordBytes,
    isInMemory: config.memory,
    quotaBackendBytes: config.quotaBackendBytes,
    compactionBatchLimit: config.compactionBatchLimit || limits.compactionBatchLimit,
    compactionSleepMs: config.compactionSleepIntervalMs || limits.compactionSleepMs,
    detachesAllHashes: memberLimits.detachesAllHashes,
    autoCompaction: config.autoCompaction,
    warningApplyMs: config.warningApplyMs,
    warningUnaryRequestMs: config.warningUnaryRequestMs,
    applyUnitsPerTurn: memberLimits.applyUnitsPerTurn ?? applyUnitsPerTurn,
    pacing: config.followerPacing ? (memberLimits.pacing ?? pacingLimits) : noPacing,
    leaderPriority: config.leaderPriority,
    leaderTakeover: config.leaderTakeover,
    hastensFirstElection: config.initialElectionTickAdvance,
    preVote: config.preVote,
    replica: config.replica,
    maxLearners: config.maxLearners,
  };
}

function makeRaft(env: Env, config: MemberConfig, opened: OpenedLog, memberLimits: MemberLimits = {}): RawNode {
  const raft = new RawNode({
    id: opened.memberId,
    electionTick: electionTicksOf(config),
    heartbeatTick: 1,
    storage: opened.log,
    random: (bound) => env.random.integer(bound),
    logger: raftLogger(env),
    asyncStorageWrites: true,
    maxSizePerMessage: memberLimits.messageBytesMax ?? messageBytesMaxDefault,
    maxCommittedSizePerReady: messageBytesMaxDefault,
    maxInflightMessages: memberLimits.inflightMessagesMax ?? inflightMessagesMaxDefault,
    maxInflightBytes: inflightBytesMax,
    maxUncommittedEntriesSize: noLimit,
    checkQuorum: true,
    preVote: config.preVote,
    skipCommitResponses: true,
    thrifty: true,
    commitsChangesAlone: true,
  });
  if (opened.bootstrapPeers !== undefined) raft.bootstrap(opened.bootstrapPeers);
  return raft;
}

/** Raft logs this for each write that is acknowledged twice, which is normal when writes overlap. */
const acknowledgedTwice = /^entry at index \d+ missing from unstable log; ignoring$/;

/** Raft's lines in the member's log. */
function raftLogger(env: Env): NonNullable<ConstructorParameters<typeof RawNode>[0]["logger"]> {
  const at = (level: "debug" | "info" | "warn" | "error") => (line: string) => env.logger.log(level, line);
  const info = (line: string): void => at(acknowledgedTwice.test(line) ? "debug" : "info")(line);
  return { debug: at("debug"), info, warning: at("warn"), error: at("error") };
}
