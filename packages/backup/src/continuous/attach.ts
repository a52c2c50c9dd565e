/** Finds the history that a member continues, and brings it to a position that the member has the changes after. */

import type { Position, Proof } from "@etcd-ts/api/backuppb";
import type { EtcdClient } from "@etcd-ts/client";
import { BackupRun, type ProvenResult, type RunOptions, unchanged } from "../backup-run.js";
import { type Candidate, isOpen, positionOf, type Survey, survey } from "../candidates.js";
import type { History } from "../catalogue.js";
import { writeFirstRecord } from "../current/write-record.js";
import { BackupError } from "../error.js";
import { canFollow } from "../lineage.js";
import type { Pacer } from "../pacer.js";
import type { Repository } from "../repository.js";
import { type MemberJournal, SourceMember } from "../source-member.js";
import { DeposedError, recordOrigin, refuseSecondBeginning } from "../succession.js";
import { refuseClearText, uploadResult } from "../take-backup.js";
import type { Writer } from "../writer.js";
import { type ChangeSource, journalSource, PolledSource } from "./change-source.js";
import { bufferDefault, type ContinuousOptions, defaults } from "./options.js";
import { OtherWriters } from "./other-writers.js";
import { RecordBuffer } from "./record-buffer.js";
import { Standby } from "./standby.js";
import { StandbySnapshot } from "./standby-snapshot.js";
import { isRestorable, replay, replayedCountMax } from "./takeover.js";

/** A member that is known to continue a history. */
export interface Attachment {
  readonly member: SourceMember;
  readonly source: ChangeSource;
  readonly history: string;
  readonly writers: OtherWriters;
  /** Whether this backup has begun the history. */
  readonly hasBegun: boolean;
  /** Whether the store was empty. */
  readonly isFirst: boolean;
}

/** Where shipping begins. The buffer is running, and is the caller's. */
export interface Start {
  readonly attachment: Attachment;
  readonly position: Position;
  readonly proof: Proof;
  readonly buffer: RecordBuffer;
}

/** A store that has not been listed within this time counts as absent. */
const surveyMsMax = 2000;

export class Attacher {
  readonly #client: EtcdClient;
  readonly #repository: Repository;
  readonly #options: ContinuousOptions;
  readonly #pacer: Pacer;
  readonly #standby = new Standby();
  readonly #snapshot: StandbySnapshot;
  #writer: Writer;

  constructor(client: EtcdClient, repository: Repository, options: ContinuousOptions, pacer: Pacer) {
    this.#client = client;
    this.#repository = repository;
    this.#options = options;
    this.#pacer = pacer;
    this.#writer = { ...options, isRepeated: true };
    this.#snapshot = new StandbySnapshot(client, options.timeoutMs ?? defaults.timeoutMs);
  }

  /** With `earlier`, and if the member is still the same process, its history gets a full backup for `fullReason`. */
  async attach(earlier: Attachment | undefined, fullReason: string | undefined): Promise<Start> {
    await this.#repository.clearDownloads();
    const list = (): Promise<Survey> =>
      survey(this.#repository, () => this.openMember(), this.#writer, this.#pacer.signal);
    if (earlier !== undefined) return this.#attach(await list(), earlier, fullReason);
    const directory = await this.#repository.scratch();
    this.#standby.start(this.#client, directory, this.#options.buffer ?? bufferDefault);
    await this.#snapshot.discardIfDiskIsFull();
    const timer = setTimeout(() => void this.#snapshot.save(directory), surveyMsMax);
    try {
      return await this.#attach(await list().finally(() => clearTimeout(timer)), undefined, fullReason);
    } catch (error) {
      if (this.#pacer.signal?.aborted !== true) void this.#snapshot.save(directory);
      throw error;
    }
  }

  async #attach(found: Survey, earlier: Attachment | undefined, fullReason: string | undefined): Promise<Start> {
    const { signal } = this.#pacer;
    const { listener, timeoutMs = defaults.timeoutMs } = this.#options;
    const { histories, member } = found;
    refuseClearText(this.#repository, histories);
    const journal = await member.journalAfter(0);
    const { clusterId } = member.source;
    const polled = journal === undefined ? new PolledSource(this.#client, clusterId, { signal, timeoutMs }) : undefined;
    await polled?.noteAuth();
    const source = polled ?? journalSource(member, journal?.id ?? 0n, journal?.timestamps[0]);
    // Nothing shows that a member of Go etcd is still the same process, so it proves its history again.
    const known = journal !== undefined && earlier?.source.journalId === journal.id ? earlier : undefined;
    if (known !== undefined) {
      // The snapshot may take long enough for a compaction of what follows it.
      const [directory, limits] = [await this.#repository.scratch(), this.#options.buffer ?? bufferDefault];
      await this.#standby.close();
      this.#standby.start(this.#client, directory, limits, journal?.end.revision);
    }
    const result =
      known === undefined
        ? await this.#place(found, journal, fullReason)
        : { ...(await new BackupRun(await this.#runOptions(found)).runFull(known.history)), reason: fullReason };
    const before = histories.find(({ id }) => id === result.history);
    const position = positionOf(result.file ?? before?.newest);
    const { history, proof } = result;
    if (proof === undefined) throw new BackupError("the backup has left no file to continue from");
    const paths = before?.files.map(({ path }) => path) ?? [];
    const writers = known?.writers ?? new OtherWriters(this.#repository, history, paths, () => this.openMember());
    const attachment = {
      member,
      source,
      history,
      writers,
      isFirst: histories.length === 0,
      hasBegun: known?.hasBegun ?? before === undefined,
    };
    // A watch runs during the upload, which may take long enough for a compaction. The standby's outlasts a failed upload.
    const own = this.#standby.holding(position.revision) ? undefined : await this.startBuffer(position.revision);
    try {
      await this.#upload(result, histories, async () => {
        if (before === undefined) await this.#refuseSecondBeginning(found);
        await recordOrigin(this.#repository, result, found, signal);
        if (before !== undefined) await writers.announce(this.#pacer);
      });
      if (result.file === undefined) await writeFirstRecord(this.#repository, found.standing, signal);
    } catch (error) {
      await own?.close();
      throw error;
    }
    const buffer = own ?? (await this.#standby.take(position.revision)) ?? (await this.startBuffer(position.revision));
    await this.close();
    this.#writer = { ...this.#writer, isForced: false, hasForked: false };
    // A client cannot know that it still talks to the same data directory.
    if (this.#writer.member !== undefined) this.#writer = { ...this.#writer, lastHistory: history };
    if (this.#writer.newHistory === "unless-proven") this.#writer = { ...this.#writer, newHistory: "allow" };
    if (earlier?.history !== history || source.journalId !== earlier.source.journalId) {
      listener?.started?.(history, position.revision, result.isNewHistory ? result.reason : undefined);
    }
    const end = before === undefined ? found.candidates[0]?.position : positionOf(before.newest);
    const [first, last] = [(end?.revision ?? 0) + 1, (proof.records?.after ?? 0) - 1];
    if (result.file?.kind === "full" && end !== undefined && first <= last && (before || canFollow(end, position))) {
      listener?.warned?.(
        `revisions ${first} to ${last} were compacted before they were backed up, and cannot be restored`,
      );
    }
    return { attachment, position, proof, buffer };
  }

  /** A full backup beside the shipments. */
  async takeFull({ history, source }: Attachment, histories: readonly History[], reason: string): Promise<void> {
    const member = await this.openMember();
    const options = await this.#runOptions({ histories, member, candidates: [], policy: "refuse" });
    const result = await new BackupRun(options).runFull(history);
    // The snapshot is of this history only if the member is still the same.
    await this.#upload(
      { ...result, reason },
      histories,
      async () => void (await source.after(positionOf(result.file))),
    );
  }

  /** The member no longer continues the history, whatever its last file says. */
  abandon(history: string, reason: string): void {
    const abandoned = new Map(this.#writer.abandoned).set(history, reason);
    this.#writer = { ...this.#writer, abandoned, hasForked: true };
  }

  async startBuffer(revision: number): Promise<RecordBuffer> {
    const buffer = new RecordBuffer(await this.#repository.scratch(), revision, this.#options.buffer ?? bufferDefault);
    buffer.start(this.#client);
    return buffer;
  }

  /** A member that lags behind the last shipper would be taken for another history. */
  async openMember(): Promise<SourceMember> {
    const { timeoutMs = defaults.timeoutMs } = this.#options;
    const member = await SourceMember.open(this.#client, { signal: this.#pacer.signal, timeoutMs });
    if (!member.source.isCurrent) throw new BackupError("the member has no quorum, or is a learner");
    return member;
  }

  async close(): Promise<void> {
    // What cannot be removed now goes with the scratch directory.
    await Promise.allSettled([this.#standby.close(), this.#snapshot.close()]);
  }

  async #refuseSecondBeginning(found: Survey): Promise<void> {
    await refuseSecondBeginning(this.#repository, found, this.#pacer.signal);
    // An election starts the old leader's last shipment and the new one's first together, so no listing shows the other.
    if (this.#options.isDeposed?.() === true) throw new DeposedError("the new leader begins the next history");
  }

  async #place(
    found: Survey,
    journal: MemberJournal | undefined,
    fullReason: string | undefined,
  ): Promise<ProvenResult> {
    const candidates = found.candidates.map((each) => ({ ...each }));
    // A member may have compacted what follows the history. The saved snapshot then has the oldest state that is left.
    const canResume = ({ history, header, position }: Candidate, savedRevision: number): boolean =>
      fullReason === undefined &&
      (position.revision >= savedRevision || this.#standby.holding(position.revision) !== undefined) &&
      header?.proof !== undefined &&
      this.#repository.proofKeys.canExtend(header.proof) &&
      journal !== undefined &&
      journal.start.index <= position.index &&
      isRestorable(history);
    if (journal === undefined) await this.#standby.close();
    for (const candidate of candidates.filter(isOpen)) {
      const { history, header, position } = candidate;
      if (journal === undefined) break;
      const witness = {
        member: found.member,
        position: journal.end,
        journal,
        buffer: this.#standby.holding(position.revision),
      };
      const since = { index: 0, revision: position.revision - replayedCountMax };
      const { finding, isConclusive } = await replay(witness, position, header, since, this.#pacer);
      candidate.known = finding;
      if (finding.kind === "contradicts") continue;
      const isProven = isConclusive || (header !== undefined && header.journalId === this.#options.leaderJournalId);
      if (!isProven || !canResume(candidate, this.#snapshot.isStarted ? Number.POSITIVE_INFINITY : 0)) break;
      return { ...unchanged(history, header?.proof), revision: position.revision };
    }
    const saved = await this.#snapshot.of(journal?.id);
    const result = await new BackupRun({
      ...(await this.#runOptions(found)),
      ...{ candidates, saved, isFull: fullReason !== undefined },
      canResume: (candidate) => canResume(candidate, saved?.revision ?? 0),
    }).run();
    await this.#repository.clearDownloads();
    return result.isNewHistory ? result : { ...result, reason: fullReason ?? result.reason };
  }

  async #runOptions(found: Omit<Survey, "standing" | "writer">): Promise<RunOptions> {
    const { fullIntervalMs } = this.#options;
    return {
      ...{ ...found, repository: this.#repository, directory: await this.#repository.scratch() },
      ...{ fullIntervalMs, pacer: this.#pacer, isFull: false, recordsIndex: true },
    };
  }

  async #upload(result: ProvenResult, histories: readonly History[], prepare: () => Promise<void>): Promise<void> {
    const { file, reason } = await uploadResult(this.#repository, result, histories, this.#pacer.signal, prepare);
    if (file !== undefined) this.#options.listener?.stored?.(file, reason);
  }
}
