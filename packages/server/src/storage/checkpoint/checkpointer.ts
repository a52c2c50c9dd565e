/**
 * Keeps the index checkpoint up to date. The changes of the index are appended every few seconds. Loading a change
 * takes many times as long as loading a key of the base, so a new base is written, in pieces, once the changes reach a
 * share of its size, and sooner when writes pause. A small database has no checkpoint.
 *
 * Nothing counts before the database durably has it. A compaction deletes no rows until the checkpoint covers its
 * revision, and none while a base is written, so a base that can wait gives way to it. If the checkpoint cannot be written
 * it is given up, and compactions go on. No failure stops the member.
 */

import type { Backend, Mvcc, StateMachine } from "@etcd-ts/store";
import { type ChangeLog, compactedRevisionOf } from "@etcd-ts/store";
import type { Env } from "../../env.js";
import type { BufferedBackend } from "../backend/buffered-backend.js";
import {
  baseFrame,
  baseName,
  changesName,
  changesStart,
  checkpointDirectory,
  databaseIdentity,
  FrameFile,
} from "./checkpoint-files.js";

export interface CheckpointLimits {
  /** A database gets a checkpoint once it has so many revisions, or so many bytes. */
  readonly revisionsMin: number;
  readonly dataBytesMin: number;
  /** Changes are appended after this time, or once they or their values have this size. */
  readonly appendMs: number;
  readonly appendBytes: number;
  readonly appendValueBytes: number;
  /** Fewer bytes of changes never cause a new base. */
  readonly changesBytesMin: number;
  /** Nor do fewer than this share of the base. Default: 1. */
  readonly changesShare?: number;
  /** After this long without a put, an eighth of those bytes is enough. Default: never. */
  readonly pauseMs?: number;
  /** How long a base that is not overdue may hold up a compaction. Default: to its end. */
  readonly compactionWaitMs?: number;
  readonly pieceBytes: number;
  /** The pause after a failure. */
  readonly retryMs: number;
}

export const checkpointLimits: CheckpointLimits = {
  revisionsMin: 20_000,
  dataBytesMin: 32 << 20,
  appendMs: 5000,
  appendBytes: 1 << 20,
  appendValueBytes: 32 << 20,
  changesBytesMin: 4 << 20,
  changesShare: 1 / 4,
  pauseMs: 500,
  compactionWaitMs: 250,
  pieceBytes: 64 << 10,
  retryMs: 60_000,
};

/** When more changes than this wait in memory, they are dropped and a new base is written. */
export const changeLogBytesMax: number = 32 << 20;
/** Every start begins a file of changes. */
const changesFilesMax = 64;
/** A base is synced in parts, because one large sync would delay those of the WAL. */
const syncBytes = 2 << 20;
/** With less on the disk the checkpoint is given up, which leaves room for a full commit. */
const freeBytesMin = 16 << 20;
/** How long a stop waits for the first base. */
const stopMsMax = 5000;
const pollMs = 5;

export function isWorthCheckpoint(limits: CheckpointLimits, revisionCount: number, dataBytes: number): boolean {
  return revisionCount >= limits.revisionsMin || dataBytes >= limits.dataBytesMin;
}

/** A checkpoint holds no claim (disk-space.ts): it waits for commits, so a commit cannot wait for its removal. */
export function checkSpace(disk: Env["disk"], directory: string): void {
  const freeBytes = disk.freeBytes?.(directory) ?? freeBytesMin;
  if (freeBytes < freeBytesMin) throw new Error(`only ${freeBytes} bytes are free on the disk of ${directory}`);
}

/** A checkpoint on disk. */
export interface CheckpointFacts {
  readonly identity: number;
  /** 0 until the first base is complete. */
  baseBytes: number;
  changesBytes: number;
  changesFiles: number;
}

export interface CheckpointerPorts {
  readonly mvcc: Mvcc;
  readonly machine: Pick<StateMachine, "applied" | "busy">;
  backend(): Backend & Pick<BufferedBackend, "dataBytes" | "flush" | "whenDurable">;
  /** False while the database is being replaced, or is known to be wrong. */
  isUsable(): boolean;
}

export interface CheckpointerOptions {
  readonly env: Pick<Env, "clock" | "digest" | "disk" | "logger">;
  readonly memberDirectory: string;
  /** The metadata record of the WAL. */
  readonly owner: Uint8Array;
  readonly loaded: CheckpointFacts | undefined;
  readonly limits?: CheckpointLimits | undefined;
}

/** The checkpoint that is being continued. */
interface Current extends CheckpointFacts {
  readonly log: ChangeLog;
  changes: FrameFile | undefined;
  isWritingBase: boolean;
}

/** The checkpoint that a task was writing has no use any more. */
class Obsolete extends Error {}

/** A new base gives way to a compaction. The old one and its changes stay. */
class Postponed extends Error {}

export class Checkpointer {
  readonly #options: CheckpointerOptions;
  readonly #ports: CheckpointerPorts;
  readonly #limits: CheckpointLimits;
  readonly #directory: string;
  #current: Current | undefined;
  /** Files may be there that belong to no current checkpoint. */
  #hasLeftovers: boolean;
  #task: Promise<void> | undefined;
  #appendedAt: number;
  #appendedPutBytes = 0;
  #lastPut = { count: 0, seenAt: 0 };
  #retryAt = 0;
  #stopBy: number | undefined;

  constructor(options: CheckpointerOptions, ports: CheckpointerPorts) {
    this.#options = options;
    this.#ports = ports;
    this.#limits = options.limits ?? checkpointLimits;
    this.#directory = checkpointDirectory(options.memberDirectory);
    const { loaded } = options;
    const log = ports.mvcc.changeLog;
    if (loaded !== undefined && log !== undefined)
      this.#current = { ...loaded, log, changes: undefined, isWritingBase: false };
    this.#hasLeftovers = this.#current === undefined;
    this.#appendedAt = options.env.clock.now();
  }

  get isWritingBase(): boolean {
    return this.#current?.isWritingBase === true;
  }

  /** Begins what is due. To be called at every tick, and when a compaction was accepted. */
  update(): void {
    if (this.#task !== undefined || this.#stopBy !== undefined) return;
    const work = this.#dueWork();
    if (work !== undefined) void this.#run(work);
  }

  /** The database has another name now, so the checkpoint has to be written anew. */
  discard(): void {
    this.#ports.mvcc.stopChangeLog();
  }

  /** After the last entry was applied, and before the backend is closed: completes the checkpoint. */
  async stop(): Promise<void> {
    this.#stopBy ??= this.#options.env.clock.now() + stopMsMax;
    await this.#task;
    const current = this.#current;
    if (current !== undefined && this.#isValid(current)) await this.#run(() => this.#append(current));
    else if (this.#wantsCheckpoint()) await this.#run(() => this.#begin());
    await this.#current?.changes?.close().catch(() => {});
  }

  #dueWork(): (() => Promise<void>) | undefined {
    const current = this.#current;
    if (current === undefined) {
      if (this.#hasLeftovers && this.#options.env.clock.now() >= this.#retryAt) return () => this.#remove();
      return this.#wantsCheckpoint() ? () => this.#begin() : undefined;
    }
    if (!this.#isValid(current)) return () => this.#remove();
    const { baseBytes, changesBytes, changesFiles, log } = current;
    const { changesBytesMin, changesShare = 1 } = this.#limits;
    const { compactionPending } = this.#ports.mvcc;
    const bytesMax = Math.max(baseBytes * changesShare, changesBytesMin);
    // A new base holds up compactions, so it waits for a time without one, but not for ever.
    if (changesBytes > 2 * bytesMax || changesFiles > changesFilesMax) return () => this.#writeBase(current);
    const writeBase = (): Promise<void> => this.#writeBase(current, this.#limits.compactionWaitMs);
    if (changesBytes > bytesMax && !compactionPending) return writeBase;
    if (this.#havePutsPaused() && !compactionPending && changesBytes + log.publishedBytes > bytesMax / 8) {
      return () => this.#append(current).then(writeBase);
    }
    return this.#isAppendDue(current) ? () => this.#append(current) : undefined;
  }

  #havePutsPaused(): boolean {
    const now = this.#options.env.clock.now();
    const count = this.#ports.mvcc.counts.puts;
    if (count !== this.#lastPut.count) this.#lastPut = { count, seenAt: now };
    return now - this.#lastPut.seenAt >= (this.#limits.pauseMs ?? Number.POSITIVE_INFINITY);
  }

  #wantsCheckpoint(): boolean {
    const { mvcc, backend, isUsable } = this.#ports;
    const isLarge = isWorthCheckpoint(this.#limits, mvcc.revisionCount, backend().dataBytes());
    return isLarge && isUsable() && this.#options.env.clock.now() >= this.#retryAt;
  }

  #isValid({ log }: Current): boolean {
    return this.#ports.mvcc.changeLog === log && !log.hasOverflowed;
  }

  #isAppendDue({ log }: Current): boolean {
    const { mvcc } = this.#ports;
    // A recovery raises and compacts the revision without a change of any key.
    if (log.fromRevision !== undefined && mvcc.compactRevision() > log.fromRevision) return true;
    if (log.publishedBytes === 0) return false;
    const { appendMs, appendBytes, appendValueBytes } = this.#limits;
    return (
      log.publishedBytes >= appendBytes ||
      mvcc.counts.putBytes - this.#appendedPutBytes >= appendValueBytes ||
      this.#options.env.clock.now() - this.#appendedAt >= appendMs
    );
  }

  #run(work: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#options.env;
    const failed = (error: unknown): void => {
      if (error instanceof Obsolete && this.#stopBy !== undefined) return;
      this.discard();
      if (error instanceof Obsolete) return;
      this.#retryAt = clock.now() + this.#limits.retryMs;
      logger.log("warn", "failed to write the index checkpoint; the next start may read all keys", {
        error: String(error),
      });
    };
    this.#task = work()
      .catch(failed)
      .finally(() => {
        this.#task = undefined;
      });
    return this.#task;
  }

  async #remove(): Promise<void> {
    const { env, memberDirectory } = this.#options;
    const changes = this.#current?.changes;
    this.discard();
    this.#current = undefined;
    this.#hasLeftovers = true;
    await changes?.close();
    if (await env.disk.exists(this.#directory)) {
      await env.disk.remove(this.#directory);
      await env.disk.syncDirectory(memberDirectory);
    }
    this.#hasLeftovers = false;
  }

  async #begin(): Promise<void> {
    const { env, memberDirectory, owner } = this.#options;
    await this.#remove();
    // The log is started first: if the database is replaced while its name is read, the log ends with it.
    const log = this.#ports.mvcc.startChangeLog(changeLogBytesMax);
    const identity = await databaseIdentity(env, memberDirectory, owner);
    const facts = { identity, baseBytes: 0, changesBytes: 0, changesFiles: 0 };
    const current: Current = { ...facts, log, changes: undefined, isWritingBase: true };
    this.#current = current;
    await env.disk.makeDirectory(this.#directory);
    await this.#waitUntil(current, () => log.fromRevision !== undefined);
    await this.#writeBase(current);
  }

  async #append(current: Current): Promise<void> {
    const { mvcc, machine, backend, isUsable } = this.#ports;
    const changes = isUsable() ? current.log.take() : undefined;
    if (!isUsable() || !this.#isValid(current)) throw new Obsolete();
    if (changes === undefined) return;
    const { index } = machine.applied;
    this.#appendedAt = this.#options.env.clock.now();
    this.#appendedPutBytes = mvcc.counts.putBytes;
    await backend().whenDurable(index);
    checkSpace(this.#options.env.disk, this.#directory);
    const isNewFile = current.changes === undefined;
    current.changes ??= await this.#create(changesName(changes.fromRevision), current);
    await current.changes.append([changes.fromRevision, changes.toRevision, index], changes.bytes);
    await current.changes.sync();
    if (isNewFile) await this.#options.env.disk.syncDirectory(this.#directory);
    current.changesBytes += changes.bytes.length;
    if (!current.isWritingBase) current.log.compactableRevision = changes.toRevision;
  }

  async #writeBase(current: Current, compactionWaitMs: number = Number.POSITIVE_INFINITY): Promise<void> {
    const { clock, disk, logger } = this.#options.env;
    const { log } = current;
    const startedAt = clock.now();
    // The base is at the revision where the appended changes end, and a new file of changes continues both.
    const revision = log.fromRevision ?? 0;
    current.isWritingBase = true;
    log.compactableRevision = 0;
    const { changes: previous, changesBytes, changesFiles } = current;
    Object.assign(current, { changes: undefined, changesBytes: 0, changesFiles: 1 });
    await previous?.close();
    const file = await this.#create(`${baseName}.tmp`, current);
    const path = `${this.#directory}/${baseName}`;
    try {
      await this.#fillBase(file, current, { revision, compactionWaitMs }).finally(() => file.close());
    } catch (error) {
      await disk.remove(`${path}.tmp`);
      if (!(error instanceof Postponed)) throw error;
      current.changesBytes += changesBytes;
      current.changesFiles += changesFiles;
      return this.#endBase(current);
    }
    await disk.rename(`${path}.tmp`, path);
    await disk.syncDirectory(this.#directory);
    current.baseBytes = file.offset;
    this.#endBase(current);
    for (const name of await disk.list(this.#directory)) {
      if ((changesStart(name) ?? revision) < revision) await disk.remove(`${this.#directory}/${name}`);
    }
    const took = `${((clock.now() - startedAt) / 1000).toFixed(3)}s`;
    logger.log("info", "wrote the index checkpoint", { revision, "size-bytes": file.offset, took });
  }

  #endBase(current: Current): void {
    current.isWritingBase = false;
    current.log.compactableRevision = current.log.fromRevision ?? 0;
  }

  async #fillBase(
    file: FrameFile,
    current: Current,
    { revision, compactionWaitMs }: { readonly revision: number; readonly compactionWaitMs: number },
  ): Promise<void> {
    const { mvcc, machine, backend } = this.#ports;
    const { clock } = this.#options.env;
    this.#checkBase(current);
    await file.append([baseFrame.head, revision, compactedRevisionOf(backend())]);
    this.#checkBase(current);
    let syncedBytes = 0;
    let compactionSeenAt: number | undefined;
    for (const piece of mvcc.indexPieces(revision, this.#limits.pieceBytes)) {
      checkSpace(this.#options.env.disk, this.#directory);
      await file.append([baseFrame.piece, 0, 0], piece);
      if (file.offset - syncedBytes >= syncBytes) {
        await file.sync();
        syncedBytes = file.offset;
      }
      if (this.#isAppendDue(current)) await this.#append(current);
      this.#checkBase(current);
      if (!mvcc.compactionPending) continue;
      compactionSeenAt ??= clock.now();
      if (clock.now() - compactionSeenAt >= compactionWaitMs) throw new Postponed();
    }
    // The base has the leases of the entry that is under way, and lacks the rows that a compaction has deleted.
    const began = machine.applied.index;
    await this.#waitUntil(current, () => !machine.busy || machine.applied.index > began);
    const { index } = machine.applied;
    await backend().flush();
    this.#checkBase(current);
    await file.append([baseFrame.end, index, 0]);
    await file.sync();
  }

  /** Throws when the base is not worth finishing. A stop does not wait for it if there is an older one. */
  #checkBase(current: Current): void {
    const stopBy = this.#stopBy;
    const isLate =
      stopBy !== undefined &&
      (current.baseBytes > 0 || this.#ports.machine.busy || this.#options.env.clock.now() > stopBy);
    if (isLate || !this.#isValid(current) || !this.#ports.isUsable()) throw new Obsolete();
  }

  async #waitUntil(current: Current, condition: () => boolean): Promise<void> {
    for (this.#checkBase(current); !condition(); this.#checkBase(current)) {
      await new Promise<void>((resolve) => this.#options.env.clock.setTimer(pollMs, resolve));
    }
  }

  async #create(name: string, { identity }: Current): Promise<FrameFile> {
    const { disk, digest } = this.#options.env;
    await disk.remove(`${this.#directory}/${name}`);
    return new FrameFile(await disk.open(`${this.#directory}/${name}`, "write"), digest, identity);
  }
}
