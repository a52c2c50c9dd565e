/** Starts the thread of commit.worker.ts, and defines its messages. */

import type { Worker } from "node:worker_threads";
import type { Batch, ScrubPosition } from "../../database.js";
import type { Removal } from "../../storage/blocks/retired-blocks.js";
import type { Root } from "../../storage/blocks/root.js";
import type { ScrubReport } from "../../storage/blocks/scrub.js";
import { startWorker } from "../start-worker.js";
import type { CommitTimes, TableStats } from "./lmdb-commit.js";

export interface CommitOptions {
  readonly directory: string;
  readonly tableNames: readonly string[];
  readonly maxDbs: number;
  /** Bytes. */
  readonly mapSize: number;
  /** Bytes that must be free on the disk beside those that a commit may take. */
  readonly freeMin: number;
}

export interface WorkerData extends CommitOptions {
  /** See `gates`. */
  readonly gate: Int32Array;
}

/** One at a time; `undefined` ends the thread. The buffers of a batch go with it, and come back with the response. */
export type WorkerRequest =
  /** Does nothing; the response shows that the database is open and has its tables. */
  | { readonly kind: "open" }
  /** With a root, the batch has rows that are first turned into blocks. */
  | {
      readonly kind: "commit";
      readonly batch: Batch;
      readonly root: Root | undefined;
      readonly isStaged: boolean;
      readonly removal?: Removal | undefined;
    }
  | {
      readonly kind: "scrub";
      readonly root: Root;
      readonly from: ScrubPosition | undefined;
      readonly bytesMax: number;
    };

export interface WorkerResults {
  readonly open: { readonly isOpen: true };
  readonly commit: {
    readonly stats: readonly TableStats[];
    readonly took: CommitTimes;
    readonly writtenBytes: number;
    readonly batch: Batch;
    readonly root: Root | undefined;
  };
  readonly scrub: ScrubReport;
}

export type WorkerResponse =
  | WorkerResults[keyof WorkerResults]
  | { readonly error: string; readonly isBlockDamage: boolean; readonly isShortage: boolean };

/** The thread leaves buffers behind and few objects. Only a collection frees them, and a small generation has one sooner. */
const maxYoungGenerationSizeMb = 3;

export function startCommitWorker(file: string, options: CommitOptions): Worker {
  const gate = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
  holdExitFor(gate);
  const workerData: WorkerData = { ...options, gate };
  const worker = startWorker(file, { workerData, resourceLimits: { maxYoungGenerationSizeMb } });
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
