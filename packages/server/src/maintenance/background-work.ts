/** What a member does in steps between other work: catching watchers up, compacting, giving leases their expiries. */

import type { Lessor, Mvcc, StateMachine, WatchHub } from "@etcd-ts/store";
import { Fetches } from "@etcd-ts/store";
import type { Clock, Logger } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { requestTimeoutMs } from "../request-timeout.js";
import { memberFlow } from "../scheduler/fair-queue.js";
import { sliceMs } from "../scheduler/limits.js";
import { queueOf, runSlices } from "../scheduler/slices.js";
import { compactionFreeBytesMin } from "../storage/backend/commit-room.js";
import { isDamage } from "../storage/checksums/damage.js";
import { CompactionDelay, type DelayPorts } from "./compaction-delay.js";

export interface BackgroundParts extends DelayPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly watchHub: WatchHub;
  readonly machine: StateMachine;
  readonly mvcc: Pick<
    Mvcc,
    "close" | "compactionFetches" | "compactionHashes" | "counts" | "nextCompactionStep" | "nextDeletion"
  >;
  readonly metrics: MemberMetrics;
  readonly lessor: Lessor;
  readonly quarantine: { readonly hasFailedChecksum: boolean };
  /** The most rows of a compaction's next batch; 0 when it has to wait for a commit, or for room on the disk. */
  deletionsAllowed(): number;
  /** Whether the compaction is so far behind that writers must wait for it. */
  mustKeepUp(): boolean;
  /** No compaction is left, so none has fallen behind the writers. */
  resetCompactionLag(): void;
  diskFreeBytes(): number | undefined;
  /** Rows of one batch of a compaction, and the pause between batches, so that requests come in between. */
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;
  readonly heartbeatMs: number;
  readonly electionTicks: number;
}

/** On a disk that clients keep busy, a batch is deleted after this time even if its rows are not fetched yet. */
const fetchWaitMsMax = 1000;
/** How often a compaction that waits for watchers looks again. */
const delayPollMs = 20;
const quietMs = 60_000;

export class BackgroundWork {
  readonly #parts: BackgroundParts;
  readonly #watchFetches = new Fetches({ flow: memberFlow });
  /** Those of the compaction's next batch. */
  #compactionFetches = this.#newCompactionFetches();
  readonly #delay: CompactionDelay;
  #syncing = false;
  #compacting = false;
  /** When the compaction under way began, and the rows removed before; undefined without one. */
  #compaction: { readonly beganMs: number; readonly rowsBefore: number } | undefined;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(parts: BackgroundParts) {
    this.#parts = parts;
    this.#delay = new CompactionDelay(parts);
    parts.watchHub.fetchWith(this.#watchFetches);
    const waitMsMax = requestTimeoutMs({ electionMs: parts.heartbeatMs * parts.electionTicks });
    parts.watchHub.allowCatchUp({ now: () => parts.clock.now(), waitMsMax });
    // Fetches take turns with clients' reads, so a compaction that waited for them could fall behind without a limit.
    parts.mvcc.compactionFetches = () => (parts.mustKeepUp() ? undefined : this.#compactionFetches);
  }

  stop(): void {
    this.#stopped = true;
    this.#delay.compactionsEnded();
  }

  /** Watchers are behind. */
  syncWatchers(): void {
    if (this.#syncing || this.#stopped) return;
    this.#syncing = true;
    const { clock } = this.#parts;
    const step = (): void => {
      this.#syncing = false;
      if (!this.#stopped && untilDamage(() => this.#parts.watchHub.syncStep()) === true) this.syncWatchers();
    };
    this.#watchFetches.whenDone(() => queueOf(clock, "watch-sync").defer(step));
  }

  /** A compaction was accepted. `isAwaited`: a client waits until its rows are deleted. */
  compact(isAwaited = false): void {
    if (isAwaited) this.#delay.awaited();
    this.#compactAfter(this.#parts.compactionSleepMs);
  }

  /** See `CompactionDelay.finish`. */
  finishDelayedCompactions(): Promise<void> | undefined {
    return this.#delay.finish();
  }

  #compactAfter(pauseMs: number): void {
    if (this.#compacting || this.#stopped) return;
    this.#compacting = true;
    this.#compaction ??= this.#begunNow();
    this.#parts.clock.setTimer(pauseMs, () => {
      this.#compacting = false;
      if (this.#stopped) return;
      // A step that met damage has left rows behind, so the compaction must not be finished. Nothing more is deleted from
      // a damaged database.
      const { quarantine, mvcc } = this.#parts;
      if (quarantine.hasFailedChecksum || untilDamage(() => this.#compactionSlice()) === undefined) {
        this.#compaction = undefined;
        this.#delay.compactionsEnded();
        mvcc.close();
      }
    });
  }

  #compactAfterFetches(): void {
    const fetches = this.#compactionFetches;
    const goOn = (): void => {
      if (fetches !== this.#compactionFetches) return;
      timer.cancel();
      this.#compactionFetches = this.#newCompactionFetches();
      this.#compacting = false;
      this.#compactAfter(0);
    };
    this.#compacting = true;
    const timer = this.#parts.clock.setTimer(fetchWaitMsMax, goOn);
    fetches.whenDone(goOn);
  }

  #newCompactionFetches(): Fetches {
    const fetches: Fetches = new Fetches({ flow: "compaction", hasEnded: () => fetches !== this.#compactionFetches });
    return fetches;
  }

  /**
   * Does steps and schedules the next, if any. No pause follows the first or the last step of a compaction. A follower
   * that catches up would otherwise queue small compactions faster than it ends them, and could fill its disk.
   */
  #compactionSlice(): boolean {
    const { clock, compactionBatchLimit, compactionSleepMs, deletionsAllowed } = this.#parts;
    const endMs = clock.now() + sliceMs;
    for (;;) {
      if (this.#waitsForWatchers()) {
        this.#compactAfter(delayPollMs);
        return true;
      }
      const rows = Math.min(compactionBatchLimit, deletionsAllowed());
      if (rows === 0) {
        this.#warnOfFullDisk();
        this.#compactAfter(compactionSleepMs);
        return true;
      }
      const next = this.#compactionStep(rows);
      if (next === "nothing") {
        this.#parts.resetCompactionLag();
        this.#delay.compactionsEnded();
        return false;
      }
      if (this.#compactionFetches.pending > 0) {
        this.#compactAfterFetches();
        return true;
      }
      if (next === "step" && clock.now() < endMs) continue;
      // A smaller batch gets a shorter pause, so that as many rows go in a second.
      this.#compactAfter(next === "step" ? 0 : Math.ceil((compactionSleepMs * rows) / compactionBatchLimit));
      return true;
    }
  }

  #waitsForWatchers(): boolean {
    const { mvcc, watchHub } = this.#parts;
    const revision = mvcc.nextDeletion;
    return revision !== undefined && watchHub.needsRows(revision) && this.#delay.mayWaitForWatchers();
  }

  #warnOfFullDisk(): void {
    const { clock, logger, diskFreeBytes } = this.#parts;
    const freeBytes = diskFreeBytes() ?? Number.POSITIVE_INFINITY;
    if (freeBytes >= compactionFreeBytesMin || clock.now() - this.#warnedAtMs < quietMs) return;
    this.#warnedAtMs = clock.now();
    logger.log("warn", "the disk is nearly full: the compaction waits until there is room to rewrite blocks", {
      "free-disk-bytes": freeBytes,
      "needed-bytes": compactionFreeBytesMin,
      advice: "free some space on the disk of the data directory, but delete nothing below member/",
    });
  }

  /** Returns what follows the step. */
  #compactionStep(rowsMax: number): "step" | "pause" | "nothing" {
    const { clock, machine, mvcc, metrics } = this.#parts;
    const { nextCompactionStep, counts } = mvcc;
    const { compactions } = counts;
    const startedAt = clock.now();
    const isMoreLeft = machine.compactionStep(rowsMax);
    const endedAt = clock.now();
    const pauses = nextCompactionStep === "index" ? metrics.indexCompactionPauseMs : metrics.dbCompactionPauseMs;
    pauses.observe(endedAt - startedAt);
    const hasBegun = nextCompactionStep === "index" && mvcc.nextCompactionStep === "rows";
    const hasEnded = counts.compactions > compactions;
    if (hasEnded) {
      this.#compactionEnded(endedAt);
      this.#compaction = isMoreLeft ? this.#begunNow() : undefined;
    }
    if (!isMoreLeft) return "nothing";
    return hasBegun || hasEnded ? "step" : "pause";
  }

  #begunNow(): { readonly beganMs: number; readonly rowsBefore: number } {
    return { beganMs: this.#parts.clock.now(), rowsBefore: this.#parts.mvcc.counts.compactedRows };
  }

  #compactionEnded(endedAt: number): void {
    const { clock, logger, metrics, mvcc } = this.#parts;
    const { beganMs, rowsBefore } = this.#compaction ?? this.#begunNow();
    metrics.dbCompactionTotalMs.observe(endedAt - beganMs);
    metrics.lastCompactionSeconds = Math.floor(clock.wallTime() / 1000);
    const { compactedRevision, compactedRows } = mvcc.counts;
    logger.log("info", "finished scheduled compaction", {
      "compact-revision": compactedRevision,
      took: `${((endedAt - beganMs) / 1000).toFixed(3)}s`,
      "number-of-keys-compacted": compactedRows - rowsBefore,
      hash: mvcc.compactionHashes().find(({ hashRevision }) => hashRevision === compactedRevision)?.hash,
    });
  }

  /** The lessor was promoted. */
  refreshLeases(): void {
    const { clock, lessor } = this.#parts;
    runSlices(
      clock,
      () => this.#stopped || !lessor.promotionStep() || undefined,
      () => {},
    );
  }
}

/** Returns undefined when the step met a damaged row. The member is then quarantined, which ends its watches. */
function untilDamage(step: () => boolean): boolean | undefined {
  try {
    return step();
  } catch (error) {
    if (isDamage(error)) return undefined;
    throw error;
  }
}
