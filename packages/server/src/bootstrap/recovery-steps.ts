/**
 * Carries out a recovery, a forced start or the end of a restore while the member's storage is opened. The member applies
 * its log, records a snapshot ahead of every other log, and then brings its database to that snapshot in one transaction.
 * After a crash, the log and the database show which step is next. See docs/internals/recovery.md.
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
import { hexId } from "../peers/identity.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { readPendingRestore } from "../storage/pending-restore.js";
import { findLatestMark } from "../storage/wal/log-reader.js";
import { Wal } from "../storage/wal/wal.js";
import { applyEntry } from "./apply-entry.js";
import type { MemberDirectories } from "./find-database.js";
import { forcedPlan } from "./force-new-cluster.js";
import type { OpenedLog } from "./open-log.js";
import { objectionToPlan } from "./outdated-plan.js";
import { noteForcedStart } from "./restored-history.js";
import { readPlan, removePlan, type StoredPlan, writePlan } from "./stored-plan.js";

export interface SourceParts extends MemberDirectories {
  readonly env: Pick<Env, "clock" | "digest" | "disk" | "logger" | "network">;
  readonly electionMs: number;
  /** This process has just accepted the plan, so the other members need not be asked again. */
  readonly hasFreshPlan: boolean;
  /** See `StartChecks`. */
  backedUpRevision(): Promise<number>;
  readonly backend: BufferedBackend;
  /** The metadata of the log that the database belongs to. */
  readonly owner: Uint8Array | undefined;
  readonly state: MemberState;
  /** What the key index of `state` was made with. */
  readonly rows: RestoringIndex;
}

/** Opens the log with `openLog`, and finishes a stored plan. Nothing stays open when this rejects. */
export async function openAndRecover(parts: SourceParts, openLog: () => Promise<OpenedLog>): Promise<OpenedLog> {
  const plan = await resumedPlan(parts);
  const log = await openLog();
  try {
    return plan === undefined ? log : await carryOut(parts, plan, log);
  } catch (error) {
    await Promise.allSettled([log.wal.close()]);
    throw error;
  }
}

/** Rejects with `BootstrapError` if the member cannot be forced. It changes nothing until the returned function is called. */
export async function prepareForce(parts: SourceParts, opened: OpenedLog): Promise<() => Promise<OpenedLog>> {
  const { env, state, memberDirectory } = parts;
  const { lastIndex, lastTerm } = lastEntryOf(opened.log);
  const entries = unappliedEntries(parts, opened);
  const pending = await readPendingRestore(env.disk, memberDirectory);
  const known = Math.max(pending?.highestRevision ?? 0, await parts.backedUpRevision());
  // Each entry that is not applied yet may make a revision.
  const revision = Math.max(state.mvcc.currentRevision() + entries.length, known);
  const { term, commit } = opened.log.initialState().hardState;
  const member = { ...opened, members: state.membership.members(), entries, commit, lastIndex, lastTerm };
  const plan = forcedPlan({ ...member, highest: { index: lastIndex, term, revision } }, env.clock.wallTime());
  return async () => {
    const ids = { "cluster-id": hexId(opened.clusterId), "local-member-id": hexId(opened.memberId) };
    env.logger.log("info", "forcing restart member", { ...ids, "commit-index": commit });
    if (plan === undefined) return noteForcedStart(env.disk, memberDirectory).then(() => opened);
    await writePlan(env.disk, memberDirectory, plan);
    return carryOut(parts, plan, opened);
  };
}

/** The stored plan, unless it is dropped. The log can be opened afterwards. */
async function resumedPlan(parts: SourceParts): Promise<StoredPlan | undefined> {
  const { env, electionMs, state, memberDirectory } = parts;
  const plan = await readPlan(env.disk, memberDirectory);
  if (plan === undefined) return undefined;
  refuseOtherMember(parts, plan);
  if (state.machine.applied.index >= plan.index) return plan;
  const hasRecord = await stoppedAfterRecord(parts, plan);
  const situation = { members: state.membership.members(), hasBegun: hasRecord || hasJumped(parts, plan), electionMs };
  const objection = parts.hasFreshPlan ? undefined : await objectionToPlan(env, plan, situation);
  if (objection !== undefined) {
    env.logger.log("warn", `discarded the recovery plan, because ${objection}`);
    await removePlan(env.disk, memberDirectory);
    return undefined;
  }
  // The log cannot be opened while its snapshot record is ahead of the database.
  if (hasRecord) await editDatabase(parts, plan);
  return plan;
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

function hasJumped({ state }: SourceParts, { revision }: StoredPlan): boolean {
  return revision > 0 && state.mvcc.currentRevision() >= revision;
}

async function carryOut(parts: SourceParts, plan: StoredPlan, opened: OpenedLog): Promise<OpenedLog> {
  const { env, state, memberDirectory } = parts;
  const { lastIndex, lastTerm } = lastEntryOf(opened.log);
  const isDone = state.machine.applied.index >= plan.index;
  const hasGoneOn =
    lastIndex !== plan.lastIndex || lastTerm !== plan.lastTerm || opened.log.initialState().hardState.term >= plan.term;
  if (!isDone && hasGoneOn)
    env.logger.log("warn", "discarded the recovery plan, because the cluster has gone on since it was accepted");
  const log = isDone || hasGoneOn ? opened : await jump(parts, await applyWholeLog(parts, plan, opened), opened);
  await removePlan(env.disk, memberDirectory);
  return log;
}

/**
 * An entry that is not known to be committed may have been acknowledged. If it was not, its outcome was open, so it may be
 * applied. But the lost members may have given its revision to another entry, so it gets one above the jump.
 */
async function applyWholeLog(parts: SourceParts, given: StoredPlan, opened: OpenedLog): Promise<StoredPlan> {
  const { env, backend, state, memberDirectory } = parts;
  const { commit } = opened.log.initialState().hardState;
  let plan = given;
  for (const entry of unappliedEntries(parts, opened)) {
    if (entry.index > commit && plan.revision > 0 && !hasJumped(parts, plan)) {
      plan = { ...plan, keptRevision: state.mvcc.currentRevision() };
      await writePlan(env.disk, memberDirectory, plan);
      await commitWithJump(parts, plan, state.machine.applied);
    }
    if (removesSurvivor(entry, plan)) state.machine.sealEntry(entry.index, entry.term);
    else applyEntry(entry, backend, state);
    if (backend.isCongested) await backend.whenRelieved();
  }
  await backend.flush();
  return plan;
}

function unappliedEntries({ state }: SourceParts, { log }: OpenedLog): readonly Entry[] {
  const { index } = state.machine.applied;
  const entries = index < log.lastIndex() ? log.entries(index + 1, log.lastIndex() + 1, noLimit) : [];
  if (typeof entries === "string") throw new Error(`assertion failed: the entries after ${index} are ${entries}`);
  return entries;
}

/** The plan says who stays, and a member that has been removed could not. */
function removesSurvivor({ type, data = emptyBytes }: Entry, { source, kept }: StoredPlan): boolean {
  const change = type === EntryType.confChange ? decodeConfChange(data) : undefined;
  return change?.type === ConfChangeType.removeNode && [source, ...kept].includes(String(change.nodeId));
}

async function jump(parts: SourceParts, plan: StoredPlan, opened: OpenedLog): Promise<OpenedLog> {
  const { state } = parts;
  const { wal, log } = opened;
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

function membersAfter(
  members: readonly ClusterMember[],
  { source, kept, restore }: StoredPlan,
): readonly ClusterMember[] {
  return members
    .filter(({ id }) => [source, ...kept].includes(String(id)))
    .map((member) => ({ ...member, isLearner: restore === undefined && String(member.id) !== source }));
}

async function editDatabase(parts: SourceParts, plan: StoredPlan): Promise<void> {
  const { env, state, memberDirectory } = parts;
  const { keptRevision = state.mvcc.currentRevision(), index, term } = plan;
  if (plan.restore === undefined) {
    await noteForcedStart(env.disk, memberDirectory);
    removeLostMembers(parts, plan, keptRevision);
  } else state.membership.noteRestore(plan.restore);
  await commitWithJump(parts, plan, plan);
  const fields = { "kept-revision": keptRevision, revision: state.mvcc.currentRevision(), index, term };
  if (plan.restore === undefined)
    env.logger.log("warn", "recovered the cluster from this member, which is the only voter now", fields);
  else if (plan.revision === 0)
    env.logger.log("info", "the restored cluster keeps the revision that was chosen", fields);
  else env.logger.log("info", "the restored cluster has raised its revision, and compacts all history", fields);
}

function removeLostMembers({ backend, state }: SourceParts, plan: StoredPlan, keptRevision: number): void {
  const { membership, alarms } = state;
  const facts = { source: plan.source, keptRevision, revision: plan.revision || keptRevision };
  membership.recover(membersAfter(membership.members(), plan), facts, plan.lastTerm);
  storeConfState(backend, membership.confState());
  for (const { memberId, alarm } of alarms.get(AlarmType.NONE)) {
    if (membership.isRemoved(memberId)) alarms.deactivate(memberId, alarm);
  }
}

/** Commits all changes since the last entry together, with the plan's revision unless the store has reached it. */
async function commitWithJump(
  parts: SourceParts,
  plan: StoredPlan,
  { index, term }: { readonly index: number; readonly term: number },
): Promise<void> {
  const { backend, state, rows } = parts;
  const lastRevision = state.mvcc.currentRevision();
  const jumps = plan.revision > lastRevision;
  // The current revision is never below that of a compaction, here as in Go etcd.
  if (jumps) backend.put("meta", bytesFromLatin1("scheduledCompactRev"), encodeRevisionKey(plan.revision, 0));
  if (index > state.machine.applied.index) state.machine.sealEntry(index, term);
  else backend.sealEntry(index, term);
  await backend.flush();
  if (!jumps) return;
  // The key index is kept. Its checkpoint gets the new revision as an ordinary change, before the compaction begins.
  const sameRows = new RestoringIndex(rows.index, lastRevision);
  runToEnd(state.machine.restoreTask(backend, new Budget(Number.POSITIVE_INFINITY), sameRows));
}
