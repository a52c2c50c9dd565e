/** Compares a member's snapshot with a history: with its data where that can be read, and otherwise with its proofs. */

import type { Proof, SnapshotDigests } from "@etcd-ts/api/backuppb";
import { isLater } from "./backup-file.js";
import type { Candidate } from "./candidates.js";
import { lastFileOf } from "./catalogue.js";
import { type DigestKey, digesterOf, isUserOrRole, unkeyed } from "./digester.js";
import { hashOf } from "./key-hash.js";
import { checkPositions, isEmpty, type LineageFacts, mayHaveRestarted } from "./lineage.js";
import type { OpenChain } from "./open-chain.js";
import { extendedState, ProofBuilder, sum } from "./proof.js";
import {
  checkState,
  combined,
  confirms,
  contradicts,
  type Finding,
  keysDiffer,
  LiveKeysDigest,
  ProofCheck,
  RevisionCheck,
  silent,
  suggests,
} from "./proof-check.js";
import type { ReadableChain } from "./readable-chain.js";
import type { BackupSource, MemberJournal } from "./source-member.js";
import { type Moment, stateAtIndex } from "./timeline.js";
import { partOf, type RowDifference, type UnversionedState } from "./unversioned-state.js";

/** A member's snapshot. */
export interface Capture extends Moment {
  readonly snapshot: OpenChain;
  readonly source: BackupSource;
  /** The member's journal, which ends at the snapshot's position. */
  readonly journal: MemberJournal | undefined;
}

const authUndone = contradicts("changes to users and roles have been undone");

/** Gathers the facts for `judgeLineage`. `end` is undefined when nothing of the history can be read. */
export async function compareWith(
  capture: Capture,
  candidate: Candidate,
  end: ReadableChain | undefined,
): Promise<LineageFacts> {
  const { history, header, position } = candidate;
  // If the last file is damaged, the file before it tells whether this process has been writing the history.
  const byPosition = checkPositions(capture, { position, header: header ?? end?.header });
  const needsData = byPosition.kind === "silent";
  const isEarlier = capture.position.revision < position.revision || capture.position.index < position.index;
  const isWhole = end !== undefined && !isLater(history.newest, lastFileOf(end.backup.chain));
  const findings = [isEmpty(candidate) && header !== undefined ? confirms : candidate.known];
  const byChain = needsData && end !== undefined ? await compareData(capture, end) : silent;
  // A chain that lacks the last file can rule the history out, but cannot show that the member has its end.
  if (isWhole || byChain.kind === "contradicts") findings.unshift(byChain);
  if (needsData && !isWhole) findings.push(...(await compareHeaders(capture, candidate)));
  return {
    ...{ byPosition, byData: combined(findings), mayBeRestored: mayHaveRestarted(capture, candidate) },
    isBehind: !needsData && isEarlier && end !== undefined && (await isBehind(capture, end)),
    comparable: isWhole || header?.proof ? "data" : header?.keyedProof ? "revisions" : "nothing",
  };
}

/** Compares the proofs of the last file and of the last full backup. That needs no private key. */
async function compareHeaders(capture: Capture, { header, fullHeader, position }: Candidate): Promise<Finding[]> {
  if (header?.proof === undefined)
    return header?.keyedProof ? [await compareRevisions(capture, header.keyedProof)] : [];
  const byLast = await compareProof(capture, header.proof);
  if (fullHeader?.proof === undefined || fullHeader.end?.index === position.index) return [byLast];
  const byFull = await compareProof(capture, fullHeader.proof);
  if (byFull.kind === "contradicts") return [byLast, byFull];
  // Deletions may have emptied the sample that the changes files carry on. Only then does the older sample count in favor.
  const isDepleted = header.proof.sample.length < fullHeader.proof.sample.length / 2;
  if (!isDepleted || byFull.kind === "silent") return [byLast];
  return [byLast, fullHeader.proof.revision === position.revision ? byFull : suggests];
}

/** The proof for a file that ends with this snapshot's state. */
export async function proofOfSnapshot({ snapshot, state, position, journal }: Capture, key: DigestKey): Promise<Proof> {
  const [builder, keys] = [ProofBuilder.of(key, state.compactRevision), new LiveKeysDigest()];
  await snapshot.eachRecord(position.revision, (record) => void keys.add(record, builder.add(record)));
  const spans = journal && extendedState(key, { after: journal.start.index, last: position.index }, journal.changes);
  return {
    ...builder.finish(position.revision, spans),
    snapshot: { keys: keys.finish(), ...authDigestsOf(state, key) },
  };
}

/** `compactRevision` is that of the records in `backup`. */
export async function checkKeys(backup: OpenChain, compactRevision: number, proof: Proof): Promise<Finding> {
  const check = new ProofCheck(proof, compactRevision);
  await backup.eachRecord(check.lastRevision, (record) => void check.add(record));
  return check.finish();
}

async function compareProof({ snapshot, state, journal }: Capture, proof: Proof): Promise<Finding> {
  const byJournal = journal === undefined ? silent : checkState(proof, journal.start.index, journal.changes);
  if (byJournal.kind === "contradicts") return byJournal;
  const [now, then] = [authDigestsOf(state, proof), proof.snapshot];
  if (now.authRevision < (then?.authRevision ?? 0)) return authUndone;
  if (now.authRevision === then?.authRevision && now.auth !== then.auth) return contradicts("users or roles differ");
  return checkKeys(snapshot, state.compactRevision, proof);
}

async function compareRevisions({ snapshot, state }: Capture, proof: Proof): Promise<Finding> {
  if (state.authRevision < (proof.snapshot?.authRevision ?? 0)) return authUndone;
  const check = new RevisionCheck(proof, state.compactRevision);
  await snapshot.eachRecord(proof.revision, (record) => void check.add(record));
  return check.finish();
}

function authDigestsOf(state: UnversionedState, digestKey: DigestKey): Omit<SnapshotDigests, "keys"> {
  const digester = digesterOf(digestKey);
  let auth = 0;
  for (const { key, value } of state.rows(isUserOrRole)) auth = sum(auth, digester.ofRow(key, value));
  return { authRevision: state.authRevision, auth };
}

async function compareData(capture: Capture, end: ReadableChain): Promise<Finding> {
  const { snapshot, state } = capture;
  if (state.authRevision < end.state.authRevision) return authUndone;
  if (state.compactRevision < end.state.compactRevision) return contradicts("a compaction has been undone");
  const reason = await stateContradiction(capture, end);
  if (reason !== undefined) return contradicts(reason);
  const { revision } = end.position;
  if (state.compactRevision <= revision) {
    return (await haveSameKeys(capture, end, revision)) ? confirms : keysDiffer(revision);
  }
  return compareSurvivors(snapshot, state.compactRevision, end);
}

async function isBehind(capture: Capture, end: ReadableChain): Promise<boolean> {
  const { source, position, state } = capture;
  if (source.isCurrent || source.memberId === end.header?.memberId) return false;
  if (position.revision > end.position.revision) return false;
  if (Math.max(state.compactRevision, end.fullCompactRevision) > position.revision) return false;
  return haveSameKeys(capture, end, position.revision);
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
  return differences.some(({ bucket }) => isUserOrRole(bucket)) ? "users or roles differ" : undefined;
}

async function haveSameKeys({ snapshot, state }: Capture, end: ReadableChain, revision: number): Promise<boolean> {
  const bounds = { revision, compactRevision: Math.max(state.compactRevision, end.fullCompactRevision) };
  return (await hashOf(snapshot, bounds)) === (await hashOf(end.backup, bounds));
}

/** The member has compacted the history's last revision. Its keys are compared with a proof that has every key. */
async function compareSurvivors(snapshot: OpenChain, compactRevision: number, end: ReadableChain): Promise<Finding> {
  const { revision } = end.position;
  const builder = ProofBuilder.of(unkeyed, revision, Number.POSITIVE_INFINITY);
  await end.backup.eachRecord(revision, (record) => void builder.add(record));
  return checkKeys(snapshot, compactRevision, builder.finish(revision, undefined));
}
