/** How much of the log is kept for followers: in memory, and in the WAL, from which those further behind are served. */

import { LogKeeper, walBytesLimit } from "./log-keeper.js";
import { LogSpace } from "./log-space.js";
import type { ConsensusParts, ConsensusPorts } from "./ports.js";
import type { RaftLoop } from "./raft-loop.js";
import { catchUpBytesMax, WalCatchUp } from "./wal-catch-up.js";

export class LogRetention {
  readonly keeper: LogKeeper;
  readonly #catchUp: WalCatchUp;

  constructor(
    parts: ConsensusParts,
    ports: Pick<ConsensusPorts, "backend" | "commitBackend" | "failed" | "maySendSnapshot">,
    loop: RaftLoop,
  ) {
    const { clock, logger, raft, wal, log, metrics, settings, markedIndex } = parts;
    const walBytesMax = walBytesLimit(settings);
    const limit = settings.walCatchUpBytesMax;
    const bytesMax = (): number => {
      // A second snapshot would leave the follower as far behind as the first one did.
      if (this.keeper.isHeld && limit !== 0) return Number.POSITIVE_INFINITY;
      return limit ?? catchUpBytesMax(ports.backend().sizeInUseBytes());
    };
    this.keeper = new LogKeeper(
      {
        ...{ clock, logger, wal, log },
        counts: metrics,
        snapshotCount: settings.snapshotCount,
        catchupEntries: settings.snapshotCatchupEntries,
        maxWals: settings.maxWals,
        walBytesMax,
        // With half of what is still free, the WAL leaves two thirds of the space that it found.
        catchUpWalBytesMax: () =>
          settings.maxWalBytes ? 0 : Math.min(ports.backend().sizeInUseBytes(), (wal.freeBytes() ?? 0) / 2),
        readsWal: limit !== 0,
        followerIndexes: () =>
          raft.status().progress.map(({ state, match, next, pendingSnapshot }) =>
            // A repeated rejection can lower `next` while a snapshot is on its way.
            state === "replicate" ? match : Math.max(next - 1, pendingSnapshot),
          ),
        replicatedIndex: () => raft.replicatedIndex,
        catchUpBytesMax: bytesMax,
        memoryBytesMax: settings.logMemoryBytesMax,
        beforeCut: () => loop.sendHeld(),
        commitBackend: () => ports.commitBackend(),
        failed: (error) => ports.failed(error),
      },
      markedIndex,
    );
    const space = new LogSpace({ clock, logger, keeper: this.keeper, walBytesMax, freeBytes: () => wal.freeBytes() });
    wal.beforeSave = (entries) => space.beforeWrite(entries);
    parts.diskSpace.purgeLog = () => this.keeper.purgeReleased();
    const resume = (follower: bigint): void => {
      raft.sendHeld(follower);
      loop.poke();
    };
    const { maySendSnapshot } = ports;
    this.#catchUp = new WalCatchUp({ history: wal.history, log, logger, bytesMax, maySendSnapshot, resume });
    if (limit !== 0) log.archive = this.#catchUp;
  }

  tick(nowMs: number): void {
    this.#catchUp.tick(nowMs);
    this.keeper.tick(nowMs);
  }

  stop(): void {
    this.keeper.stop();
    this.#catchUp.stop();
  }
}
