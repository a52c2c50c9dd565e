/**
 * One backup of a member into a directory, by one of two ways.
 *
 * If the last backup came from the same member and its journal reaches back to it, only the journal and a watch are read.
 * Otherwise (Go etcd, a learner, another member, a restart, a full backup) the member's snapshot is fetched and compared
 * with the directory's histories; the snapshot is then kept as a full backup, or only what is new in it.
 */

import { randomBytes } from "node:crypto";
import { assert } from "@etcd-ts/api";
import type { Proof, Uncertainty } from "@etcd-ts/api/backuppb";
import { isCompactedError } from "@etcd-ts/client";
import { type BackupFile, isLater, type NamedFile, totalBytesOf } from "./backup-file.js";
import { type Candidate, isOpen, type Survey, tryInOrder } from "./candidates.js";
import { type History, lastFileOf } from "./catalogue.js";
import type { RecordVisitor } from "./changes-file.js";
import { type Capture, compareWith, proofOfSnapshot } from "./compare.js";
import { withPart } from "./directory.js";
import { BackupError, EncryptedFileError, isUnreadable, OtherHistoryError } from "./error.js";
import { link } from "./files.js";
import { copyIfRoom } from "./free-space.js";
import { hashOf, type KeyHash } from "./key-hash.js";
import { judgeLineage, type Lineage } from "./lineage.js";
import { OpenChain } from "./open-chain.js";
import type { Pacer } from "./pacer.js";
import { extendedState, ProofBuilder } from "./proof.js";
import { openLastReadable, type ReadableChain, type ReadableEnd } from "./readable-chain.js";
import type { Repository } from "./repository.js";
import type { MemberJournal } from "./source-member.js";
import { type Beginning, judgeBeginning } from "./succession.js";
import { type Journal, timelineBefore, timelineSince } from "./timeline.js";
import { verdict } from "./verdict.js";
import { type BackupContent, writeChanges, writeFull } from "./write-backup.js";

/** A snapshot that the member's running process gave earlier. The file stays the caller's. */
export interface SavedSnapshot {
  readonly path: string;
  readonly takenAt: Date;
}

export interface RunOptions extends Omit<Survey, "standing" | "writer"> {
  /** New files are written to this directory. */
  readonly directory: string;
  readonly repository: Pick<Repository, "store" | "proofKeys" | "hasRecipientsOf">;
  readonly pacer: Pacer;
  readonly isFull: boolean;
  readonly fullIntervalMs: number;
  /** Whether the caller can go on from the end of a history that the member continues. Nothing is written then. */
  canResume?(candidate: Candidate): boolean;
  /** Whether a file is written although only the Raft index has advanced, so that the member's journal continues it. */
  readonly recordsIndex?: boolean | undefined;
  /** It is compared and stored in place of a new snapshot. The caller has the changes that follow it. */
  readonly saved?: SavedSnapshot | undefined;
  /** It is called before the first file of a new history gets its name. */
  beforeNewHistory?(beginning: Beginning): Promise<void>;
}

export interface RunResult {
  /** The id of the history that the member's state belongs to. */
  readonly history: string;
  /** It is undefined when the history has the member's state already. */
  readonly file: NamedFile | undefined;
  /** Says why the backup is a full one. */
  readonly reason: string | undefined;
  /** The last revision that the history has now. */
  readonly revision: number;
  /** Whether the backup began a history beside others. */
  readonly isNewHistory: boolean;
  readonly unproven?: Beginning["unproven"];
  /** Whether the member confirmed the hash of the backup's keys. If not, only the snapshot's checksum was verified. */
  readonly isCompared: boolean;
  /** Revisions of the new backup at which parts of the state are approximate. */
  readonly uncertainties: readonly Uncertainty[];
}

/** With the proof of the history's end, unless the member is behind it. */
export interface ProvenResult extends RunResult {
  readonly proof: Proof | undefined;
}

/** A history with what can be read of its end. */
interface Target extends ReadableEnd {
  readonly history: History;
}

/** A snapshot that has been verified. */
interface Taken extends Capture {
  readonly takenAt: Date;
  readonly keyHash: KeyHash;
  readonly isCompared: boolean;
  readonly proof: Proof;
}

/** A snapshot that is taken during a compaction may not have the hash that the member computes a moment later. */
const snapshotAttemptsMax = 3;

/** Compressed, the full backup of a small database is smaller than a few changes files. */
export const outgrownBytesMin: number = 16 << 20;

export class BackupRun {
  readonly #options: RunOptions;
  readonly #targets = new Map<History, Target>();

  constructor(options: RunOptions) {
    this.#options = options;
  }

  async run(): Promise<ProvenResult> {
    const { candidates } = this.#options;
    const latest = candidates.find(isOpen)?.history;
    // Without a candidate, the verdict needs no snapshot.
    if (candidates.length === 0) this.#refuseUnlessMayBegin(undefined);
    try {
      const result = latest === undefined ? undefined : await this.#fromJournal(await this.#targetOf(latest));
      return (
        result ?? (await this.#fromSaved(latest)) ?? (await this.#withSnapshot(latest, (taken) => this.#place(taken)))
      );
    } finally {
      for (const { readable } of this.#targets.values()) await readable?.backup.close();
    }
  }

  /** A full backup of a history that the member is known to continue. Nothing of the history is read. */
  runFull(history: string): Promise<ProvenResult> {
    return this.#withSnapshot(undefined, (taken) => this.#saveFull(history, taken, undefined));
  }

  async #targetOf(history: History): Promise<Target> {
    const { pacer } = this.#options;
    const target = this.#targets.get(history) ?? { history, ...(await openLastReadable(history.chains, pacer)) };
    this.#targets.set(history, target);
    return target;
  }

  /** Resolves with undefined if the backup needs a snapshot. */
  async #fromJournal(target: Target): Promise<ProvenResult | undefined> {
    const { directory, member } = this.#options;
    const { history, readable: end } = target;
    const base = end?.header?.proof;
    if (end?.header === undefined || base === undefined) return undefined;
    if (end.header.journalId === 0n || member.source.isLearner) return undefined;
    if (this.#reasonForFull(target) !== undefined) return undefined;
    const journal = await member.journalAfter(end.position.index);
    if (journal?.id !== end.header.journalId || journal.start.index > end.position.index) return undefined;
    const { end: position, changes } = journal;
    const takenAt = timeAfter(history);
    if (position.revision === end.position.revision && changes.length === 0) return unchanged(history, base);
    const keyHash = await member.hashAt(position.revision, end.fullCompactRevision);
    if (keyHash === undefined) return undefined;
    const timeline = { changes, uncertainties: [] };
    const content = { history: history.id, source: member.source, journal, takenAt, position, timeline, keyHash };
    // The journal was read only from the last backup on, which has its first timestamp.
    const firstTimestamp = end.header.firstTimestamp ?? end.header.timestamps[0];
    const eachRecord = (visit: RecordVisitor): Promise<void> =>
      member.eachRecord(end.position.revision + 1, position.revision, visit);
    try {
      // The proof is in the file's header, so the changes are read twice.
      const builder = ProofBuilder.after(base);
      if (position.revision > end.position.revision) await eachRecord((record) => void builder.add(record));
      const state = extendedState(base, { after: end.position.index, last: position.index }, changes);
      const proof = builder.finish(position.revision, state);
      const written = await writeChanges(directory, end, { ...content, proof, firstTimestamp }, eachRecord);
      return written && { ...unchanged(history, proof), ...written, revision: position.revision };
    } catch (error) {
      if (isCompactedError(error)) return undefined;
      throw error;
    }
  }

  /** Resolves with undefined when there is no saved snapshot, or it is damaged. */
  async #fromSaved(latest: History | undefined): Promise<ProvenResult | undefined> {
    const { directory, saved, candidates } = this.#options;
    if (saved === undefined) return undefined;
    const place = (earlier: Taken): Promise<ProvenResult> =>
      candidates.filter(isOpen).every((candidate) => hasReached(earlier, candidate))
        ? this.#place(earlier)
        : this.#withSnapshot(latest, (taken) => this.#place(taken, earlier));
    return withPart(directory, async (path) => {
      // A full backup takes the file, and its upload may fail.
      await link(saved.path, path).catch(() => copyIfRoom(saved.path, path));
      return this.#useSnapshot(path, saved.takenAt, place);
    }).catch((error: unknown) => {
      if (isUnreadable(error) || (error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    });
  }

  async #withSnapshot(
    latest: History | undefined,
    save: (taken: Taken) => Promise<ProvenResult>,
  ): Promise<ProvenResult> {
    const { directory, member } = this.#options;
    for (let attempt = 1; attempt <= snapshotAttemptsMax; attempt++) {
      const result = await withPart(directory, async (path) => {
        await member.saveSnapshot(path);
        // Afterwards, so that nothing in the snapshot is later than its time.
        return this.#useSnapshot(path, timeAfter(latest), save);
      });
      if (result !== undefined) return result;
    }
    throw new BackupError("the snapshot does not have the hash that the member gives its keys");
  }

  /** Resolves with undefined when the snapshot does not have the member's hash. */
  #useSnapshot(
    path: string,
    takenAt: Date,
    save: (taken: Taken) => Promise<ProvenResult>,
  ): Promise<ProvenResult | undefined> {
    const chain = { full: { path, takenAt, first: 0, last: 0, sizeBytes: 0 }, changes: [] };
    return OpenChain.use(chain, this.#options.pacer, async (snapshot) => {
      const taken = await this.#examine(snapshot, takenAt);
      return taken && save(taken);
    });
  }

  async #examine(snapshot: OpenChain, takenAt: Date): Promise<Taken | undefined> {
    const { member, repository } = this.#options;
    const state = await snapshot.fullState();
    const position = await snapshot.fullPosition(state);
    const journal = journalUpTo(await member.journalAfter(0), position.index);
    const bounds = { revision: position.revision, compactRevision: state.compactRevision };
    const expected = await member.hashAt(bounds.revision, bounds.compactRevision);
    const keyHash = { ...bounds, hash: await hashOf(snapshot, bounds) };
    if (expected !== undefined) {
      const isSameBounds = expected.compactRevision === bounds.compactRevision;
      if (expected.hash !== (isSameBounds ? keyHash.hash : await hashOf(snapshot, expected))) return undefined;
    }
    const isCompared = expected !== undefined;
    const capture = { snapshot, state, position, source: member.source, journal };
    const proof = await proofOfSnapshot(capture, repository.proofKeys.create());
    return { ...capture, takenAt, keyHash, isCompared, proof };
  }

  /** Adds a snapshot to the history that it continues, or to a new one. The earlier one is used wherever it is late enough. */
  async #place(taken: Taken, earlier: Taken = taken): Promise<ProvenResult> {
    const takenFor = (candidate: Candidate): Taken => (hasReached(earlier, candidate) ? earlier : taken);
    const { histories, candidates, policy, isFull } = this.#options;
    const { first, best } = await tryInOrder(candidates, async (candidate) => {
      const { known, history } = candidate;
      if (known.kind === "contradicts") return verdict("differs", known.reason);
      const facts = await compareWith(takenFor(candidate), candidate, (await this.#targetOf(history)).readable);
      return judgeLineage(policy === "unless-proven" ? { ...facts, mayBeRestored: true } : facts);
    });
    if (best?.kind === "behind") return unchanged(best.candidate.history, undefined);
    if (best?.kind === "continues") {
      const { candidate } = best;
      assert(isOpen(candidate), "a closed history gets no further file");
      if (this.#options.canResume?.(candidate) === true) return unchanged(candidate.history, candidate.header?.proof);
      return this.#continue(await this.#targetOf(candidate.history), takenFor(candidate));
    }
    this.#refuseUnlessMayBegin(first);
    const isNewHistory = histories.length > 0;
    const reason = first?.reason ?? (isNewHistory ? "the first of this cluster" : isFull ? "requested" : "the first");
    const unproven = best && { history: best.candidate.history.id, isRelated: best.kind === "related" };
    const history = randomBytes(4).toString("hex");
    await this.#options.beforeNewHistory?.({ history, unproven });
    return { ...(await this.#saveFull(history, earlier, undefined)), reason, isNewHistory, unproven };
  }

  async #continue(target: Target, taken: Taken): Promise<ProvenResult> {
    const { history, readable: end } = target;
    let reason = this.#reasonForFull(target);
    if (reason === undefined && end !== undefined) {
      if (taken.state.compactRevision > end.position.revision) reason = "revisions since the last backup are compacted";
      else {
        const result = await this.#saveChanges(history, end, taken);
        if (result !== undefined) return result;
        reason = "the last backup and the changes since do not add up to the member's state";
      }
    }
    const previous = end !== undefined && end.backup.chain.full.origin !== undefined ? end : undefined;
    return { ...(await this.#saveFull(history.id, taken, previous)), reason };
  }

  /** Resolves with undefined when the chain with these changes would not restore what the snapshot has. */
  async #saveChanges(history: History, end: ReadableChain, taken: Taken): Promise<ProvenResult | undefined> {
    const { directory, pacer } = this.#options;
    const { snapshot, position, isCompared } = taken;
    const timeline = await timelineSince(end, taken, journalOf(taken), pacer);
    const restored = await end.state.copy(pacer);
    await pacer.each(timeline.changes, (change) => restored.apply(change));
    if ((await restored.differencesTo(taken.state, pacer)).length > 0) return undefined;
    const isNeeded = this.#options.recordsIndex === true && position.index > end.position.index;
    if (position.revision === end.position.revision && timeline.changes.length === 0 && !isNeeded)
      return unchanged(history, taken.proof);
    const eachRecord = (visit: RecordVisitor): Promise<void> =>
      snapshot.eachRecord(position.revision, (record) =>
        record.main > end.position.revision ? visit(record) : undefined,
      );
    const written = await writeChanges(directory, end, { ...taken, history: history.id, timeline }, eachRecord);
    return written && { ...unchanged(history, taken.proof), ...written, revision: position.revision, isCompared };
  }

  async #saveFull(history: string, taken: Taken, previous: ReadableChain | undefined): Promise<ProvenResult> {
    const { directory, pacer } = this.#options;
    const { position, state, isCompared, proof } = taken;
    const timeline = await timelineBefore(previous, taken, journalOf(taken), pacer);
    const content: BackupContent = { ...taken, history, timeline };
    const { file } = await writeFull(directory, taken, content, previous?.position);
    // Revisions before the previous backup are that backup's concern, and compacted ones cannot be restored.
    const oldest = Math.max(state.compactRevision, previous?.position.revision ?? 0);
    const uncertainties = timeline.uncertainties
      .filter(({ endRevision }) => endRevision > oldest)
      .map((uncertainty) => ({ ...uncertainty, firstRevision: Math.max(uncertainty.firstRevision, oldest) }));
    const revision = position.revision;
    return { history, file, reason: undefined, revision, isNewHistory: false, isCompared, uncertainties, proof };
  }

  /** Why the changes since the last backup would not do. */
  #reasonForFull({ history, readable, unreadable }: Target): string | undefined {
    const { isFull, fullIntervalMs, candidates, repository } = this.#options;
    if (isFull) return "requested";
    // Otherwise a restore would need the private key of the earlier recipients too, which may be lost.
    if (!repository.hasRecipientsOf(history)) return "the recipients have changed";
    const proof = (readable?.header ?? candidates.find((each) => each.history === history)?.header)?.proof;
    if (proof !== undefined && !repository.proofKeys.canExtend(proof))
      return "the last backup is of version 1.0.0, or has other recipients";
    if (unreadable instanceof EncryptedFileError)
      return "the last backup is encrypted, so the changes cannot be verified";
    if (unreadable !== undefined) return unreadable.message;
    if (readable === undefined || isLater(history.newest, lastFileOf(readable.backup.chain))) {
      return history.gaps.at(-1)?.message ?? "another backup ran at the same time as the last full one";
    }
    const { full, changes } = readable.backup.chain;
    if (full.origin === undefined) return "the last file is in backup format 1";
    if (isOld(full, fullIntervalMs)) return "the last full one is old";
    if (totalBytesOf(changes) > Math.max(full.sizeBytes, full.content === undefined ? 0 : outgrownBytesMin))
      return "the changes have outgrown the last full one";
    return undefined;
  }

  #refuseUnlessMayBegin(first: Lineage | undefined): void {
    const { location } = this.#options.repository.store;
    const { kind, reason } = judgeBeginning(this.#options, first);
    if (kind === "refuse") throw new OtherHistoryError(`${location} has backups of ${reason}; ${newHistoryAdvice}`);
  }
}

const newHistoryAdvice =
  "if the cluster has lost its data, restore it (docs/operations/restore.md); " +
  'otherwise use another directory, or run "etcdctl backup --new-history" once to keep both in this one';

/** A time in the future was noted by a wrong clock, and must not put off the next full backup for ever. */
export function isOld({ takenAt }: BackupFile, intervalMs: number): boolean {
  return Math.abs(Date.now() - takenAt.getTime()) >= intervalMs;
}

function hasReached({ position }: Taken, { position: end }: Candidate): boolean {
  return position.revision >= end.revision && position.index >= end.index;
}

export function unchanged({ id, newest }: History, proof: Proof | undefined): ProvenResult {
  const nothing = { file: undefined, reason: undefined, uncertainties: [] };
  return { history: id, revision: newest.last, isNewHistory: false, isCompared: true, proof, ...nothing };
}

/** Now, unless the last backup has this very time: two full backups of one state differ in nothing else. */
function timeAfter(history: History | undefined): Date {
  const now = Date.now();
  return new Date(history?.files.some(({ takenAt }) => takenAt.getTime() === now) === true ? now + 1 : now);
}

/** Returns undefined when the journal, which is read after the snapshot, does not include the snapshot's last entry. */
function journalUpTo(journal: MemberJournal | undefined, index: number): MemberJournal | undefined {
  if (journal === undefined || journal.start.index > index || journal.end.index < index) return undefined;
  return { ...journal, changes: journal.changes.filter((change) => change.index <= index) };
}

/** A member without a journal has one that starts at its snapshot. */
function journalOf({ journal, position }: Capture): Journal {
  return journal ?? { start: position, changes: [] };
}
