/**
 * The data of a member that does not run, ours or Go etcd's, with all that its log knows to be committed: the last
 * moments of one that was killed are in its log only. The directory is only read, unless the caller is going to replace
 * our database.
 */

import { limits } from "@etcd-ts/api";
import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import type { Entry } from "@etcd-ts/raft";
import type { Membership, RestoringIndex } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { MemberState } from "../member/member-parts.js";
import { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { readOwner } from "../storage/backend/owner.js";
import { explainWalError, replaceOrKeepDatabase, withAdvice } from "../storage/recovery-advice.js";
import { DatabaseImage } from "../storage/snapshot/database-image.js";
import { finishSwitch, unfinishedSwitch } from "../storage/snapshot/finish-switch.js";
import { openUnconverted } from "../storage/snapshot/format-conversion.js";
import { checkUnused, hasGoDatabase, importGoDatabase } from "../storage/snapshot/import-go-database.js";
import { listSegments, readLog, segmentsFrom } from "../storage/wal/log-reader.js";
import { Wal } from "../storage/wal/wal.js";
import { applyEntry } from "./apply-entry.js";
import { checkedIndex, checkUsersAndRoles } from "./check-rows.js";
import { databaseFacts } from "./database-facts.js";
import { describeFile, type FoundDatabase, liveDirectory } from "./find-database.js";
import { type DatabaseFacts, findMatchingRecord } from "./matching-snapshot-record.js";
import { claimDirectory } from "./open-database.js";
import { isImportOutdated } from "./outdated-import.js";
import { lockForReading } from "./reading-lock.js";
import { followClusterVersion, refuseNewerData, restoreState } from "./restore-state.js";

export type OfflineEnv = Omit<Env, "network">;

export interface StoppedMember {
  readonly config: MemberConfig;
  /** Made for the time of the use when the directory is Go's, and removed. It is empty if the caller knows that it is ours. */
  readonly scratchDirectory: string;
  /** Takes the database as it is, without the entries that only the log has: for a log that is lost or damaged. */
  readonly ignoresLog?: boolean;
  /** Applies the log in memory, under a shared lock. Otherwise a database of data format 2 is brought up to date. */
  readonly isReadOnly?: boolean;
  /** The complete index, from a caller that has just read and checked all rows of our database. */
  readonly rows?: RestoringIndex | undefined;
  /** Changes the state before the image is made. It is not called when the log is ignored. */
  readonly prepare?: (backend: BufferedBackend, state: MemberState, memberId: bigint) => void;
  /**
   * Also applies the entries that are not known to be committed, because they may have been acknowledged. It needs
   * `isReadOnly`, and the image is only for a new cluster: the member's own cluster may replace those entries.
   */
  readonly appliesWholeLog?: boolean;
}

/** The log is ignored, and the database has applied nothing. */
export class EmptyDatabaseError extends BootstrapError {}

/** Receives an image of the database, and the members as of its last entry. */
export type UseOfData<Result> = (image: DatabaseImage, membership: Membership) => Promise<Result>;

/**
 * Calls `use` with an image of the data. Rejects with `BootstrapError`, `WalError`, `DatabaseFileError`,
 * `ImageFormatError` or `DiskError`.
 */
export function withStoppedMember<Result>(
  env: OfflineEnv,
  member: StoppedMember,
  use: UseOfData<Result>,
): Promise<Result> {
  return withState(env, member, async (backend, state, log) => {
    const uncommitted = log?.uncommitted ?? [];
    if (member.appliesWholeLog === true) {
      for (const entry of uncommitted) {
        applyEntry(entry, backend, state);
        if (backend.isCongested) await backend.whenRelieved();
      }
    } else if (uncommitted.length > 0) {
      env.logger.log("warn", "left out the last entries of the log, which this member does not know to be committed", {
        "number-of-entries": uncommitted.length,
        advice: 'they may have been acknowledged; "etcdutl snapshot save" includes them',
      });
    }
    if (log !== undefined) member.prepare?.(backend, state, log.memberId);
    followClusterVersion(backend, state);
    await backend.flush();
    const pinned = await backend.pinDurable(state.machine.applied.index);
    const image = await DatabaseImage.open(env.clock, pinned, new AbortController().signal);
    try {
      return await use(image, state.membership);
    } finally {
      image.close();
    }
  });
}

/** Rejects as `withStoppedMember` unless a member can start on the data. The directory is ours, and is only read. */
export function checkStoppedMember(
  env: OfflineEnv,
  member: Pick<StoppedMember, "config" | "ignoresLog" | "rows">,
): Promise<void> {
  return withState(env, { ...member, scratchDirectory: "", isReadOnly: true }, async () => {});
}

interface AppliedLog {
  readonly memberId: bigint;
  /** The last entries, which are not known to be committed, and are not applied. */
  readonly uncommitted: readonly Entry[];
}

type UseOfState<Result> = (
  backend: BufferedBackend,
  state: MemberState,
  log: AppliedLog | undefined,
) => Promise<Result>;

async function withState<Result>(
  env: OfflineEnv,
  { config, scratchDirectory, ignoresLog = false, isReadOnly = false, rows }: StoppedMember,
  use: UseOfState<Result>,
): Promise<Result> {
  const { disk } = env;
  const memberDirectory = `${config.dataDir}/member`;
  const walDirectory = ignoresLog ? undefined : (config.walDir ?? `${memberDirectory}/wal`);
  if (walDirectory !== undefined && !(await Wal.exists(disk, walDirectory))) {
    const finding = `${walDirectory} has no write-ahead log`;
    throw new BootstrapError(withAdvice(finding, `check --data-dir and --wal-dir; ${replaceOrKeepDatabase}`));
  }
  const directories = { memberDirectory, walDirectory };
  try {
    const isOutdated = scratchDirectory !== "" && (await isImportOutdated(env, directories));
    const isOurs = (await liveDirectory(disk, memberDirectory)) !== undefined && !isOutdated;
    return await (isOurs
      ? withOurDatabase(env, config, { ...directories, isReadOnly, rows }, use)
      : withGoDatabase(env, config, { ...directories, scratchDirectory }, use));
  } catch (error) {
    throw explainWalError(error);
  }
}

interface Directories {
  readonly memberDirectory: string;
  /** It is undefined when the log is ignored. */
  readonly walDirectory: string | undefined;
}

async function withGoDatabase<Result>(
  env: OfflineEnv,
  config: MemberConfig,
  { memberDirectory, walDirectory, scratchDirectory }: Directories & { readonly scratchDirectory: string },
  use: UseOfState<Result>,
): Promise<Result> {
  const { disk } = env;
  if (walDirectory === undefined) {
    if (!(await hasGoDatabase(disk, memberDirectory))) throw new BootstrapError(`${memberDirectory} has no database`);
    await checkUnused(env, config.walDir ?? `${memberDirectory}/wal`);
  }
  await disk.remove(scratchDirectory);
  await disk.makeDirectory(scratchDirectory);
  try {
    const database = await env.openDatabase(scratchDirectory);
    const description = await importGoDatabase(env, { memberDirectory, walDirectory, database });
    return await withDatabase(env, config, { database, description, walDirectory }, use);
  } finally {
    await disk.remove(scratchDirectory);
  }
}

async function withOurDatabase<Result>(
  env: OfflineEnv,
  config: MemberConfig,
  {
    memberDirectory,
    walDirectory,
    isReadOnly,
    rows,
  }: Directories & Pick<StoppedMember, "rows"> & { readonly isReadOnly: boolean },
  use: UseOfState<Result>,
): Promise<Result> {
  const lock = await (isReadOnly
    ? lockForReading(env.disk, config)
    : claimDirectory(env, config.dataDir, memberDirectory));
  try {
    if (walDirectory !== undefined && !isReadOnly) await finishSwitch(env, memberDirectory, walDirectory);
    const received =
      walDirectory === undefined ? undefined : await unfinishedSwitch(env, memberDirectory, walDirectory);
    const directory = received?.directory ?? (await liveDirectory(env.disk, memberDirectory)) ?? memberDirectory;
    const database = await (isReadOnly
      ? env.openDatabase(directory, { mustExist: true, isReadOnly })
      : openUnconverted(env, memberDirectory, directory));
    return await withDatabase(env, config, { database, description: describeFile(directory), walDirectory, rows }, use);
  } finally {
    await lock.release();
  }
}

async function withDatabase<Result>(
  env: OfflineEnv,
  config: MemberConfig,
  found: Pick<FoundDatabase, "database" | "description"> &
    Pick<Directories, "walDirectory"> &
    Pick<StoppedMember, "rows">,
  use: UseOfState<Result>,
): Promise<Result> {
  const { database, walDirectory } = found;
  const backend = new BufferedBackend({
    clock: env.clock,
    digest: env.digest,
    database,
    commitIntervalMs: limits.backendBatchIntervalMs,
    commitOperations: limits.backendBatchLimit,
    // The caller that awaits the commit gets the failure too.
    onFailure: () => undefined,
  });
  try {
    checkUsersAndRoles(backend);
    const rows = found.rows ?? (await checkedIndex(env, `${config.dataDir}/member`, backend, readOwner(database)));
    const state = restoreState(env, config, { backend, assigned: undefined, rows });
    refuseNewerData(backend, state.membership);
    const facts = databaseFacts(found, backend, state.membership);
    let log: AppliedLog | undefined;
    if (walDirectory !== undefined) log = await applyLog(env, walDirectory, backend, state, facts);
    else if (facts.applied.index === 0) {
      const advice = "if the member was stopped during its first start, start it, and stop it once it is ready";
      throw new EmptyDatabaseError(`${facts.description} has applied no entry: it is empty; ${advice}`);
    }
    await backend.flush();
    return await use(backend, state, log);
  } finally {
    await backend.close();
  }
}

/** Applies the committed entries of the log that the database does not have. */
async function applyLog(
  { disk, digest }: OfflineEnv,
  directory: string,
  backend: BufferedBackend,
  state: MemberState,
  facts: DatabaseFacts,
): Promise<AppliedLog> {
  const { applied } = facts;
  const { mark, read, check } = await findMatchingRecord({ disk, digest }, directory, facts);
  const segments = segmentsFrom(directory, await listSegments(disk, directory), mark.index);
  const log = await readLog(disk, digest, directory, segments, mark, read);
  check(log);
  const { entries, hardState } = log;
  const memberId = decodeMetadata(log.metadata).nodeId;
  for (const entry of entries.filter(({ index }) => index > applied.index)) {
    // What the only voter has written is committed, whether or not its hard state says so yet.
    const voters = state.membership.members().filter(({ isLearner }) => !isLearner);
    if (entry.index > hardState.commit && voters.length !== 1) {
      return { memberId, uncommitted: entries.filter(({ index }) => index >= entry.index) };
    }
    applyEntry(entry, backend, state);
    if (backend.isCongested) await backend.whenRelieved();
  }
  return { memberId, uncommitted: [] };
}
