/** What the log, the database and its way between members take, in etcd's histograms. */

import type { Batch, Committed, Database } from "../database.js";
import type { Clock, OnSynced } from "../env.js";
import type { MemberMetrics, SnapshotMetrics } from "./member-metrics.js";

/** Returns a listener that measures each synced write of the WAL. */
export function syncedWrites(metrics: MemberMetrics): OnSynced {
  return (bytes, writeMs, syncMs) => {
    metrics.walWriteBytes += bytes;
    metrics.walWriteSeconds.observe(writeMs / 1000);
    metrics.walFsyncSeconds.observe(syncMs / 1000);
  };
}

/** `database` with its commits measured. */
export function measuredDatabase(database: Database, metrics: MemberMetrics): Database {
  return {
    keySizeMax: database.keySizeMax,
    get format() {
      return database.format;
    },
    get: (table, key) => database.get(table, key),
    scan: (table, lo, hi, visit) => database.scan(table, lo, hi, visit),
    async commit(batch: Batch): Promise<Committed> {
      const committed = await database.commit(batch);
      const { changeMs, writeMs } = committed.took ?? { changeMs: 0, writeMs: 0 };
      metrics.backendCommitSeconds.observe((changeMs + writeMs) / 1000);
      metrics.backendCommitRebalanceSeconds.observe(0);
      metrics.backendCommitSpillSeconds.observe(changeMs / 1000);
      metrics.backendCommitWriteSeconds.observe(writeMs / 1000);
      return committed;
    },
    get stage() {
      return database.stage;
    },
    blockReads: () => database.blockReads?.() ?? 0,
    isCold: () => database.isCold?.() === true,
    fetch: (table, key, wanted) => database.fetch?.(table, key, wanted),
    damaged: (finding) => database.damaged?.(finding),
    diskFreeBytes: () => database.diskFreeBytes?.(),
    refresh: () => database.refresh(),
    pin: () => database.pin(),
    size: () => database.size(),
    close: () => database.close(),
  };
}

/** Counts a database's way to another member or from it, from this call on; the function returned ends it. */
export function beginSnapshot(metrics: SnapshotMetrics, clock: Clock): (outcome: "success" | "failure") => void {
  const startedAt = clock.now();
  metrics.inflight++;
  return (outcome) => {
    metrics.inflight--;
    if (outcome === "failure") {
      metrics.failures++;
      return;
    }
    metrics.successes++;
    metrics.seconds.observe((clock.now() - startedAt) / 1000);
  };
}
