/**
 * Continuous backup of one member into a repository: its changes every second, and beside that merging, full backups and
 * retention. The member is only read, so no state of the store can hold up a write.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Position } from "@etcd-ts/api/backuppb";
import { type EtcdClient, isCompactedError } from "@etcd-ts/client";
import { type BackupFile, totalBytesOf } from "../backup-file.js";
import { BackupRun, type NewHistoryPolicy, outgrownBytesMin, type RunOptions, type RunResult } from "../backup-run.js";
import { type History, lastFileOf } from "../catalogue.js";
import { BackupError } from "../error.js";
import { Pacer } from "../pacer.js";
import type { Repository } from "../repository.js";
import { removeExpired } from "../retention.js";
import { SourceMember } from "../source-member.js";
import { uploadResult } from "../take-backup.js";
import { withTimeLimit } from "../time-limit.js";
import { type ChangeSource, FullBackupNeeded, journalSource, PolledSource } from "./change-source.js";
import { ReadBack } from "./read-back.js";
import { BufferFullError } from "./record-buffer.js";
import { type Prepared, Shipment } from "./shipment.js";
import { isRestorable, nextHistoryId, witnessedHistory } from "./takeover.js";

export interface ContinuousListener {
  /** Shipping begins or resumes in a history, which is new beside others if there is a reason. */
  started?(history: string, revision: number, newHistoryReason: string | undefined): void;
  /** The store has all that the member had applied at a Unix time in milliseconds. */
  caughtUp?(timeMs: number, revision: number): void;
  /** `reason` says why a backup is a full one. */
  stored?(file: BackupFile, reason: string | undefined): void;
  /** The size of all backups in the store. */
  listed?(totalBytes: number): void;
  /** The step is repeated later. */
  failed?(error: unknown): void;
}

export interface ContinuousOptions {
  /** Milliseconds after which a full backup is followed by another, if anything has changed. */
  readonly fullIntervalMs: number;
  /** Any revision of the last so many milliseconds can be restored; 0 = nothing is removed. */
  readonly keptMs: number;
  /** Default: `same-cluster`. */
  readonly newHistory?: NewHistoryPolicy | undefined;
  /** The history that the cluster was founded from. The store may then have backups of that other cluster. */
  readonly predecessor?: string | undefined;
  /** Milliseconds between two shipments. Default: one second. */
  readonly intervalMs?: number | undefined;
  /** Milliseconds between two listings, which find missing and damaged files, a due full backup and expired files. Default: a minute. */
  readonly listIntervalMs?: number | undefined;
  /** Milliseconds that the member may take to respond. Default: one minute. */
  readonly timeoutMs?: number | undefined;
  /** How many files are merged into one. Default: 60. */
  readonly mergedFiles?: number | undefined;
  /** Bytes of changes that wait in memory (8 MiB) and on disk (512 MiB) while the store is slow. */
  readonly buffer?: { readonly memoryBytes: number; readonly diskBytes: number } | undefined;
  readonly listener?: ContinuousListener | undefined;
}

/** A member that is known to continue a history. */
interface Attachment {
  readonly member: SourceMember;
  readonly source: ChangeSource;
  readonly history: string;
}

const defaults = { intervalMs: 1000, listIntervalMs: 60_000, timeoutMs: 60_000, mergedFiles: 60 } as const;
const bufferDefault = { memoryBytes: 8 << 20, diskBytes: 512 << 20 } as const;
/** Beginning again may take a snapshot, so it is tried less and less often. */
const beginDelayIntervalsMax = 30;

export class ContinuousBackup {
  readonly #client: EtcdClient;
  readonly #repository: Repository;
  readonly #options: ContinuousOptions;
  readonly #listener: ContinuousListener;
  readonly #closing = new AbortController();
  readonly #pacer = new Pacer(this.#closing.signal);
  readonly #readBack: ReadBack;
  #attachment: Attachment | undefined;
  #shipment: Shipment | undefined;
  /** Why the next step is a full backup. */
  #fullReason: string | undefined;
  #isFinishing = false;
  #listedAt = Number.NEGATIVE_INFINITY;
  #stepping: Promise<unknown> = Promise.resolve();
  #merging: Promise<void> | undefined;
  #maintaining: Promise<void> | undefined;
  #looping: Promise<void> = Promise.resolve();

  /** The client has one endpoint. The repository stays the caller's, but its scratch directory is used and cleared. */
  constructor(client: EtcdClient, repository: Repository, options: ContinuousOptions) {
    this.#client = client;
    this.#repository = repository;
    this.#readBack = new ReadBack(repository);
    this.#options = options;
    this.#listener = options.listener ?? {};
  }

  /** Ships at each interval until `close`. Failures go to the listener. */
  start(): void {
    this.#looping = this.#loop();
  }

  /** Resolves when the store has all that the member has applied now. After a failure it can be called again. */
  ship(): Promise<void> {
    const step = this.#stepping.then(() => this.#step());
    this.#stepping = Promise.allSettled([step]);
    return step;
  }

  /** Resolves when the merging, full backup and retention that the last shipment began have ended. */
  async settled(): Promise<void> {
    await Promise.all([this.#merging, this.#maintaining]);
  }

  /** Ships once more, for at most `timeoutMs`, and closes. A failure goes to the listener. */
  async finish(timeoutMs: number): Promise<void> {
    this.#isFinishing = true;
    const message = `the last changes were not stored within ${timeoutMs / 1000} s`;
    const shipUntil = (signal: AbortSignal): Promise<void> =>
      new Promise((resolve, reject) => {
        signal.addEventListener("abort", reject);
        this.ship().then(resolve, reject);
      });
    await withTimeLimit({ limitMs: timeoutMs, message, signal: undefined }, shipUntil).catch((error: unknown) =>
      this.#report(error),
    );
    await this.close();
  }

  /** Gives up what is under way. */
  async close(): Promise<void> {
    this.#closing.abort(new BackupError("the backup was stopped"));
    await Promise.all([this.#looping, this.#stepping]);
    await this.#endShipment();
    await this.#repository.clearScratch();
  }

  async #loop(): Promise<void> {
    const { signal } = this.#closing;
    const { intervalMs = defaults.intervalMs } = this.#options;
    for (let failures = 0; !signal.aborted; ) {
      const startedAt = performance.now();
      try {
        await this.ship();
        failures = 0;
      } catch (error) {
        this.#report(error);
        failures++;
      }
      const intervals = this.#shipment === undefined ? Math.min(beginDelayIntervalsMax, Math.ceil(failures / 3)) : 1;
      const delayMs = Math.max(0, startedAt + intervals * intervalMs - performance.now());
      await Promise.allSettled([sleep(delayMs, undefined, { signal })]);
    }
  }

  async #step(): Promise<void> {
    for (let isComplete = false; !isComplete; ) {
      if (this.#fullReason !== undefined) await this.#endShipment();
      const shipment = this.#shipment ?? (await this.#begin());
      const startedAt = Date.now();
      const prepared = await this.#prepare(shipment);
      if (prepared === "begin again") continue;
      const stored = prepared && (await shipment.store(prepared, this.#pacer));
      if (stored !== undefined) this.#listener.stored?.(stored, undefined);
      this.#listener.caughtUp?.(prepared?.readAt ?? startedAt, shipment.position.revision);
      // A file from before a failure of the store is followed at once by what has happened since.
      isComplete = prepared === undefined || prepared.readAt >= startedAt;
      if (isComplete && !this.#isFinishing) this.#startBackgroundWork(shipment);
    }
  }

  async #prepare(shipment: Shipment): Promise<Prepared | undefined | "begin again"> {
    try {
      return await shipment.prepare(this.#pacer);
    } catch (error) {
      await this.#endShipment();
      if (error instanceof BufferFullError) {
        this.#startShipment(shipment.position, await this.#repository.scratch());
      } else if (isCompactedError(error)) this.#fullReason = "revisions since the last backup are compacted";
      else if (error instanceof FullBackupNeeded) this.#fullReason = error.message;
      else {
        this.#attachment = undefined;
        throw error;
      }
      return "begin again";
    }
  }

  /** Finds the history that the member continues, and brings it to a position that the member has the changes after. */
  async #begin(): Promise<Shipment> {
    const { signal } = this.#closing;
    const histories = await this.#repository.histories(signal);
    await this.#repository.clearScratch();
    const directory = await this.#repository.scratch();
    const { timeoutMs = defaults.timeoutMs } = this.#options;
    const member = await SourceMember.open(this.#client, { signal, timeoutMs });
    const { clusterId, isCurrent } = member.source;
    // A member that lags behind the last shipper would be taken for another history.
    if (!isCurrent) throw new BackupError("the member has no quorum, or is a learner");
    const journal = await member.journalAfter(0);
    const polled = journal === undefined ? new PolledSource(this.#client, clusterId, { signal, timeoutMs }) : undefined;
    await polled?.noteAuth();
    const source = polled ?? journalSource(member, journal?.id ?? 0n);
    const known = this.#attachment?.source.journalId === source.journalId ? this.#attachment.history : undefined;
    const witnessed =
      known === undefined && journal !== undefined ? witnessedHistory(histories, clusterId, journal) : undefined;
    if (witnessed !== undefined) {
      this.#attachment = { member, source, history: witnessed.id };
      this.#fullReason = undefined;
      this.#listener.started?.(witnessed.id, witnessed.newest.last, undefined);
      return this.#startShipment(positionOf(witnessed.newest), directory);
    }
    const run = new BackupRun(this.#runOptions(member, histories, directory));
    const result = known === undefined ? await run.run() : { ...(await run.runFull(known)), reason: this.#fullReason };
    const end = result.file ?? histories.find(({ id }) => id === result.history)?.newest;
    if (end === undefined) throw new BackupError("the backup has left no file to continue from");
    this.#attachment = { member, source, history: result.history };
    // The watch begins before the upload, which may take long enough for a compaction.
    const shipment = this.#startShipment(positionOf(end), directory);
    try {
      await this.#upload(result, histories);
    } catch (error) {
      if (known === undefined) this.#attachment = undefined;
      await this.#endShipment();
      throw error;
    }
    this.#fullReason = undefined;
    if (known === undefined)
      this.#listener.started?.(result.history, end.last, result.isNewHistory ? result.reason : undefined);
    return shipment;
  }

  #runOptions(member: SourceMember, histories: readonly History[], directory: string): RunOptions {
    const { fullIntervalMs, predecessor, newHistory = "same-cluster" } = this.#options;
    const { location } = this.#repository.store;
    return {
      ...{ directory, location, histories, member, fullIntervalMs, pacer: this.#pacer },
      ...{ isFull: false, recordsIndex: true },
      newHistory: histories.some(({ id }) => id === predecessor) ? "allow" : newHistory,
      newHistoryId: nextHistoryId(location, histories, member.source.clusterId),
    };
  }

  async #upload(result: RunResult, histories: readonly History[]): Promise<void> {
    const { signal } = this.#closing;
    const { predecessor } = this.#options;
    const isFirstOfCluster = !histories.some(({ clusterId }) => clusterId === result.file?.origin?.clusterId);
    if (result.isNewHistory && isFirstOfCluster && predecessor !== undefined) {
      await this.#repository.recordSuccession(result.history, predecessor, signal);
    }
    const { file, reason } = await uploadResult(this.#repository, result, signal);
    if (file?.kind === "full") {
      const history = histories.find(({ id }) => id === result.history);
      await this.#repository.recordRecipients(result.history, history?.recipientIds ?? [], signal);
    }
    if (file !== undefined) this.#listener.stored?.(file, reason);
  }

  #startShipment(position: Position, directory: string): Shipment {
    const {
      timeoutMs = defaults.timeoutMs,
      mergedFiles = defaults.mergedFiles,
      buffer = bufferDefault,
    } = this.#options;
    if (this.#attachment === undefined) throw new BackupError("the member continues no history");
    const ports = { client: this.#client, repository: this.#repository, ...this.#attachment };
    this.#shipment = new Shipment({ ...ports, directory, position, timeoutMs, mergedFiles, buffer });
    this.#shipment.start();
    return this.#shipment;
  }

  async #endShipment(): Promise<void> {
    const shipment = this.#shipment;
    this.#shipment = undefined;
    await this.settled();
    await shipment?.close();
  }

  #startBackgroundWork(shipment: Shipment): void {
    const { listIntervalMs = defaults.listIntervalMs } = this.#options;
    this.#merging ??= shipment.merger
      .merge(this.#pacer)
      .catch((error: unknown) => this.#report(error))
      .finally(() => {
        this.#merging = undefined;
      });
    if (this.#maintaining !== undefined || performance.now() - this.#listedAt < listIntervalMs) return;
    this.#listedAt = performance.now();
    this.#maintaining = this.#maintain(shipment)
      .catch((error: unknown) => this.#report(error))
      .finally(() => {
        this.#maintaining = undefined;
      });
  }

  async #maintain({ history: id, position }: Shipment): Promise<void> {
    const { signal } = this.#closing;
    const { keptMs, timeoutMs = defaults.timeoutMs } = this.#options;
    await this.#merging;
    const histories = await this.#repository.histories(signal);
    this.#listener.listed?.(totalBytesOf(histories.flatMap(({ files }) => files)));
    const history = histories.find((each) => each.id === id);
    const reason = this.#reasonForFull(history, position) ?? (await this.#readBack.findDamage(history, signal));
    if (reason === undefined) {
      if (history !== undefined && keptMs > 0) await removeExpired(this.#repository, history, keptMs, signal);
    } else if (this.#attachment?.source.journalId === 0n) {
      // Without a journal, files do not have exact indexes, so none may span the full backup.
      this.#fullReason = reason;
    } else {
      const member = await SourceMember.open(this.#client, { signal, timeoutMs });
      const run = new BackupRun(this.#runOptions(member, histories, await this.#repository.scratch()));
      const result = await run.runFull(id);
      // The snapshot is of this history only if the member is still the same.
      await this.#attachment?.source.after(positionOf(result.file));
      if (this.#attachment !== undefined) await this.#upload({ ...result, reason }, histories);
    }
  }

  #reasonForFull(history: History | undefined, shipped: Position): string | undefined {
    const chain = history?.chains.at(-1);
    if (
      history === undefined ||
      chain === undefined ||
      !isRestorable(history) ||
      positionOf(lastFileOf(chain)).index < shipped.index
    ) {
      return history?.gaps.at(-1)?.message ?? "files of the last backup are missing";
    }
    const { full, changes } = chain;
    // Otherwise a restore would need the private key of the earlier recipients too, which may be lost.
    if (!this.#repository.hasRecipientsOf(history)) return "the recipients have changed";
    if (changes.length > 0 && Date.now() - full.takenAt.getTime() >= this.#options.fullIntervalMs)
      return "the last full one is old";
    const isOutgrown = totalBytesOf(changes) > Math.max(full.sizeBytes, outgrownBytesMin);
    return isOutgrown ? "the changes have outgrown the last full one" : undefined;
  }

  #report(error: unknown): void {
    if (!this.#closing.signal.aborted) this.#listener.failed?.(error);
  }
}

function positionOf(file: BackupFile | undefined): Position {
  return { index: file?.origin?.index ?? 0, term: 0, revision: file?.last ?? 0 };
}
