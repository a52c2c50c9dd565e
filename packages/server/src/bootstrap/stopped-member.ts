/**
 * The data of a member that does not run, whoever's it was, with all that its log knows to be committed: the last moments
 * of one that was killed are in its log only. A data directory of ours is brought up to date on the way, as the next start
 * would do; one of Go's stays as it is.
 */

import { emptyBytes, limits } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { type ConfChange, type Entry, EntryType } from "@etcd-ts/raft";
import { confStateOf, type Membership, readApplied, storeConfState } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { MemberState } from "../member/member-parts.js";
import { BufferedBackend } from "../storage/backend/buffered-backend.js";
import type { Database } from "../storage/backend/database.js";
import { currentDatabase } from "../storage/backend/directory.js";
import { DatabaseImage } from "../storage/snapshot/database-image.js";
import { finishSwitch } from "../storage/snapshot/finish-switch.js";
import { importGoDatabase } from "../storage/snapshot/import-go-database.js";
import { listSegments, readLog, segmentsFrom } from "../storage/wal/log-reader.js";
import { Wal } from "../storage/wal/wal.js";
import { atMatchingSnapshotRecord } from "./matching-snapshot-record.js";
import { claimDirectory } from "./open-database.js";
import { followClusterVersion, refuseNewerData, restoreState } from "./restore-state.js";

export type OfflineEnv = Omit<Env, "network">;

export interface StoppedMember {
  readonly config: MemberConfig;
  /** Made for the time of the use when the directory is Go's, and removed. */
  readonly scratchDirectory: string;
}

/** What is done with the data: an image of the database, and the members as of its last entry. */
export type UseOfData<Result> = (image: DatabaseImage, membership: Membership) => Promise<Result>;

/** Calls `use` with an image of the data. Rejects with `BootstrapError`, `WalError`, `ImageFormatError` or `DiskError`. */
export async function withStoppedMember<Result>(
  env: OfflineEnv,
  { config, scratchDirectory }: StoppedMember,
  use: UseOfData<Result>,
): Promise<Result> {
  const { disk } = env;
  const memberDirectory = `${config.dataDir}/member`;
  const walDirectory = config.walDir ?? `${memberDirectory}/wal`;
  if (!(await Wal.exists(disk, walDirectory))) throw new BootstrapError(`${walDirectory} has no write-ahead log`);
  if ((await currentDatabase(disk, memberDirectory)) === undefined) {
    await disk.remove(scratchDirectory);
    await disk.makeDirectory(scratchDirectory);
    try {
      const database = await env.openDatabase(scratchDirectory);
      await importGoDatabase(env, { memberDirectory, walDirectory, database });
      return await withDatabase(env, config, { database, walDirectory }, use);
    } finally {
      await disk.remove(scratchDirectory);
    }
  }
  const lock = await claimDirectory(env, config.dataDir, memberDirectory);
  try {
    await finishSwitch(env, memberDirectory, walDirectory);
    const database = await env.openDatabase((await currentDatabase(disk, memberDirectory)) ?? memberDirectory);
    return await withDatabase(env, config, { database, walDirectory }, use);
  } finally {
    await lock.release();
  }
}

async function withDatabase<Result>(
  env: OfflineEnv,
  config: MemberConfig,
  { database, walDirectory }: { readonly database: Database; readonly walDirectory: string },
  use: UseOfData<Result>,
): Promise<Result> {
  const backend = new BufferedBackend({
    clock: env.clock,
    digest: env.digest,
    database,
    commitIntervalMs: limits.backendBatchIntervalMs,
    commitOperations: limits.backendBatchLimit,
    // Who waits for the commit hears of it as well.
    onFailure: () => undefined,
  });
  try {
    const state = restoreState(env, config, { backend, assigned: undefined });
    refuseNewerData(backend, state.membership);
    await applyLog(env, walDirectory, backend, state);
    followClusterVersion(backend, state);
    await backend.flush();
    const pinned = await backend.pinDurable(state.machine.applied.index);
    const image = await DatabaseImage.open(env.clock, pinned, new AbortController().signal);
    try {
      return await use(image, state.membership);
    } finally {
      image.close();
    }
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
): Promise<void> {
  const applied = readApplied(backend);
  const { opened } = await atMatchingSnapshotRecord({ disk, digest }, directory, applied.index, async (mark) => {
    const segments = segmentsFrom(directory, await listSegments(disk, directory), mark.index);
    return readLog(disk, digest, directory, segments, mark);
  });
  const { entries, hardState } = opened;
  for (const entry of entries.filter(({ index }) => index > applied.index)) {
    // What the only voter has written is committed, whether it came to say so or not.
    const voters = state.membership.members().filter(({ isLearner }) => !isLearner);
    if (entry.index > hardState.commit && voters.length !== 1) break;
    applyEntry(entry, backend, state);
    if (backend.isCongested) await backend.whenRelieved();
  }
}

function applyEntry(entry: Entry, backend: BufferedBackend, { machine, membership }: MemberState): void {
  if (entry.type === EntryType.normal) {
    const options = { shouldApply: true, wantsResult: () => false, nowMs: 0 };
    machine.apply(entry, options, Number.POSITIVE_INFINITY);
    return;
  }
  const { type, nodeId, context = emptyBytes } = decodeConfChange(entry.data ?? emptyBytes);
  const change = { type, nodeId, context } as ConfChange & { readonly context: Uint8Array };
  if (membership.refusal(change) === undefined) {
    membership.apply(change);
    storeConfState(backend, confStateOf(membership.members()));
  }
  machine.sealEntry(entry.index, entry.term);
}
