/**
 * Continuous backup of one member into a repository: its changes every second, and beside that merging, full backups and
 * retention. The member is only read, so no state of the store can hold up a write.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Position } from "@etcd-ts/api/backuppb";
import { type EtcdClient, isCompactedError, isEtcdError } from "@etcd-ts/client";
import { comparePlaces, totalBytesOf } from "../backup-file.js";
import { isOld, outgrownBytesMin } from "../backup-run.js";
import { positionOf } from "../candidates.js";
import { type History, lastFileOf } from "../catalogue.js";
import { confirmedRevision, Presence, writerText } from "../current/presence.js";
import { BackupError } from "../error.js";
import { removeExpired, settleRetention } from "../expire.js";
import { Pacer } from "../pacer.js";
import type { Repository } from "../repository.js";
import { DeposedError, SecondBeginningError } from "../succession.js";
import { writesClearText } from "../take-backup.js";
import { withTimeLimit } from "../time-limit.js";
import { Attacher, type Attachment, type Start } from "./attach.js";
import { FullBackupNeeded } from "./change-source.js";
import { type ContinuousListener, type ContinuousOptions, defaults } from "./options.js";
import { ForeignFileError } from "./other-writers.js";
import { ReadBack } from "./read-back.js";
import { BufferFullError, ScratchFullError } from "./record-buffer.js";
import { Remover } from "./remover.js";
import { type Prepared, Shipment } from "./shipment.js";
import { isRestorable } from "./takeover.js";

/** Beginning again may take a snapshot, so it is tried less and less often. */
const beginDelayIntervalsMax = 30;
/** Time until a listing that has failed is repeated. */
const relistMs = 5000;
/** Time between the listings that only look for missing and resized files, and for later ones of another writer. */
const checkIntervalMs = 10_000;
/** A store that cannot delete grows until its listing is slow. Those listings take at most this share of the time. */
const checkShareMax = 0.1;

export class ContinuousBackup {
  readonly #client: EtcdClient;
  readonly #repository: Repository;
  readonly #options: ContinuousOptions;
  readonly #listener: ContinuousListener;
  readonly #closing = new AbortController();
  readonly #pacer = new Pacer(this.#closing.signal);
  readonly #attacher: Attacher;
  readonly #readBack: ReadBack;
  readonly #remover: Remover;
  #attachment: Attachment | undefined;
  #shipment: Shipment | undefined;
  #presence: Presence | undefined;
  #reportedDoubt: string | undefined;
  /** When the member was last read for a shipment, by the monotonic clock. */
  #readAt = 0;
  #isStarted = false;
  /** Says why the next step is a full backup. */
  #fullReason: string | undefined;
  /** Says why the member has to leave its history. */
  #foreignFile: ForeignFileError | undefined;
  /** Says what is missing or damaged in the last chain. Only a full backup clears it. */
  #loss: string | undefined;
  /** Why the last listing, or the search for the history, has failed. */
  #listingFailure: string | undefined;
  #isFinishing = false;
  #listAt = Number.NEGATIVE_INFINITY;
  #checkAt = Number.NEGATIVE_INFINITY;
  #checking: Promise<void> | undefined;
  #stepping: Promise<unknown> = Promise.resolve();
  #merging: Promise<void> | undefined;
  #maintaining: Promise<void> | undefined;
  #looping: Promise<void> = Promise.resolve();

  /** The client has one endpoint. The repository stays the caller's, but its scratch directory is used and cleared. */
  constructor(client: EtcdClient, repository: Repository, options: ContinuousOptions) {
    this.#client = client;
    this.#repository = repository;
    this.#options = options;
    this.#listener = options.listener ?? {};
    this.#attacher = new Attacher(client, repository, options, this.#pacer);
    this.#readBack = new ReadBack(repository);
    this.#remover = new Remover(repository, (message) => this.#listener.warned?.(message));
  }

  /** Ships at each interval until `close`. Failures go to the listener. */
  start(): void {
    this.#isStarted = true;
    this.#looping = this.#loop();
  }

  /** Resolves when the store has all that the member has applied now. After a failure it can be called again. */
  ship(): Promise<void> {
    const step = this.#stepping
      .then(() => this.#step())
      .catch((error: unknown) => (error instanceof SecondBeginningError ? this.#step() : Promise.reject(error)))
      .catch((error: unknown) => {
        // A cluster of Go etcd that has been emptied or restored does not respond to the token from before.
        if (isEtcdError(error)) this.#client.forgetToken();
        throw error;
      });
    this.#stepping = Promise.allSettled([step]);
    return step;
  }

  /** The next shipment begins with a full backup, so that nothing after it rests on the earlier files. */
  requestFull(reason: string): void {
    this.#fullReason ??= reason;
  }

  /** Resolves when the merging, full backup and retention that the last shipment began have ended. */
  async settled(): Promise<void> {
    await Promise.all([this.#merging, this.#maintaining, this.#checking]);
  }

  /** Ships once more, for at most `timeoutMs`, and closes. A failure goes to the listener. */
  async finish(timeoutMs: number): Promise<void> {
    this.#isFinishing = true;
    // The next leader may have to succeed this history, and must not see it alive.
    void this.#presence?.stop();
    const message = `the last changes were not stored within ${timeoutMs / 1000} s`;
    const shipUntil = (signal: AbortSignal): Promise<void> =>
      new Promise((resolve, reject) => {
        signal.addEventListener("abort", reject);
        this.ship().then(resolve, reject);
      });
    await withTimeLimit({ limitMs: timeoutMs, message, signal: undefined }, shipUntil).catch((error: unknown) => {
      this.#report(error);
      const changes = this.#shipment ? `the changes after revision ${this.#shipment.position.revision}` : "changes";
      this.#listener.warned?.(`${changes} may not be stored; the next backup has those that are not compacted by then`);
    });
    await this.close();
  }

  /** Gives up what is under way. */
  async close(): Promise<void> {
    this.#closing.abort(new BackupError("the backup was stopped"));
    await Promise.all([this.#presence?.stop(), this.#looping, this.#stepping]);
    await this.#endShipment();
    await this.#attacher.close();
    await this.#repository.clearScratch();
  }

  async #loop(): Promise<void> {
    const { signal } = this.#closing;
    const { intervalMs = defaults.intervalMs } = this.#options;
    for (let failures = 0; !signal.aborted;) {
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
    for (let isComplete = false; !isComplete;) {
      if (this.#fullReason !== undefined || this.#foreignFile !== undefined) await this.#endShipment();
      const shipment = this.#shipment ?? (await this.#begin());
      const startedAt = Date.now();
      const isRepeated = shipment.hasPrepared;
      if (!isRepeated) this.#readAt = performance.now();
      const prepared = await this.#prepare(shipment);
      if (prepared === "begin again") continue;
      if (prepared !== undefined) {
        await this.#attachment?.writers.announce(this.#pacer).catch((error: unknown) => this.#noteForeignFile(error));
        if (this.#foreignFile !== undefined) continue;
        const stored = await shipment.store(prepared, this.#pacer);
        this.#listener.stored?.(stored, undefined);
      }
      this.#presence?.noteStored(shipment.position.revision);
      await this.#presence?.step();
      if (this.#isStarted) this.#presence?.start();
      const ageMs = performance.now() - this.#readAt;
      if (this.#presence !== undefined && this.#reportedDoubt === undefined)
        this.#listener.caughtUp?.(prepared?.readAt ?? startedAt, shipment.position.revision, ageMs);
      else if (this.#doubt === undefined && (this.#presence?.obstacle?.kind ?? "waiting") !== "waiting")
        this.#listener.unused?.(shipment.position.revision);
      // A file from before a failure of the store is followed at once by what has happened since.
      isComplete = !isRepeated;
      if (isComplete && !this.#isFinishing) this.#startBackgroundWork(shipment);
    }
  }

  async #prepare(shipment: Shipment): Promise<Prepared | undefined | "begin again"> {
    try {
      return await shipment.prepare(this.#pacer);
    } catch (error) {
      await this.#endShipment();
      const { position, proof } = shipment;
      if (error instanceof ScratchFullError) this.#fullReason = error.message;
      else if (error instanceof BufferFullError && this.#attachment !== undefined) {
        const buffer = await this.#attacher.startBuffer(position.revision);
        await this.#startShipment({ attachment: this.#attachment, position, proof, buffer });
      } else if (isCompactedError(error)) this.#fullReason = "revisions since the last backup are compacted";
      else if (error instanceof FullBackupNeeded) this.#fullReason = error.message;
      else {
        this.#attachment = undefined;
        throw error;
      }
      return "begin again";
    }
  }

  async #begin(): Promise<Shipment> {
    if (this.#foreignFile !== undefined && this.#attachment !== undefined) {
      this.#attacher.abandon(this.#attachment.history, this.#foreignFile.message);
      this.#attachment = undefined;
    }
    this.#foreignFile = undefined;
    if (this.#attachment === undefined) await this.#presence?.stop();
    const start = await this.#attacher
      .attach(this.#attachment, this.#fullReason ?? this.#loss)
      .catch((error: unknown) => {
        if (error instanceof ForeignFileError) this.#foreignFile = error;
        const hasGivenWay = error instanceof DeposedError || error instanceof SecondBeginningError;
        if (!hasGivenWay) this.#setDoubts(this.#loss, messageOf(error));
        throw error;
      });
    if (start.attachment.history !== this.#attachment?.history) this.#listAt = Number.NEGATIVE_INFINITY;
    const isKept = start.attachment.history === this.#attachment?.history;
    this.#attachment = start.attachment;
    if (!isKept) await this.#replacePresence(start.attachment);
    this.#fullReason = undefined;
    this.#setDoubts(undefined, undefined);
    return this.#startShipment(start);
  }

  async #replacePresence({ history, member, isFirst }: Attachment): Promise<void> {
    await this.#presence?.stop();
    this.#presence = undefined;
    if (this.#isFinishing || this.#closing.signal.aborted) return;
    const { restoreSettings, timeoutMs = defaults.timeoutMs } = this.#options;
    this.#presence = new Presence(this.#repository, {
      ...{ history, restoreSettings, isFirst, writer: writerText(this.#options.member, member.source) },
      confirm: async () => {
        const revision = await confirmedRevision(this.#client, { signal: this.#closing.signal, timeoutMs });
        // Another cluster may have taken the member's address since the last shipment.
        const journalId = (await member.journalAfter(Number.MAX_SAFE_INTEGER))?.id ?? 0n;
        return journalId === this.#attachment?.source.journalId ? revision : undefined;
      },
      changed: () => this.#reportDoubt(),
    });
  }

  async #startShipment({ attachment, ...start }: Start): Promise<Shipment> {
    const { timeoutMs = defaults.timeoutMs, mergedFiles = defaults.mergedFiles } = this.#options;
    const ports = { repository: this.#repository, remover: this.#remover, directory: await this.#repository.scratch() };
    this.#shipment = new Shipment({ ...ports, ...attachment, ...start, timeoutMs, mergedFiles });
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
    if (this.#attachment === undefined) return;
    if (this.#maintaining !== undefined || performance.now() < this.#listAt) {
      this.#startCheck(shipment);
      return;
    }
    this.#listAt = performance.now() + listIntervalMs;
    this.#checkAt = performance.now() + checkIntervalMs;
    this.#maintaining = this.#maintain(this.#attachment, shipment.position)
      .catch((error: unknown) => this.#noteForeignFile(error))
      .catch((error: unknown) => this.#report(error))
      .finally(() => {
        this.#maintaining = undefined;
      });
  }

  /** It runs beside the maintenance, whose full backup may take long. */
  #startCheck({ history, position }: Shipment): void {
    const startedAt = performance.now();
    if (this.#checking !== undefined || this.#doubt !== undefined || startedAt < this.#checkAt) return;
    this.#checking = this.#check(history, position)
      .catch((error: unknown) => this.#report(error))
      .finally(() => {
        this.#checkAt = startedAt + Math.max(checkIntervalMs, (performance.now() - startedAt) / checkShareMax);
        this.#checking = undefined;
      });
  }

  async #check(id: string, shipped: Position): Promise<void> {
    await this.#merging;
    const history = (await this.#list()).find((each) => each.id === id);
    // An idle member uploads nothing, so only the maintenance would compare it with the files of a copy of its cluster.
    if (history !== undefined && this.#attachment?.writers.hasOvertaken(history, shipped) === true)
      this.#listAt = Number.NEGATIVE_INFINITY;
    // The state file of a new full backup may still be on its way.
    const loss = reaches(history, shipped)
      ? await this.#readBack.findResized(history, this.#closing.signal)
      : missingOf(history, shipped);
    if (loss === undefined) return;
    this.#setDoubts(loss, undefined);
    this.#listAt = Number.NEGATIVE_INFINITY;
  }

  async #maintain(attachment: Attachment, shipped: Position): Promise<void> {
    const { signal } = this.#closing;
    await this.#merging;
    const histories = await this.#list();
    if (writesClearText(this.#repository, histories)) {
      // The next step begins again, and is refused for as long as this holds.
      this.#fullReason = "the recipients have changed";
      return;
    }
    const history = histories.find(({ id }) => id === attachment.history);
    const loss = missingOf(history, shipped) ?? (await this.#readBack.findResized(history, signal));
    if (loss !== undefined) this.#setDoubts(loss, undefined);
    await attachment.writers.check(history, this.#pacer);
    this.#setDoubts(this.#loss ?? (await this.#readBack.findDamage(history, signal)), undefined);
    if (history === undefined || this.#loss !== undefined)
      return this.#takeFull(attachment, histories, this.#loss ?? "");
    const keptMs = await this.#settleRetention(attachment, history, histories);
    const reason = this.#reasonForFull(history);
    if (reason !== undefined) return this.#takeFull(attachment, histories, reason);
    if (this.#remover.isPaused) return;
    await removeExpired(this.#repository, history, keptMs ?? 0, signal, {
      remove: (file) => this.#remover.remove(file, signal),
    });
  }

  /** An idle cluster uploads nothing, so only the listing shows that its store is still there. */
  async #list(): Promise<readonly History[]> {
    const histories = await this.#repository.histories(this.#closing.signal).catch((error: unknown) => {
      this.#setDoubts(this.#loss, messageOf(error));
      this.#listAt = Math.min(this.#listAt, performance.now() + relistMs);
      throw error;
    });
    this.#listener.listed?.(totalBytesOf(histories.flatMap(({ files }) => files)));
    return histories;
  }

  async #takeFull(attachment: Attachment, histories: readonly History[], reason: string): Promise<void> {
    // Without a journal, the member has to prove its history again.
    if (attachment.source.journalId === 0n) this.#fullReason = reason;
    else {
      await this.#attacher.takeFull(attachment, histories, reason);
      this.#setDoubts(undefined, undefined);
    }
  }

  #settleRetention(
    { writers, hasBegun }: Attachment,
    history: History,
    histories: readonly History[],
  ): Promise<number | undefined> {
    const markAfter = "continuous";
    const markBefore = writers.takeHasMetOthers() ? "shared" : markAfter;
    const writer = { ...this.#options, markBefore: hasBegun ? undefined : markBefore, markAfter };
    return settleRetention(this.#repository.store, history, histories, writer, this.#closing.signal);
  }

  /** Returns why a history that can be restored needs a new full backup, if it does. */
  #reasonForFull(history: History): string | undefined {
    const { full, changes = [] } = history.chains.at(-1) ?? {};
    // Otherwise a restore would need the private key of the earlier recipients too, which may be lost.
    if (!this.#repository.hasRecipientsOf(history)) return "the recipients have changed";
    if (full === undefined || changes.length === 0) return undefined;
    if (isOld(full, this.#options.fullIntervalMs)) return "the last full one is old";
    const isOutgrown = totalBytesOf(changes) > Math.max(full.sizeBytes, outgrownBytesMin);
    return isOutgrown ? "the changes have outgrown the last full one" : undefined;
  }

  get #doubt(): string | undefined {
    return this.#loss ?? this.#listingFailure;
  }

  #setDoubts(loss: string | undefined, listingFailure: string | undefined): void {
    this.#loss = loss;
    this.#listingFailure = listingFailure;
    this.#reportDoubt();
  }

  #reportDoubt(): void {
    const before = this.#reportedDoubt;
    this.#reportedDoubt = this.#doubt ?? this.#presence?.doubt;
    if (this.#reportedDoubt === before || this.#closing.signal.aborted) return;
    this.#listener.doubted?.(this.#reportedDoubt, this.#doubt === undefined ? this.#presence?.obstacle : undefined);
  }

  /** Throws all other errors again. */
  #noteForeignFile(error: unknown): void {
    if (!(error instanceof ForeignFileError)) throw error;
    this.#foreignFile = error;
  }

  #report(error: unknown): void {
    if (!this.#closing.signal.aborted && !(error instanceof DeposedError)) this.#listener.failed?.(error);
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns undefined when a chain leads to all that has been shipped. */
function missingOf(history: History | undefined, shipped: Position): string | undefined {
  if (history !== undefined && isRestorable(history) && reaches(history, shipped)) return undefined;
  return history?.gaps.at(-1)?.message ?? "files of the last backup are missing";
}

function reaches(history: History | undefined, shipped: Position): boolean {
  const chain = history?.chains.at(-1);
  return comparePlaces(positionOf(chain && lastFileOf(chain)), shipped) >= 0;
}
