/**
 * Carries out a stored recovery plan while the source's storage is opened. The source applies its whole log, records a
 * snapshot far ahead of every other log, and then brings its database to that snapshot in one transaction. After a crash,
 * the log and the database show which step is next. See docs/internals/recovery.md.
 */

import { bytesFromLatin1, emptyBytes } from "@etcd-ts/api";
import { AlarmType, decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, type Entry, EntryType, noLimit } from "@etcd-ts/raft";
import {
  Budget,
  type Member as ClusterMember,
  confStateOf,
  encodeRevisionKey,
  RestoringIndex,
  runToEnd,
  storeConfState,
} from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { Env } from "../env.js";
import { lastEntryOf } from "../member/last-entry.js";
import type { MemberState } from "../member/member-parts.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { findLatestMark } from "../storage/wal/log-reader.js";
import { Wal } from "../storage/wal/wal.js";
import { applyEntry } from "./apply-entry.js";
import type { MemberDirectories } from "./find-database.js";
import type { OpenedLog } from "./open-log.js";
import { noteForcedStart } from "./restored-history.js";
import { readPlan, removePlan, type StoredPlan } from "./stored-plan.js";

export interface SourceParts extends MemberDirectories {
  readonly env: Pick<Env, "digest" | "disk" | "logger">;
  readonly backend: BufferedBackend;
  /** The metadata of the log that the database belongs to. */
  readonly owner: Uint8Array | undefined;
  readonly state: MemberState;
  /** What the key index of `state` was made with. */
  readonly rows: RestoringIndex;
}

/** Opens the log with `openLog`, and finishes a recovery if there is a plan. Nothing stays open when this rejects. */
export async function openAndRecover(parts: SourceParts, openLog: () => Promise<OpenedLog>): Promise<OpenedLog> {
  const { env, memberDirectory } = parts;
  const plan = await readPlan(env.disk, memberDirectory);
  if (plan === undefined) return openLog();
  refuseOtherMember(parts, plan);
  // The log cannot be opened while its snapshot record is ahead of the database.
  if (await stoppedAfterRecord(parts, plan)) await editDatabase(parts, plan);
  const log = await openLog();
  try {
    const recovered = parts.state.machine.applied.index < plan.index ? await recover(parts, plan, log) : log;
    await removePlan(env.disk, memberDirectory);
    return recovered;
  } catch (error) {
    await Promise.allSettled([log.wal.close()]);
    throw error;
  }
}

function refuseOtherMember({ owner = emptyBytes, memberDirectory }: SourceParts, plan: StoredPlan): void {
  const { nodeId, clusterId } = decodeMetadata(owner);
  if (String(nodeId) === plan.source && String(clusterId) === plan.clusterId) return;
  throw new BootstrapError(`the recovery plan in ${memberDirectory} is that of another member than the database`);
}

async function stoppedAfterRecord({ env, state, walDirectory }: SourceParts, plan: StoredPlan): Promise<boolean> {
  if (state.machine.applied.index !== plan.lastIndex || !(await Wal.exists(env.disk, walDirectory))) return false;
  const { index, term } = await findLatestMark(env.disk, env.digest, walDirectory);
  return index === plan.index && term === plan.term;
}

async function recover(parts: SourceParts, plan: StoredPlan, opened: OpenedLog): Promise<OpenedLog> {
  const { env, state, memberDirectory } = parts;
  const { wal, log } = opened;
  const { lastIndex, lastTerm } = lastEntryOf(log);
  if (lastIndex !== plan.lastIndex || lastTerm !== plan.lastTerm || log.initialState().hardState.term >= plan.term) {
    env.logger.log("warn", "discarded the recovery plan, because the cluster has gone on since it was accepted");
    return opened;
  }
  await applyWholeLog(parts, plan, opened);
  await noteForcedStart(env.disk, memberDirectory);
  const { index, term } = plan;
  const members = membersAfter(state.membership.members(), plan);
  const metadata = { index, term, confState: confStateOf(members) };
  const hardState = { term, vote: 0n, commit: index };
  await wal.saveReceivedSnapshot(metadata);
  await wal.save(hardState, []);
  await editDatabase(parts, plan);
  log.applySnapshot({ data: undefined, metadata });
  log.setHardState(hardState);
  return { ...opened, markedIndex: index, members };
}

/** An entry that is not known to be committed may have been acknowledged. If it was not, its outcome was open. */
async function applyWholeLog({ backend, state }: SourceParts, plan: StoredPlan, { log }: OpenedLog): Promise<void> {
  const { index } = state.machine.applied;
  const entries = index < plan.lastIndex ? log.entries(index + 1, plan.lastIndex + 1, noLimit) : [];
  if (typeof entries === "string") throw new Error(`assertion failed: the entries after ${index} are ${entries}`);
  for (const entry of entries) {
    if (removesSurvivor(entry, plan)) state.machine.sealEntry(entry.index, entry.term);
    else applyEntry(entry, backend, state);
    if (backend.isCongested) await backend.whenRelieved();
  }
  await backend.flush();
}

/** The plan says who stays, and a member that has been removed could not. */
function removesSurvivor({ type, data = emptyBytes }: Entry, { source, kept }: StoredPlan): boolean {
  const change = type === EntryType.confChange ? decodeConfChange(data) : undefined;
  return change?.type === ConfChangeType.removeNode && [source, ...kept].includes(String(change.nodeId));
}

function membersAfter(members: readonly ClusterMember[], { source, kept }: StoredPlan): readonly ClusterMember[] {
  return members
    .filter(({ id }) => [source, ...kept].includes(String(id)))
    .map((member) => ({ ...member, isLearner: String(member.id) !== source }));
}

/** All changes belong to one sealed entry, so they are committed together. */
async function editDatabase({ env, backend, state, rows }: SourceParts, plan: StoredPlan): Promise<void> {
  const { machine, membership, mvcc, alarms } = state;
  const { source, revision } = plan;
  const keptRevision = mvcc.currentRevision();
  membership.recover(membersAfter(membership.members(), plan), { source, keptRevision, revision });
  storeConfState(backend, membership.confState());
  for (const { memberId, alarm } of alarms.get(AlarmType.NONE)) {
    if (membership.isRemoved(memberId)) alarms.deactivate(memberId, alarm);
  }
  // The current revision is never below that of a compaction, here as in Go etcd.
  backend.put("meta", bytesFromLatin1("scheduledCompactRev"), encodeRevisionKey(revision, 0));
  machine.sealEntry(plan.index, plan.term);
  await backend.flush();
  // The key index is kept. Its checkpoint gets the new revision as an ordinary change, before the compaction begins.
  const sameRows = new RestoringIndex(rows.index, keptRevision);
  runToEnd(machine.restoreTask(backend, new Budget(Number.POSITIVE_INFINITY), sameRows));
  const fields = { "kept-revision": keptRevision, revision, index: plan.index, term: plan.term };
  env.logger.log("warn", "recovered the cluster from this member, which is the only voter now", fields);
}
