/**
 * A thread that makes file-system calls, one at a time. Both sides wait on an atomic, and the bytes of a write pass through
 * shared memory, which costs less than a message. Other calls, their results and all errors are messages.
 */

/// <reference lib="es2024.sharedmemory" />

import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";

const controlWords = 16;
const dataOffset = controlWords * Int32Array.BYTES_PER_ELEMENT;
const dataBytesMax = 4 << 20;

/** Indexes of the control words. */
const word = {
  // These count the jobs that were given, and those that have ended.
  ...{ given: 0, ended: 1 },
  // It is 1 when the job, or afterwards its result, is a message.
  hasMessage: 2,
  ...{ fd: 3, length: 4, offsetLow: 5, offsetHigh: 6, sync: 7, writeMicros: 8, syncMicros: 9 },
} as const;

/** Milliseconds that the disk took. */
export interface SyncTimes {
  readonly writeMs: number;
  readonly syncMs: number;
}

export interface Write {
  readonly fd: number;
  readonly offset: number;
  readonly parts: readonly Uint8Array[];
  /** Whether `fdatasync` follows. */
  readonly needsSync: boolean;
}

/** The name is that of a synchronous function of `node:fs`, or of one in `ownCalls` below. */
export interface Call {
  readonly name: string;
  readonly args: readonly unknown[];
}

export interface Job {
  readonly request: Write | Call;
  /** The result of a write is its `SyncTimes`. */
  resolve(result: unknown): void;
  reject(error: Error): void;
}

/**
 * The thread's program. It is started from this function's text, so that it runs from sources and builds alike; hence
 * it must not refer to anything outside itself.
 */
function runFileThread(): void {
  const { parentPort, receiveMessageOnPort: receive, workerData } = process.getBuiltinModule("node:worker_threads");
  const fs = process.getBuiltinModule("node:fs");
  const { control, data, port, at }: { control: Int32Array; data: Uint8Array; port: MessagePort; at: typeof word } =
    workerData;
  const zeros = new Uint8Array(1 << 20);
  const ownCalls = {
    readAt(fd: number, offset: number, length: number): Uint8Array {
      const bytes = new Uint8Array(length);
      return bytes.subarray(0, fs.readSync(fd, bytes, 0, length, offset));
    },
    writeZeros(fd: number, offset: number, length: number): number {
      return fs.writeSync(fd, zeros, 0, Math.min(length, zeros.length), offset);
    },
  };
  parentPort?.postMessage("ready");
  for (let seen = 0; ;) {
    // A wake-up proves nothing: it may be the late one of the job before.
    while (Atomics.load(control, at.given) === seen) Atomics.wait(control, at.given, seen);
    seen = Atomics.load(control, at.given);
    try {
      if (control[at.hasMessage] === 1) {
        const { name, args } = (receive(port) as { message: Call }).message;
        const result = Reflect.get(name in ownCalls ? ownCalls : fs, name)(...args);
        port.postMessage({ result }, name === "readAt" ? [result.buffer] : []);
      } else {
        const fd = Atomics.load(control, at.fd);
        const length = Atomics.load(control, at.length);
        const offset = Atomics.load(control, at.offsetHigh) * 2 ** 31 + Atomics.load(control, at.offsetLow);
        const beganMs = performance.now();
        for (let done = 0; done < length;) done += fs.writeSync(fd, data, done, length - done, offset + done);
        const writtenMs = performance.now();
        if (control[at.sync] === 1) fs.fdatasyncSync(fd);
        control[at.writeMicros] = (writtenMs - beganMs) * 1000;
        control[at.syncMicros] = (performance.now() - writtenMs) * 1000;
      }
    } catch (error) {
      const { message, code, errno, syscall, path } = error as NodeJS.ErrnoException;
      port.postMessage({ error: { message, code, errno, syscall, path } });
      control[at.hasMessage] = 1;
    }
    Atomics.store(control, at.ended, seen);
    Atomics.notify(control, at.ended);
  }
}

/** It keeps the process alive only while it starts or has a job. */
export class FileThread {
  state: "starting" | "idle" | "busy" | "ended" = "starting";
  /** Resolves when the state is no longer "starting". */
  readonly started: Promise<unknown>;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #control: Int32Array;
  readonly #data: Uint8Array;
  readonly #onChange: () => void;
  #job: Job | undefined;
  /** A write that is larger than the shared memory goes to the thread in pieces. These are the sums of those so far. */
  #givenBytes = 0;
  #writeMs = 0;
  #syncMs = 0;

  /** `onChange` is called when the thread has become idle or has ended. Throws if the system has no thread to give. */
  constructor(onChange: () => void) {
    const memory = new SharedArrayBuffer(dataOffset + dataBytesMax);
    const { port1, port2 } = new MessageChannel();
    this.#onChange = onChange;
    this.#port = port1;
    this.#control = new Int32Array(memory, 0, controlWords);
    this.#data = new Uint8Array(memory, dataOffset);
    this.#worker = new Worker(`(${runFileThread.toString()})()`, {
      workerData: { control: this.#control, data: this.#data, port: port2, at: word },
      transferList: [port2],
      // The thread loads nothing that the process preloads, and leaves the standard streams alone.
      ...{ eval: true, execArgv: [], env: {}, stdout: true, stderr: true },
      // A file must stay open when the thread that opened it ends.
      trackUnmanagedFds: false,
      resourceLimits: { maxYoungGenerationSizeMb: 1, codeRangeSizeMb: 8 },
    });
    this.#worker.once("message", () => this.#becomeIdle());
    this.#worker.on("error", (error) => {
      this.state = "ended";
      this.#job?.reject(error);
      onChange();
    });
    this.started = new Promise((resolve) => this.#worker.once("message", resolve).once("exit", resolve));
  }

  /** The thread must be idle. */
  run(job: Job): void {
    this.state = "busy";
    this.#job = job;
    this.#givenBytes = 0;
    this.#writeMs = 0;
    this.#syncMs = 0;
    this.#give(job.request);
    this.#worker.ref();
  }

  /** The thread must be idle. */
  end(): void {
    this.state = "ended";
    this.#port.close();
    void this.#worker.terminate();
  }

  #give(request: Write | Call): void {
    const control = this.#control;
    if ("name" in request) {
      control[word.hasMessage] = 1;
      this.#port.postMessage(request);
    } else {
      const offset = request.offset + this.#givenBytes;
      const length = copyFrom(request.parts, this.#givenBytes, this.#data);
      this.#givenBytes += length;
      control[word.hasMessage] = 0;
      control[word.fd] = request.fd;
      control[word.length] = length;
      control[word.offsetLow] = offset % 2 ** 31;
      control[word.offsetHigh] = Math.floor(offset / 2 ** 31);
      control[word.sync] = request.needsSync && this.#givenBytes === totalSize(request.parts) ? 1 : 0;
    }
    // The thread sees everything that was stored before this.
    Atomics.add(control, word.given, 1);
    Atomics.notify(control, word.given);
    this.#wait();
  }

  #wait(): void {
    const given = this.#control[word.given] as number;
    void Promise.resolve(Atomics.waitAsync(this.#control, word.ended, (given - 1) | 0).value).then(this.#onWake);
  }

  readonly #onWake = (): void => {
    const control = this.#control;
    // The wake-up may be the late one of the job before.
    if (Atomics.load(control, word.ended) !== control[word.given]) return this.#wait();
    const job = this.#job as Job;
    const { request } = job;
    if ("name" in request || control[word.hasMessage] === 1) {
      const { message } = receiveMessageOnPort(this.#port) as { message: { result?: unknown; error?: Error } };
      if (message.error === undefined) job.resolve(message.result);
      else job.reject(Object.assign(new Error(message.error.message), message.error));
    } else {
      this.#writeMs += (control[word.writeMicros] as number) / 1000;
      this.#syncMs += (control[word.syncMicros] as number) / 1000;
      if (this.#givenBytes < totalSize(request.parts)) return this.#give(request);
      job.resolve({ writeMs: this.#writeMs, syncMs: this.#syncMs });
    }
    this.#becomeIdle();
  };

  #becomeIdle(): void {
    this.state = "idle";
    this.#job = undefined;
    this.#worker.unref();
    this.#onChange();
  }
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
