/**
 * The thread that carries out batches (their format is in backend/batch.ts): it opens the database that the loop reads
 * and writes each batch it is sent in one transaction; `undefined` ends it.
 *
 * It is started from the text of functions, so that it runs from sources and builds alike. Hence `runCommitWorker` and
 * its `parts` must not refer to anything outside themselves: the parts are handed to it in that text.
 */

import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import type { Batch, Committed } from "../storage/backend/database.js";
import { bundledFile } from "./bundled-file.js";

export interface CommitOptions {
  readonly directory: string;
  readonly tableNames: readonly string[];
  readonly maxDbs: number;
  /** Bytes. */
  readonly mapSize: number;
  /** Bytes that must be free on the disk beside those that a commit may take. */
  readonly freeMin: number;
}

interface WorkerData extends CommitOptions {
  /** Path of the library's module. */
  readonly lmdb: string;
  /** See `gates`. */
  readonly gate: Int32Array;
}

/** What LMDB tells of a table, and of the whole file with it. */
export interface TableStats {
  readonly pageSize: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly lastPageNumber: number;
  readonly root: Omit<TableStats, "root" | "free" | "lastPageNumber">;
  readonly free: Omit<TableStats, "root" | "free" | "lastPageNumber">;
}

/** `batch` is given back. */
export type CommitReply =
  | { readonly stats: readonly TableStats[]; readonly took: CommitTimes; readonly batch: Batch }
  | { readonly error: string };
type CommitTimes = NonNullable<Committed["took"]>;

/** It takes a `Batch`, whose buffers go with it, and answers each with a `CommitReply`. */
export function startCommitWorker(options: CommitOptions): Worker {
  const gate = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
  holdExitFor(gate);
  const lmdb = bundledFile("lmdb.cjs") ?? createRequire(import.meta.url).resolve("lmdb");
  const workerData: WorkerData = { ...options, lmdb, gate };
  const partTexts = Object.entries(parts).map(([name, part]) => `${name}: ${part}`);
  const worker = new Worker(`(${runCommitWorker})({ ${partTexts.join(", ")} })`, { eval: true, workerData });
  worker.once("exit", () => releaseExit(gate));
  return worker;
}

/**
 * A worker that is stopped while lmdb-js throws or calls back aborts the whole process, which then ends with the wrong
 * code and a native stack behind the reason for its end. So `process.exit` waits until the worker is out of there, and
 * the worker stays out: the first number of a gate is 1 while it is in, the second once it must not go in any more.
 */
const gates = new Set<Int32Array>();
/** A disk that hangs holds the end of the process up no longer. */
const exitWaitMs = 5000;

function holdExitFor(gate: Int32Array): void {
  if (gates.size === 0) process.on("exit", closeGates);
  gates.add(gate);
}

function releaseExit(gate: Int32Array): void {
  gates.delete(gate);
  if (gates.size === 0) process.off("exit", closeGates);
}

function closeGates(): void {
  for (const gate of gates) Atomics.store(gate, 1, 1);
  for (const gate of gates) Atomics.wait(gate, 0, 1, exitWaitMs);
}

const parts = { passGate, checkSpace, carryOut, commitBatch };

function runCommitWorker({ passGate, checkSpace, carryOut, commitBatch }: typeof parts): void {
  const { parentPort, workerData } = process.getBuiltinModule("node:worker_threads");
  const { createRequire } = process.getBuiltinModule("node:module");
  const { gate, lmdb, directory, tableNames, maxDbs, mapSize, freeMin }: WorkerData = workerData;
  const binary = { keyEncoding: "binary", encoding: "binary" } as const;
  const { root, tables } = passGate(gate, () => {
    const { open }: typeof import("lmdb") = createRequire(lmdb)(lmdb);
    const root = open<Uint8Array, Uint8Array>(directory, { ...binary, noSubdir: false, maxDbs, mapSize });
    return { root, tables: tableNames.map((name) => root.openDB<Uint8Array, Uint8Array>(name, binary)) };
  });

  parentPort?.on("message", (batch: Batch | undefined) => {
    if (batch === undefined) {
      void root.close().then(() => parentPort.close());
      return;
    }
    try {
      const { stats, took } = passGate(gate, () => {
        checkSpace(batch, root, { directory, freeMin });
        const took = commitBatch(batch, { root, tables, carryOut });
        return { stats: tables.map((table) => table.getStats()), took };
      });
      parentPort.postMessage(
        { stats, took, batch },
        batch.map((block) => block.buffer as ArrayBuffer),
      );
    } catch (error) {
      parentPort.postMessage({ error: error instanceof Error ? error.message : String(error) });
    }
  });
}

/** Does work that calls lmdb-js: see `gates`. */
function passGate<Result>(gate: Int32Array, work: () => Result): Result {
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

/**
 * lmdb-js may abort the process when a full disk refuses a page, so a commit that might not fit is not begun. What is
 * new takes twice its bytes at most, in pages half full; besides, each operation changes a page that is there already,
 * which is written elsewhere, and for all of them together those are the whole file at most.
 */
export function checkSpace(
  batch: Batch,
  root: { getStats(): unknown },
  { directory, freeMin }: Pick<CommitOptions, "directory" | "freeMin">,
): void {
  let bytes = 0;
  let operations = 0;
  for (const block of batch) {
    const header = new DataView(block.buffer, block.byteOffset, block.byteLength);
    bytes += block.length;
    for (let at = 0; at < block.length; operations++) {
      at += 7 + header.getUint16(at + 1, true) + header.getUint32(at + 3, true);
    }
  }
  const { lastPageNumber, pageSize } = root.getStats() as TableStats;
  const needed = 2 * bytes + Math.min(operations * pageSize, (lastPageNumber + 1) * pageSize) + freeMin;
  /** For this user; undefined where the file system does not tell. */
  const freeBytes = (): number | undefined => {
    try {
      const { blocks, bavail, bsize } = process.getBuiltinModule("node:fs").statfsSync(directory);
      return blocks > 0 ? bavail * bsize : undefined;
    } catch {
      return undefined;
    }
  };
  const free = freeBytes();
  if (free !== undefined && free < needed) throw new Error(`No space left on device: ${free} bytes free of ${needed}`);
}

/** A table as batches change it. */
interface WrittenTable {
  put(key: Uint8Array, value: Uint8Array): unknown;
  remove(key: Uint8Array): unknown;
}

/** One transaction, which is on disk when this returns. `carryOut` is the function below: see the file's comment. */
export function commitBatch(
  batch: Batch,
  parts: {
    readonly root: { transactionSync(change: () => void): unknown };
    readonly tables: readonly WrittenTable[];
    readonly carryOut: (block: Uint8Array, tables: readonly WrittenTable[]) => void;
  },
): CommitTimes {
  const beganMs = performance.now();
  let changedMs = beganMs;
  parts.root.transactionSync(() => {
    for (const block of batch) parts.carryOut(block, parts.tables);
    changedMs = performance.now();
  });
  return { changeMs: changedMs - beganMs, writeMs: performance.now() - changedMs };
}

export function carryOut(block: Uint8Array, tables: readonly WrittenTable[]): void {
  const header = new DataView(block.buffer, block.byteOffset, block.byteLength);
  for (let at = 0; at < block.length; ) {
    const operation = header.getUint8(at);
    const keyEnd = at + 7 + header.getUint16(at + 1, true);
    const valueEnd = keyEnd + header.getUint32(at + 3, true);
    const table = tables[operation & 0x7f];
    const key = block.subarray(at + 7, keyEnd);
    if (operation < 0x80) void table?.put(key, block.subarray(keyEnd, valueEnd));
    else void table?.remove(key);
    at = valueEnd;
  }
}
