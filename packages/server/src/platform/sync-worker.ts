/**
 * Writes and syncs files on a thread of its own, where they wait behind nothing else and are timed without the event loop's
 * delays. Jobs and results pass through shared memory, and both sides wait on an atomic, which costs less than a message.
 * Starting the thread takes as much CPU time as a hundred puts, so Node's pool does the work until syncs are frequent.
 */

/// <reference lib="es2024.sharedmemory" />

import { Worker } from "node:worker_threads";
import { DiskError } from "../env.js";

const controlWords = 16;
const dataOffset = controlWords * Int32Array.BYTES_PER_ELEMENT;
const dataBytesMax = 4 << 20;
/** So many syncs a second are worth a thread. */
const frequentSyncsDefault = 300;

/** Indexes of the control words. */
const word = {
  ...{ job: 0, fd: 1, length: 2, offsetLow: 3, offsetHigh: 4, sync: 5, errorLength: 6 },
  // `job` counts the jobs that were given, and this one those that have ended.
  ended: 9,
  // Microseconds that the last job took.
  ...{ writeMicros: 7, syncMicros: 8 },
} as const;

/**
 * The worker's program. It is started from this function's text, so that it runs from sources and builds alike; hence
 * it must not refer to anything outside itself.
 */
function runSyncWorker(): void {
  const require = process.getBuiltinModule;
  const { workerData } = require("node:worker_threads");
  const fs = require("node:fs");
  const memory: SharedArrayBuffer = workerData.memory;
  const control = new Int32Array(memory, 0, workerData.dataOffset / Int32Array.BYTES_PER_ELEMENT);
  const data = new Uint8Array(memory, workerData.dataOffset);
  const at: typeof word = workerData.word;
  const read = (index: number): number => Atomics.load(control, index);
  for (let seen = 0; ; ) {
    Atomics.wait(control, at.job, seen);
    seen = read(at.job);
    const fd = read(at.fd);
    if (fd < 0) return;
    let errorLength = 0;
    try {
      const length = read(at.length);
      const offset = read(at.offsetHigh) * 2 ** 31 + read(at.offsetLow);
      const beganMs = performance.now();
      for (let done = 0; done < length; ) done += fs.writeSync(fd, data, done, length - done, offset + done);
      const writtenMs = performance.now();
      if (read(at.sync) === 1) fs.fdatasyncSync(fd);
      Atomics.store(control, at.writeMicros, (writtenMs - beganMs) * 1000);
      Atomics.store(control, at.syncMicros, (performance.now() - writtenMs) * 1000);
    } catch (error) {
      const { syscall = "write", code = "EIO" } = error as NodeJS.ErrnoException;
      const text = `${syscall} ${code}`;
      for (let i = 0; i < text.length; i++) data[i] = text.charCodeAt(i);
      errorLength = text.length;
    }
    Atomics.store(control, at.errorLength, errorLength);
    Atomics.store(control, at.ended, seen);
    Atomics.notify(control, at.ended);
  }
}

/** Milliseconds that the disk took, on the thread's own clock. */
export interface SyncTimes {
  readonly writeMs: number;
  readonly syncMs: number;
}

export interface SyncedFile {
  readonly fd: number;
  readonly path: string;
  /** False when what is written through `fd` is durable by itself: all that it takes counts as the sync then. */
  readonly needsSync: boolean;
}

interface Job {
  readonly file: SyncedFile;
  readonly offset: number;
  readonly parts: readonly Uint8Array[];
  readonly size: number;
  /** A job that is larger than the shared memory goes to the thread in pieces. These are the sums of those so far. */
  givenBytes: number;
  writeMs: number;
  syncMs: number;
  readonly resolve: (times: SyncTimes) => void;
  readonly reject: (error: Error) => void;
}

/** The thread and the memory it shares with the loop. */
interface SyncThread {
  readonly worker: Worker;
  readonly control: Int32Array;
  readonly data: Uint8Array;
}

export class SyncWorker {
  readonly #frequentSyncs: number;
  readonly #queue: Job[] = [];
  #current: Job | undefined;
  #thread: SyncThread | undefined;
  #isOnline = false;
  #files = 0;
  #countedSinceMs = 0;
  #counted = 0;

  constructor(frequentSyncs: number = frequentSyncsDefault) {
    this.#frequentSyncs = frequentSyncs;
  }

  /** Announces a file that may be written; the thread lives until as many are removed. */
  addFile(): void {
    this.#files++;
  }

  /** To be asked before each write that is synced: whether the thread takes it. */
  takesNext(): boolean {
    if (this.#thread !== undefined) return this.#isOnline;
    const now = performance.now();
    if (now - this.#countedSinceMs >= 1000) {
      this.#countedSinceMs = now;
      this.#counted = 0;
    }
    this.#counted++;
    if (this.#counted >= this.#frequentSyncs) this.#thread = this.#start();
    return false;
  }

  removeFile(): void {
    this.#files--;
    this.#stopIfIdle();
  }

  /** Writes all parts at `offset`, durably. Rejects with `DiskError`. */
  writeAndSync(file: SyncedFile, offset: number, parts: readonly Uint8Array[]): Promise<SyncTimes> {
    return new Promise((resolve, reject) => {
      const size = totalSize(parts);
      this.#queue.push({ file, offset, parts, size, givenBytes: 0, writeMs: 0, syncMs: 0, resolve, reject });
      this.#next();
    });
  }

  #next(): void {
    if (this.#current !== undefined) return;
    const job = this.#queue.shift();
    if (job === undefined) return this.#stopIfIdle();
    this.#current = job;
    if (this.#thread === undefined) throw new Error("assertion failed: the thread lives while files are written");
    this.#givePiece(this.#thread, job);
  }

  #givePiece(thread: SyncThread, job: Job): void {
    const { control, data } = thread;
    const offset = job.offset + job.givenBytes;
    const length = copyFrom(job.parts, job.givenBytes, data);
    job.givenBytes += length;
    control[word.fd] = job.file.fd;
    control[word.length] = length;
    control[word.offsetLow] = offset % 2 ** 31;
    control[word.offsetHigh] = Math.floor(offset / 2 ** 31);
    control[word.sync] = job.file.needsSync && job.givenBytes === job.size ? 1 : 0;
    ring(control);
    this.#awaitPiece(thread, job);
  }

  /** A wake-up proves nothing: it may be the late one of the piece before. */
  #awaitPiece(thread: SyncThread, job: Job): void {
    const { control } = thread;
    const given = control[word.job] as number;
    const { value } = Atomics.waitAsync(control, word.ended, (given - 1) | 0);
    void Promise.resolve(value).then(() => {
      if (Atomics.load(control, word.ended) === given) this.#pieceEnded(thread, job);
      else this.#awaitPiece(thread, job);
    });
  }

  #pieceEnded(thread: SyncThread, job: Job): void {
    const { control, data } = thread;
    const errorLength = Atomics.load(control, word.errorLength);
    if (errorLength === 0) {
      job.writeMs += Atomics.load(control, word.writeMicros) / 1000;
      job.syncMs += Atomics.load(control, word.syncMicros) / 1000;
      if (job.givenBytes < job.size) return this.#givePiece(thread, job);
      const { writeMs, syncMs } = job;
      job.resolve(job.file.needsSync ? { writeMs, syncMs } : { writeMs: 0, syncMs: writeMs + syncMs });
    } else {
      const [syscall = "write", code = "EIO"] = String.fromCharCode(...data.subarray(0, errorLength)).split(" ");
      job.reject(new DiskError(syscall, job.file.path, code));
    }
    this.#current = undefined;
    this.#next();
  }

  #start(): SyncThread {
    const memory = new SharedArrayBuffer(dataOffset + dataBytesMax);
    const worker = new Worker(`(${runSyncWorker.toString()})()`, {
      eval: true,
      workerData: { memory, dataOffset, word },
    });
    const thread: SyncThread = {
      worker,
      control: new Int32Array(memory, 0, controlWords),
      data: new Uint8Array(memory, dataOffset),
    };
    worker.on("online", () => {
      this.#isOnline = true;
    });
    worker.on("error", (cause) => this.#current?.reject(new DiskError("write", this.#current.file.path, "EIO", cause)));
    return thread;
  }

  #stopIfIdle(): void {
    if (this.#thread === undefined || this.#files > 0 || this.#current !== undefined) return;
    this.#thread.control[word.fd] = -1;
    ring(this.#thread.control);
    this.#thread = undefined;
    this.#isOnline = false;
  }
}

/** Wakes the thread: everything stored before is seen by it. */
function ring(control: Int32Array): void {
  Atomics.add(control, word.job, 1);
  Atomics.notify(control, word.job);
}

/** Copies the bytes of `parts` behind the first `skippedBytes`, as many as fit into `target`; returns how many. */
function copyFrom(parts: readonly Uint8Array[], skippedBytes: number, target: Uint8Array): number {
  let skip = skippedBytes;
  let length = 0;
  for (const part of parts) {
    const isWhole = skip === 0 && length + part.length <= target.length;
    const piece = isWhole ? part : part.subarray(skip, skip + target.length - length);
    target.set(piece, length);
    length += piece.length;
    skip = Math.max(skip - part.length, 0);
  }
  return length;
}

export function totalSize(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}
