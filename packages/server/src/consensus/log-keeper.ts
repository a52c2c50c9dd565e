/**
 * Keeps the log short. After `snapshotCount` applied entries or `snapshotBytesMax` applied bytes it asks the backend to
 * commit, and once the database durably holds that index it writes a WAL snapshot record, releases the segments before
 * it and purges. A restart reads the WAL from the segment of that record on. The log in memory is cut down to what slow
 * followers may still need.
 *
 * Nothing above the durable applied index is ever released: after a crash the log must reach back to the database.
 *
 * Source: etcd server/etcdserver/server.go snapshotIfNeededAndCompactRaftLog, server/etcdserver/raft.go.
 */

import { assert } from "@etcd-ts/api";
import { type ConfState, type MemoryStorage, noLimit, type SnapshotMetadata } from "@etcd-ts/raft";
import type { Clock, Logger, Timer } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { Retention } from "../storage/wal/purge.js";
import { defaultSegmentSizeBytes } from "../storage/wal/wal.js";
import { writeBytesMax } from "./append-work.js";

export interface KeptLog {
  readonly newestSegmentIndex: number;
  saveSnapshot(mark: SnapshotMetadata): Promise<void>;
  releaseTo(index: number): Promise<void>;
  checkInPlace(): void;
  purge(segmentsMax: number, retention: Retention): Promise<number>;
}

export interface LogKeeperOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly wal: KeptLog;
  readonly log: MemoryStorage;
  readonly snapshotCount: number;
  readonly catchupEntries: number;
  readonly counts: Pick<MemberMetrics, "snapFsyncSeconds" | "snapMarshallingSeconds" | "snapSaveSeconds">;
  /** 0 = keep all segments. */
  readonly maxWals: number;
  /** The maximum size of the WAL in bytes; may be Infinity. */
  readonly walBytesMax: number;
  /** What the WAL may take instead, if that is more, while a follower gets a snapshot or is catching up. */
  catchUpWalBytesMax(): number;
  /** The approximate limit on the bytes of applied entries that are kept in memory for a member that lacks them. */
  readonly memoryBytesMax: number;
  /** Whether followers can get entries from the WAL. If not, a hold keeps any number of them in memory. */
  readonly readsWal: boolean;
  /** On a leader, the index of the last entry that each follower is known or assumed to have. */
  followerIndexes(): readonly number[];
  /** All members have the entries up to it. A follower keeps the later ones too, because it may be the next leader. */
  replicatedIndex(): number;
  /** How many bytes of entries are cheaper for a follower than a snapshot. */
  catchUpBytesMax(): number;
  /** Resolves when the database durably holds what is applied now. */
  commitBackend(): Promise<void>;
  /**
   * Called before entries are dropped from memory. A paced follower that has not been sent them would need a snapshot.
   */
  beforeCut(): void;
  failed(error: Error): void;
}

/**
 * The in-memory log is compacted only after growing by this fraction of its limit, because compaction copies the rest.
 */
const cutFraction = 1 / 8;
/** The limit for entries that all members have. */
const spareBytesMax = 4 << 20;
const defaultWalBytesMax = 1_000_000_000;
const inPlaceIntervalMs = 1000;
const purgeIntervalMs = 30_000;
/** A follower that has taken no entry for so long is not catching up. Installing a large snapshot can take a minute. */
const catchUpPauseMsMax = 120_000;
/** Half a segment, so that a restart reads two segments at most. */
const snapshotBytesMax = 32_000_000;
/**
 * The lower threshold that applies after the WAL has begun a segment, so that a restart usually reads only that one.
 */
const newSegmentSnapshotBytes = 2_000_000;
/** About what the WAL adds to an entry's data. */
const entryOverheadBytes = 48;

/** The entries that were applied between two compactions of the in-memory log. */
interface Stretch {
  /** Index of the last one. */
  readonly end: number;
  readonly bytes: number;
}

/** The limit of the WAL's size that the two flags give; 0 is the default of `maxWalBytes` and "all" for `maxWals`. */
export function walBytesLimit({
  maxWals,
  maxWalBytes,
}: {
  readonly maxWals: number;
  readonly maxWalBytes: number;
}): number {
  if (maxWalBytes) return maxWalBytes;
  if (maxWals === 0) return Number.POSITIVE_INFINITY;
  // The last write to a segment may take it beyond the segment size, and two more segments may be being written or
  // preallocated.
  return Math.max(defaultWalBytesMax, (maxWals + 2) * (defaultSegmentSizeBytes + writeBytesMax));
}

export class LogKeeper {
  readonly #options: LogKeeperOptions;
  readonly #spareBytesMax: number;
  #markedIndex: number;
  #appliedIndex: number;
  #appliedTerm = 0;
  #confState: ConfState | undefined;
  #bytesSinceMark = 0;
  #cutIndex = 0;
  #bytesSinceCut = 0;
  /** Oldest first. They give the size of the retained entries without visiting each entry. */
  readonly #stretches: Stretch[] = [];
  /** Resolves when the current snapshot record has been written. It never rejects. */
  #marking: Promise<void> | undefined;
  /** The last step of `#marking`, which begins after the database has committed. It never rejects. */
  #releasing: Promise<unknown> | undefined;
  /** While a snapshot is being sent to a follower, the entries after it must be kept. */
  #holds = 0;
  /** The followers' indexes at the last purge. */
  #followerIndexes: readonly number[] = [];
  #catchingUpAtMs = Number.NEGATIVE_INFINITY;
  #purgeTimer: Timer | undefined;
  #checkedAtMs = 0;
  #purging = false;
  #purgeAgain = false;
  #stopped = false;

  /** `markedIndex` is the index of the last snapshot record in the WAL. */
  constructor(options: LogKeeperOptions, markedIndex: number) {
    this.#options = options;
    this.#spareBytesMax = Math.min(options.memoryBytesMax, spareBytesMax);
    this.#markedIndex = markedIndex;
    this.#appliedIndex = markedIndex;
  }

  start(): void {
    this.#purge();
  }

  stop(): void {
    this.#stopped = true;
    this.#purgeTimer?.cancel();
  }

  /** An idle member must notice a lost WAL too, while its database can still be saved. */
  tick(nowMs: number): void {
    if (this.#stopped || nowMs - this.#checkedAtMs < inPlaceIntervalMs) return;
    this.#checkedAtMs = nowMs;
    try {
      this.#options.wal.checkInPlace();
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * Has the database commit what is applied, and releases the segments before it. Resolves to false at once when all of
   * that is released already.
   */
  async releaseApplied(): Promise<boolean> {
    if (this.#marking === undefined && !this.#stopped && this.#appliedIndex > this.#markedIndex) this.#beginMark();
    if (this.#marking === undefined) return false;
    await this.#marking;
    return true;
  }

  /**
   * Deletes all segments that a restart does not need, unless the flags keep all. It never waits for a commit of the
   * database, so a commit can await it without a deadlock.
   */
  async purgeReleased(): Promise<void> {
    await this.#releasing;
    if (this.#stopped || !Number.isFinite(this.#options.walBytesMax)) return;
    await this.#purgeTo({ bytesMax: 0, neededIndexes: [], neededBytesMax: 0 });
  }

  /** Whether a follower is getting a snapshot, or has just got one. */
  get isHeld(): boolean {
    return this.#holds > 0;
  }

  /** Keeps the entries from now on until the returned function is called, as far as the limits in bytes allow. */
  hold(): () => void {
    this.#holds++;
    let held = true;
    return () => {
      if (held) this.#holds--;
      held = false;
    };
  }

  /**
   * A received snapshot replaced the log up to `index`; its snapshot record is in the WAL and its database is durable.
   */
  installed(index: number): void {
    this.#markedIndex = index;
    this.#appliedIndex = index;
    this.#bytesSinceMark = 0;
    this.#cutIndex = index;
    this.#bytesSinceCut = 0;
    this.#options.wal.releaseTo(index).catch((error: unknown) => this.#fail(error));
  }

  /**
   * To be called after the entries up to `index` have been applied. `bytes` is their total size, and `confState` the
   * configuration at `index`.
   */
  applied(index: number, term: number, confState: ConfState, bytes: number): void {
    this.#bytesSinceMark += bytes + (index - this.#appliedIndex) * entryOverheadBytes;
    this.#appliedIndex = index;
    this.#appliedTerm = term;
    this.#confState = confState;
    if (this.#marking === undefined && this.#isMarkDue(index)) this.#beginMark();
    this.#bytesSinceCut += bytes;
    const grownByCount = index - this.#cutIndex > Math.max(100, this.#options.catchupEntries * cutFraction);
    if (grownByCount || this.#bytesSinceCut > this.#spareBytesMax * cutFraction) this.#cut(index, confState);
  }

  #isMarkDue(index: number): boolean {
    const { snapshotCount, wal, walBytesMax } = this.#options;
    const segmentIndex = wal.newestSegmentIndex;
    const isNewSegment = this.#markedIndex < segmentIndex && segmentIndex <= index;
    const bytesMax = isNewSegment ? newSegmentSnapshotBytes : snapshotBytesMax;
    const isLarge = this.#bytesSinceMark > Math.min(bytesMax, walBytesMax / 8);
    return index - this.#markedIndex > (isLarge ? 0 : snapshotCount);
  }

  #beginMark(): void {
    const confState = this.#confState;
    assert(confState !== undefined, "an entry has been applied");
    this.#bytesSinceMark = 0;
    this.#marking = this.#mark({ index: this.#appliedIndex, term: this.#appliedTerm, confState });
  }

  async #mark(mark: SnapshotMetadata): Promise<void> {
    const { clock, commitBackend } = this.#options;
    const startedAt = clock.now();
    try {
      await commitBackend();
      if (this.#stopped) return;
      this.#releasing = this.#record(mark, startedAt).catch((error: unknown) => this.#fail(error));
      await this.#releasing;
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#marking = undefined;
    }
  }

  async #record(mark: SnapshotMetadata, startedAt: number): Promise<void> {
    const { clock, counts, wal, logger } = this.#options;
    const committedAt = clock.now();
    await wal.saveSnapshot(mark);
    counts.snapMarshallingSeconds.observe(0);
    counts.snapFsyncSeconds.observe((clock.now() - committedAt) / 1000);
    counts.snapSaveSeconds.observe((clock.now() - startedAt) / 1000);
    this.#markedIndex = Math.max(this.#markedIndex, mark.index);
    logger.log("info", "saved snapshot to disk", { "snapshot-index": mark.index });
    await wal.releaseTo(mark.index);
    this.#purge();
  }

  #fail(error: unknown): void {
    this.stop();
    this.#options.failed(error instanceof Error ? error : new Error(String(error)));
  }

  #cut(index: number, confState: ConfState): void {
    // Before the first compaction there may be entries that were applied before this process began.
    const bytes = this.#stretches.length === 0 ? this.#weigh(index) : this.#bytesSinceCut;
    this.#stretches.push({ end: index, bytes });
    this.#cutIndex = index;
    this.#bytesSinceCut = 0;
    const { log, catchupEntries, readsWal, memoryBytesMax, replicatedIndex } = this.#options;
    if (this.isHeld && !readsWal) return;
    const unneeded = Math.min(this.#indexAbove(this.#spareBytesMax), replicatedIndex());
    const to = Math.max(this.isHeld ? 0 : Math.max(index - catchupEntries, unneeded), this.#indexAbove(memoryBytesMax));
    if (to < log.firstIndex()) return;
    this.#options.beforeCut();
    // A follower that needs the dropped entries gets them from the WAL, or gets the database, which holds everything
    // applied.
    log.createSnapshot(index, undefined, confState);
    log.compact(to);
  }

  /** The index up to which entries must be dropped for the rest to fit into `bytesMax`. Only whole stretches are dropped. */
  #indexAbove(bytesMax: number): number {
    const { log } = this.#options;
    const stretches = this.#stretches;
    while (stretches[0] !== undefined && stretches[0].end < log.firstIndex()) stretches.shift();
    let bytes = 0;
    for (const stretch of stretches.toReversed()) {
      bytes += stretch.bytes;
      if (bytes > bytesMax) return stretch.end;
    }
    return 0;
  }

  /** Bytes of all entries in memory up to `index`. */
  #weigh(index: number): number {
    const { log } = this.#options;
    const entries = log.entries(log.firstIndex(), index + 1, noLimit);
    if (typeof entries === "string") return 0;
    return entries.reduce((bytes, entry) => bytes + (entry.data?.length ?? 0), 0);
  }

  #purge(): void {
    this.#purgeAgain = this.#purging;
    if (this.#purging || this.#stopped) return;
    const { clock, followerIndexes, catchUpBytesMax } = this.#options;
    this.#purging = true;
    this.#purgeTimer?.cancel();
    const neededIndexes = followerIndexes();
    const retention = { bytesMax: this.#walBytesMax(neededIndexes), neededIndexes, neededBytesMax: catchUpBytesMax() };
    void this.#purgeTo(retention).then(() => {
      this.#purging = false;
      if (this.#purgeAgain) this.#purge();
      else if (!this.#stopped) this.#purgeTimer = clock.setTimer(purgeIntervalMs, () => this.#purge());
    });
  }

  /**
   * While a large database is sent, more may be written than the usual limit keeps. The follower would then need one snapshot
   * after another. A follower that is down does not raise the limit, because its index stays the same.
   */
  #walBytesMax(followerIndexes: readonly number[]): number {
    const { clock, log, walBytesMax, catchUpWalBytesMax } = this.#options;
    const isCatchingUp = (index: number): boolean =>
      index < log.firstIndex() - 1 && !this.#followerIndexes.includes(index);
    if (this.isHeld || followerIndexes.some(isCatchingUp)) this.#catchingUpAtMs = clock.now();
    this.#followerIndexes = followerIndexes;
    if (clock.now() - this.#catchingUpAtMs > catchUpPauseMsMax) return walBytesMax;
    return Math.max(walBytesMax, catchUpWalBytesMax());
  }

  #purgeTo(retention: Retention): Promise<void> {
    const { logger, wal, maxWals } = this.#options;
    return wal.purge(maxWals, retention).then(
      (count) => {
        if (count > 0) logger.log("info", "purged WAL segments", { count });
      },
      (error: unknown) => logger.log("warn", "failed to purge WAL segments", { error: String(error) }),
    );
  }
}
