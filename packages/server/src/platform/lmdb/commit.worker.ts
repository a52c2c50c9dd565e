/**
 * The thread that keeps storage work off the event loop. It opens the database that the loop reads, and computes
 * checksums, compresses, commits and scrubs on request. commit-worker.ts starts it.
 */

import { join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { diskRoomAt } from "@etcd-ts/backup/disk-room";
import { type Database, open } from "lmdb";
import { BatchWriter } from "../../storage/backend/batch.js";
import { BufferPool } from "../../storage/backend/buffer-pool.js";
import { BlockDamage } from "../../storage/blocks/block.js";
import type { BlockSource } from "../../storage/blocks/block-source.js";
import { blocksTable } from "../../storage/blocks/root.js";
import { scrubBlocks } from "../../storage/blocks/scrub.js";
import { writeBlocks } from "../../storage/blocks/tree-writer.js";
import { nodeCodec } from "../encoding/lz4.js";
import type { WorkerData, WorkerRequest, WorkerResponse, WorkerResults } from "./commit-worker.js";
import { checkSpace, commitBatch, SpaceShortage, type TableStats } from "./lmdb-commit.js";
import { LmdbPreloader } from "./lmdb-preloader.js";

// V8 discards this thread's optimised code when it transfers its first buffer: see docs/internals/startup.md.
const firstBuffer = new ArrayBuffer(1);
structuredClone(firstBuffer, { transfer: [firstBuffer] });

const { gate, directory, tableNames, maxDbs, mapSize, freeMin }: WorkerData = workerData;
const binary = { keyEncoding: "binary", encoding: "binary" } as const;
const lmdb = passGate(gate, () => {
  // As in lmdb-database.ts: others may not read a file that this thread creates.
  const options = { ...binary, noSubdir: false, maxDbs, mapSize, permissionsMode: 0o600 };
  const root = open<Uint8Array, Uint8Array>(directory, options);
  const openTables = (): Database<Uint8Array, Uint8Array>[] => tableNames.map((name) => root.openDB(name, binary));
  return { root, tables: root.transactionSync(openTables) };
});
const outputBuffers = new BufferPool<Uint8Array>(4);
const preloader = new LmdbPreloader(join(directory, "data.mdb"), tableNames[blocksTable] as string);
const source: BlockSource = {
  codec: nodeCodec,
  raw: {
    get(table, key) {
      // A compaction reads blocks from all over the file.
      if (!preloader.load(key)) throw new BlockDamage("the disk cannot read a block (input/output error)");
      // The buffer is lmdb-js's own and longer than the value; `length` on it is what was set last.
      const shared = lmdb.tables[table]?.getBinaryFast(key);
      return shared && new Uint8Array(shared.buffer, shared.byteOffset, shared.length);
    },
  },
};

parentPort?.on("message", (request: WorkerRequest | undefined) => {
  if (request === undefined) return void lmdb.root.close().then(() => parentPort?.close());
  const response = passGate(gate, () => respond(request));
  parentPort?.postMessage(
    response,
    "batch" in response ? response.batch.map(({ buffer }) => buffer as ArrayBuffer) : [],
  );
});

function respond(request: WorkerRequest): WorkerResponse {
  try {
    if (request.kind === "open") return { isOpen: true };
    if (request.kind === "commit") return commit(request);
    return scrubBlocks(source, request.root, request.from, request.bytesMax);
  } catch (error) {
    return {
      error: error instanceof Error ? error.message : String(error),
      isBlockDamage: error instanceof BlockDamage,
      isShortage: error instanceof SpaceShortage,
    };
  } finally {
    // The next request must see the last commit, and an open read would keep pages from being used again.
    lmdb.root.resetReadTxn();
    preloader.refresh();
  }
}

function commit({
  batch,
  root: before,
  isStaged,
  removal,
}: Extract<WorkerRequest, { kind: "commit" }>): WorkerResults["commit"] {
  const beganMs = performance.now();
  const output = new BatchWriter(outputBuffers);
  const written =
    before === undefined
      ? { batch, root: undefined }
      : writeBlocks(source, before, batch, { output, isStaged, removal, freeBytes: diskRoomAt(directory)?.freeBytes });
  const encodeMs = performance.now() - beganMs;
  checkSpace(written.batch, lmdb, { directory, freeMin });
  const { changeMs, writeMs } = commitBatch(written.batch, lmdb);
  const writtenBytes = output.size;
  output.release();
  const stats = lmdb.tables.map((table) => table.getStats() as TableStats);
  return { stats, took: { changeMs: encodeMs + changeMs, writeMs }, writtenBytes, batch, root: written.root };
}

/** Does work that calls lmdb-js: see `gates` in commit-worker.ts. */
export function passGate<Result>(gate: Int32Array, work: () => Result): Result {
  const leave = (): void => {
    Atomics.store(gate, 0, 0);
    Atomics.notify(gate, 0);
  };
  Atomics.store(gate, 0, 1);
  if (Atomics.load(gate, 1) !== 0) {
    leave();
    // Once is not enough: the wait that is stopped returns before the worker is.
    for (;;) Atomics.wait(gate, 1, 1);
  }
  try {
    return work();
  } finally {
    leave();
  }
}
