/**
 * Whether a member's state continues a history. The cluster id cannot tell, because a cluster keeps it when it starts
 * again empty or from an older snapshot, and nothing of ours may be added to the replicated state. So the state itself
 * is compared with the end of the history.
 */

import { crc32c, latin1FromBytes } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import type { History } from "./catalogue.js";
import { hashOf } from "./key-hash.js";
import type { OpenChain } from "./open-chain.js";
import type { ReadableChain } from "./readable-chain.js";
import type { BackupSource, MemberJournal } from "./source-member.js";
import { type Moment, stateAtIndex } from "./timeline.js";
import { partOf, type RowDifference } from "./unversioned-state.js";

/** A member's snapshot. */
export interface Capture extends Moment {
  readonly snapshot: OpenChain;
  readonly source: BackupSource;
  /** Up to the snapshot's position. */
  readonly journal: MemberJournal | undefined;
}

export type Lineage =
  | { readonly kind: "continues" }
  /** The member has an earlier state of the history: the last backup was taken from another one. */
  | { readonly kind: "behind" }
  | { readonly kind: "differs"; readonly reason: string }
  /** Nothing contradicts the history, but compaction has left nothing to confirm it. */
  | { readonly kind: "unknown"; readonly reason: string };

const continues: Lineage = { kind: "continues" };

/** `end` is undefined when nothing of the history can be read. */
export async function lineageOf(capture: Capture, history: History, end: ReadableChain | undefined): Promise<Lineage> {
  const { position, journal } = capture;
  const { last, origin } = history.newest;
  if (position.revision < last || position.index < (origin?.index ?? 0)) {
    if (end !== undefined && (await isBehind(capture, end))) return { kind: "behind" };
    return differs(position.revision < last ? "the cluster's revisions have gone back" : "the Raft log has been reset");
  }
  // Each revision takes an entry.
  if (origin !== undefined && position.index - origin.index < position.revision - last) {
    return differs("the Raft log has been reset");
  }
  if (end === undefined)
    return beganAfter(journal, history) ? differs("the member began after the last backup") : continues;
  if (journal !== undefined && journal.id === end.header?.journalId) return continues;
  const reason = contradiction(capture, end) ?? (await stateContradiction(capture, end));
  if (reason !== undefined) return differs(reason);
  const { revision } = end.position;
  if (capture.state.compactRevision > revision) return compareSurvivors(capture, end);
  return (await haveSameKeys(capture, end, revision)) ? continues : differs(`the keys at revision ${revision} differ`);
}

/** Whether the member began empty or restored, at a time after the history's last file. */
function beganAfter(journal: MemberJournal | undefined, { newest }: History): boolean {
  return (
    journal !== undefined &&
    journal.start.term <= 1 &&
    (journal.timestamps[0]?.timeMs ?? Number.POSITIVE_INFINITY) > newest.takenAt.getTime() &&
    journal.start.index < (newest.origin?.index ?? 0)
  );
}

function differs(reason: string): Lineage {
  return { kind: "differs", reason };
}

async function isBehind(capture: Capture, end: ReadableChain): Promise<boolean> {
  const { source, position, state } = capture;
  if (source.isCurrent || source.memberId === end.header?.memberId) return false;
  if (position.revision > end.position.revision) return false;
  if (Math.max(state.compactRevision, end.fullCompactRevision) > position.revision) return false;
  return haveSameKeys(capture, end, position.revision);
}

/** Something has gone back that only rises within a history. */
function contradiction({ position, state, journal }: Capture, end: ReadableChain): string | undefined {
  if (journal !== undefined && journal.memberId === end.header?.memberId && journal.openedIndex < end.position.index) {
    return "the member has started with less data than its last backup has";
  }
  if (position.term !== 0 && position.term < end.position.term) return "the Raft term has gone back";
  if (state.authRevision < end.state.authRevision) return "changes to users and roles have been undone";
  if (state.compactRevision < end.state.compactRevision) return "a compaction has been undone";
  return undefined;
}

async function stateContradiction(capture: Capture, end: ReadableChain): Promise<string | undefined> {
  const { journal, state, snapshot } = capture;
  const { index } = end.position;
  if (journal !== undefined && index > 0 && journal.start.index <= index) {
    const then = await stateAtIndex(capture, journal, index, snapshot.pacer);
    // Members that are configured differently may store different TTLs for one lease.
    const counts = ({ bucket, existed, exists }: RowDifference): boolean => bucket !== "lease" || existed !== exists;
    const difference = (await then.differencesTo(end.state, snapshot.pacer)).find(counts);
    return difference === undefined ? undefined : `the state of ${partOf(difference)} at the last backup differs`;
  }
  if (state.authRevision !== end.state.authRevision) return undefined;
  const differences = await state.differencesTo(end.state, snapshot.pacer);
  const usersDiffer = differences.some(({ bucket }) => bucket === "authUsers" || bucket === "authRoles");
  return usersDiffer ? "users or roles differ" : undefined;
}

async function haveSameKeys({ snapshot, state }: Capture, end: ReadableChain, revision: number): Promise<boolean> {
  const bounds = { revision, compactRevision: Math.max(state.compactRevision, end.fullCompactRevision) };
  return (await hashOf(snapshot, bounds)) === (await hashOf(end.backup, bounds));
}

interface LiveKey {
  readonly main: number;
  readonly createRevision: number;
  readonly isLeased: boolean;
  readonly checksum: number;
}

/** The member has compacted the history's last revision. Its keys that were created by then must be the history's. */
async function compareSurvivors({ snapshot, state }: Capture, end: ReadableChain): Promise<Lineage> {
  const { revision } = end.position;
  const backedUp = await liveKeys(end.backup, revision);
  let survivors = 0;
  for (const [key, now] of await liveKeys(snapshot, state.compactRevision)) {
    await snapshot.pacer.step();
    if (now.createRevision > revision || key === "") continue;
    const then = backedUp.get(key);
    const isSame = now.main > revision ? then?.createRevision === now.createRevision : then?.checksum === now.checksum;
    if (!isSame) return differs(`the keys at revision ${revision} differ`);
    survivors++;
  }
  // A history of nothing but leased keys, such as locks, has no data that a wrong guess could push out.
  if (survivors > 0 || [...backedUp.values()].every(({ isLeased }) => isLeased)) return continues;
  return { kind: "unknown", reason: "no key of the last backup is left to recognize its history by" };
}

async function liveKeys(backup: OpenChain, revision: number): Promise<ReadonlyMap<string, LiveKey>> {
  const live = new Map<string, LiveKey>();
  await backup.eachRecord(revision, ({ main, isTombstone, value }) => {
    const { key, createRevision, lease } = decodeKeyValue(value);
    if (isTombstone) live.delete(latin1FromBytes(key));
    else live.set(latin1FromBytes(key), { main, createRevision, isLeased: lease !== 0n, checksum: crc32c(0, value) });
    return undefined;
  });
  return live;
}
