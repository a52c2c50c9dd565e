/** What must be on disk before it counts: the log, the database, and the directories that name them. */

import type { Bug } from "../bug.js";
import { alone, lagging, small } from "../recorded-runs.js";

export const diskBugs: readonly Bug[] = [
  {
    name: "ack-before-sync",
    history: "etcd 14370: an entry is acknowledged before it is on disk",
    file: "server/src/storage/wal/segment-writer.ts",
    find: "await this.#file.writeAndSync(this.#offset, parts);",
    replace: "await this.#file.write(this.#offset, parts);",
    replay: { seed: 2, overrides: { ...small, faults: ["power-loss"] } },
  },
  {
    name: "write-finished-early",
    history: "etcd 14370: the responses to a write are sent when it begins instead of when it is synced",
    file: "server/src/consensus/wal-queue.ts",
    find: "this.#write(work).then(",
    replace: "this.#finishWrite(work); this.#write(work).then(",
    replay: {
      seed: 2,
      overrides: { ...small, faults: ["power-loss", "disk-slow"], leaderChance: 0.3, faultIntervalMs: 300 },
    },
  },
  {
    name: "votes-not-persisted",
    history: "a member forgets after a restart whom it voted for",
    file: "server/src/storage/wal/wal.ts",
    find: "if (!this.#stateWaits) return; this.#framer.state(this.#hardState);",
    replace: "if (!this.#stateWaits) return; this.#framer.state({ ...this.#hardState, vote: 0n });",
    replay: { seed: 2, overrides: { ...small, faults: ["kill"] } },
  },
  {
    name: "term-not-synced",
    history: "a vote is given before the new term and the vote are on disk",
    file: "server/src/storage/wal/wal.ts",
    find: "return term !== known.term || vote !== known.vote || coversReceived;",
    replace: "return coversReceived;",
    replay: {
      seed: 8,
      overrides: { ...small, faults: ["power-loss-all", "isolate"], heartbeatMs: 20, electionMs: 100 },
    },
  },
  {
    name: "received-state-not-covered",
    history: "our own: a received state is acknowledged before the commit index that makes its mark count is on disk",
    file: "server/src/storage/wal/wal.ts",
    find: "return term !== known.term || vote !== known.vote || coversReceived;",
    replace: "return term !== known.term || vote !== known.vote;",
    unitTest: "sim/src/snapshots.test.ts",
    replay: undefined,
  },
  {
    name: "sync-error-ignored",
    history: "ATC 2020, fsync failures: a failed sync is taken for a good one",
    file: "server/src/storage/wal/segment-writer.ts",
    find: "await this.#file.writeAndSync(this.#offset, parts);",
    replace: "await this.#file.writeAndSync(this.#offset, parts).catch(() => undefined);",
    replay: {
      seed: 5,
      overrides: { ...small, faults: ["sync-error", "power-loss"], faultIntervalMs: 300, clients: 10 },
    },
  },
  {
    name: "rewritten-batch-marked",
    history:
      "our own: a start marks the batch that it writes anew as synced before it is; the next start takes it for durable",
    file: "server/src/storage/wal/wal.ts",
    find: "await file.writeAndSync(end.batchOffset, [lastBatch]);",
    replace: "await file.write(end.batchOffset, [lastBatch]);",
    replay: {
      seed: 59,
      overrides: { ...small, faults: ["sync-error", "power-loss"], faultIntervalMs: 300, clients: 10 },
    },
  },
  {
    name: "torn-length-refused",
    history: "our own: a length field that filled its sector and was lost with it is taken for damage",
    file: "server/src/storage/wal/tail.ts",
    find: "(sectorEnd(offset, 0) === frameAlignment || !isOneFlipFromZero)",
    replace: "!isOneFlipFromZero",
    unitTest: "server/src/storage/wal/tail.test.ts",
    replay: {
      seed: 2806,
      // Values that make the length of most records a power of two.
      overrides: {
        ...alone,
        faults: ["power-loss"],
        faultIntervalMs: 150,
        clients: 8,
        requestsPerSecond: 60,
        valueBytes: 15,
      },
    },
  },
  {
    name: "segment-name-not-synced",
    history: "etcd 6368: a renamed segment whose directory was not synced is gone after a power cut",
    file: "server/src/storage/wal/wal.ts",
    find: "await this.#disk.rename(path, joinPath(this.#directory, name.name)); await this.#disk.syncDirectory(this.#directory);",
    replace: "await this.#disk.rename(path, joinPath(this.#directory, name.name));",
    replay: {
      seed: 1,
      overrides: { ...alone, faults: ["power-loss"], segmentSizeBytes: 4096, clients: 8, requestsPerSecond: 20 },
    },
  },
  {
    name: "log-released-early",
    history: "etcd 10219: the log is released to an index that the database does not hold durably",
    file: "server/src/consensus/log-keeper.ts",
    find: "await commitBackend();",
    replace: "",
    replay: {
      seed: 10,
      overrides: {
        ...alone,
        faults: ["kill"],
        snapshotCount: 10,
        backendBatchIntervalMs: 1000,
        backendBatchLimit: 10_000,
      },
    },
  },
  {
    name: "database-switch-not-synced",
    history: "etcd 6368: a received database is switched to, and the switch is gone after a power cut",
    file: "server/src/storage/backend/directory.ts",
    find: "`); await disk.syncDirectory(directory); }",
    replace: "`); }",
    replay: {
      seed: 132,
      overrides: { ...lagging, faults: ["isolate", "power-loss", "disk-slow"], faultIntervalMs: 300 },
    },
  },
  {
    name: "log-replayed-onto-lost-database",
    history: "our own: a restored member whose database is lost replays its log onto an empty one, and serves that",
    file: "server/src/bootstrap/matching-snapshot-record.ts",
    find: "return entry?.term === later.term && !isFoundingEntry(entry);",
    replace: "return entry?.term === later.term;",
    replay: {
      seed: 1,
      overrides: { ...small, restored: true, faults: ["lose-database"], faultIntervalMs: 6000, snapshotCount: 100_000 },
    },
  },
  {
    name: "batch-saved-in-part",
    history: "deliberate, for the assertions: only the last entry of a batch is written to the log",
    file: "server/src/storage/wal/wal.ts",
    find: "assertMayFollow(this.#hardState, this.#lastIndex, entries, state);",
    replace:
      "if (this.#lastIndex > 10) entries = entries.slice(-1); assertMayFollow(this.#hardState, this.#lastIndex, entries, state);",
    replay: { seed: 1, overrides: { ...small, faults: ["kill"], requestsPerSecond: 20, snapshotCount: 10_000 } },
  },
  {
    name: "rewritten-leaf-loses-row",
    history: "deliberate, for the assertions: a leaf that is rewritten loses a row, under valid checksums",
    file: "server/src/storage/blocks/tree-writer.ts",
    find: "builder.addRow({ key, value: leaf.value(position),",
    replace: "if (position !== 15) builder.addRow({ key, value: leaf.value(position),",
    replay: { seed: 1, overrides: { ...alone, faults: ["kill"] } },
  },
  {
    name: "index-ahead",
    history: "etcd 13514: a commit carries an index that is ahead of its data",
    file: "server/src/storage/backend/buffered-backend.ts",
    find: "uint64(this.#sealedIndex)] as const;",
    replace: "uint64(this.#sealedIndex + 1)] as const;",
    replay: { seed: 1, overrides: { ...alone, faults: ["kill"] } },
  },
];
