/** Applying entries and compacting: what the store holds, also after a crash or a received snapshot. */

import type { Bug } from "../bug.js";
import { alone, lagging } from "../recorded-runs.js";

export const applyBugs: readonly Bug[] = [
  {
    name: "applied-twice",
    history: "etcd PR 14730: entries that the database holds already are applied again after a restart",
    file: "store/src/apply/state-machine.ts",
    find: "this.#applied = readApplied(backend);",
    replace: "this.#applied = { index: 0, term: 0 };",
    replay: { seed: 1, overrides: { ...alone, faults: ["kill"] } },
  },
  {
    name: "index-apart-from-effects",
    history: "etcd 13766: the consistent index is committed without the effects of its entry",
    file: "store/src/apply/state-machine.ts",
    find: "this.#budget.fetches = options.fetches;",
    replace: "this.#backend.sealEntry(entry.index, entry.term); this.#budget.fetches = options.fetches;",
    replay: {
      seed: 7,
      overrides: {
        ...alone,
        faults: ["kill"],
        faultIntervalMs: 300,
        clients: 12,
        requestsPerSecond: 20,
        keys: 10,
        leases: false,
        txnReads: 100,
        applyUnitsPerTurn: 1,
        backendBatchIntervalMs: 5,
        backendBatchLimit: 1,
        snapshotCount: 10_000,
      },
    },
  },
  {
    name: "snapshot-index-kept",
    history: "etcd 13922: the consistent index from before a received snapshot stays",
    file: "server/src/member/snapshot-installer.ts",
    find: "applier.jumpTo(index, term, confState);",
    replace: "applier.jumpTo(applier.index, term, confState);",
    replay: { seed: 16, overrides: { ...lagging, faults: ["isolate"] } },
  },
  {
    name: "tombstone-dropped",
    history: "etcd 18089: the deletion at the compact revision is lost to watchers",
    file: "store/src/mvcc/key-index.ts",
    find: "if (entry.endMain >= atRevision) return this.#dropPutsEndingAt(",
    replace: "if (entry.endMain > atRevision) return this.#dropPutsEndingAt(",
    replay: {
      seed: 1,
      overrides: { ...alone, operations: ["compact"], operationIntervalMs: 200, keys: 3, clients: 8 },
    },
  },
  {
    name: "compaction-keeps-too-little",
    history: "compaction drops the version that is current at the compact revision",
    file: "store/src/mvcc/key-index.ts",
    find: "if (endMain > atRevision) return false;",
    replace: "if (main > atRevision) return false;",
    replay: {
      seed: 4,
      overrides: { ...alone, operations: ["compact"], operationIntervalMs: 200, keys: 3, clients: 8 },
    },
  },
  {
    name: "compaction-not-resumed",
    history: "etcd 17780: a crash during a compaction leaves the store between two states",
    file: "store/src/mvcc/restore.ts",
    find: "const unfinishedCompactRevision = scheduledRevision > Math.max(compactRevision, 0) ? scheduledRevision : undefined;",
    replace: "const unfinishedCompactRevision = undefined;",
    replay: {
      seed: 85,
      overrides: {
        ...alone,
        members: 3,
        faults: ["kill"],
        operations: ["compact"],
        operationIntervalMs: 200,
        compactionBatchLimit: 1,
        clients: 8,
      },
    },
  },
];
