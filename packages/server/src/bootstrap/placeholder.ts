/**
 * Starts a member whose database is damaged or lost, beside an intact log, so that it can be repaired (repair/). An
 * empty database in memory stands at the log's last snapshot record and holds only the ids of the members. Nothing is
 * applied to it or served from it; it lets Raft run, so the member votes and appends. The files stay where they are.
 */

import { emptyBytes, encodeUtf8 } from "@etcd-ts/api";
import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType } from "@etcd-ts/raft";
import { stringifyMember } from "@etcd-ts/store";
import type { MemberConfig } from "../config/member-config.js";
import { DiskError, type Env } from "../env.js";
import type { Live } from "../member/member-parts.js";
import { DatabaseFileError } from "../storage/backend/database-file-error.js";
import { currentDatabase } from "../storage/backend/directory.js";
import { isDamage } from "../storage/checksums/damage.js";
import { unconfirmedRecord } from "../storage/data-record.js";
import { MemoryDatabase } from "../storage/memory/memory-database.js";
import { explainWalError } from "../storage/recovery-advice.js";
import { findLatestMark, listSegments, readLog, segmentsFrom } from "../storage/wal/log-reader.js";
import type { SnapshotMark } from "../storage/wal/messages.js";
import { Wal } from "../storage/wal/wal.js";
import { liveDirectory, type MemberDirectories } from "./find-database.js";
import { DatabaseBehindLogError } from "./matching-snapshot-record.js";
import { openLog } from "./open-log.js";
import type { OpenedStorage, StorageOptions } from "./open-storage.js";
import { restoreState } from "./restore-state.js";
import { hasPlan } from "./stored-plan.js";

export interface Placeholder {
  /** Says why the database cannot be used. */
  readonly cause: Error;
  /** The other members, as far as the log tells. */
  readonly peerIds: readonly bigint[];
}

/**
 * `cause`: why the storage could not be opened. It is thrown again unless it concerns the database alone and the member
 * has peers. The log passes the same checks as at any start, so a member that has lost synced records stays out.
 */
export async function openWithPlaceholder(
  env: Env,
  config: MemberConfig,
  directories: MemberDirectories,
  options: StorageOptions,
  cause: unknown,
): Promise<OpenedStorage & { readonly placeholder: Placeholder }> {
  const { disk, clock } = env;
  const { memberDirectory, walDirectory } = directories;
  // Both flags make the database the only evidence of what the member had.
  if (!(cause instanceof Error) || config.forceNewCluster || config.unsafeRejoin) throw cause;
  if (!(await isDatabaseLost(env, memberDirectory, cause)) || !(await Wal.exists(disk, walDirectory))) throw cause;
  // The steps of a recovery may have begun, and then this member must not take part in its old cluster.
  if (await hasPlan(disk, memberDirectory)) throw cause;
  let live: Live | undefined;
  try {
    const { mark, peerIds } = await readPeers(env, walDirectory);
    if (peerIds.length === 0) throw cause;
    // The replacement must not be built under the name that CURRENT has now.
    const current = await currentDatabase(disk, memberDirectory);
    if (current !== undefined) await disk.makeDirectory(current);
    live = options.makeLive(new MemoryDatabase(() => new Promise((resolve) => clock.defer(resolve))));
    await fill(live, mark);
    const state = restoreState(env, config, { ...options, backend: live.backend });
    const facts = { description: "the lost database", applied: mark, owner: undefined, knowsMember: () => true };
    const log = await openLog(env, directories, config, { facts, membership: state.membership }, options.log);
    const recorded = { directory: undefined, record: unconfirmedRecord };
    return { live, state, log: { ...log, members: [] }, recorded, placeholder: { cause, peerIds } };
  } catch (error) {
    await live?.backend.close();
    throw explainWalError(error);
  }
}

async function isDatabaseLost({ disk }: Env, memberDirectory: string, error: Error): Promise<boolean> {
  if (isDamage(error) || error instanceof DatabaseFileError || error instanceof DatabaseBehindLogError) return true;
  if (error instanceof DiskError) return error.code === "EIO" && error.path.endsWith("/data.mdb");
  // CURRENT is missing or names a directory that is. One that cannot be read may be of a newer release.
  const succeeds = (work: Promise<unknown>): Promise<boolean> =>
    work.then(
      () => true,
      () => false,
    );
  return (
    (await succeeds(currentDatabase(disk, memberDirectory))) && !(await succeeds(liveDirectory(disk, memberDirectory)))
  );
}

/** The last snapshot record, and the other members that it and the committed entries after it name. */
async function readPeers(
  { disk, digest }: Env,
  directory: string,
): Promise<{ readonly mark: SnapshotMark; readonly peerIds: readonly bigint[] }> {
  const mark = await findLatestMark(disk, digest, directory);
  const segments = segmentsFrom(directory, await listSegments(disk, directory), mark.index);
  const { entries, hardState, metadata } = await readLog(disk, digest, directory, segments, mark);
  const ids = new Set([...(mark.confState?.voters ?? []), ...(mark.confState?.learners ?? [])]);
  for (const { type, index, data = emptyBytes } of entries) {
    if (type !== EntryType.confChange || index > hardState.commit) continue;
    const change = decodeConfChange(data);
    if (change.type === ConfChangeType.removeNode) ids.delete(change.nodeId);
    else if (change.type !== ConfChangeType.updateNode) ids.add(change.nodeId);
  }
  ids.delete(decodeMetadata(metadata).nodeId);
  return { mark, peerIds: [...ids] };
}

async function fill({ backend }: Live, { index, term, confState }: SnapshotMark): Promise<void> {
  const { voters = [], learners = [] } = confState ?? {};
  for (const id of [...voters, ...learners]) {
    const row = stringifyMember({ id, isLearner: learners.includes(id), name: "", peerUrls: [], clientUrls: [] });
    backend.put("members", encodeUtf8(id.toString(16)), encodeUtf8(row));
  }
  backend.sealEntry(index, term);
  await backend.flush();
}
