/**
 * Standard output and standard error. A pipe, socket or terminal is written to at once and without blocking, which needs no
 * thread and loses no line in a crash. A descriptor that can block, such as a file's, gets a thread.
 */

import { constants, fstatSync, openSync, readFileSync } from "node:fs";
import { DirectOutput, descriptorSink } from "./direct-output.js";
import type { Batch, Output } from "./output.js";
import { ThreadOutput } from "./thread-output.js";

export type StreamName = "stdout" | "stderr";

const descriptors = { stdout: 1, stderr: 2 } as const;
/** All writers of a stream share its queue, also after `2>&1`, so that none writes into the middle of another's line. */
const streams = new Map<string, Output>();

export function streamOutput(name: StreamName): Output {
  const { dev, ino } = fstatSync(descriptors[name]);
  const key = ino === 0 ? name : `${dev}:${ino}`;
  const output = streams.get(key) ?? new StreamOutput(name);
  streams.set(key, output);
  return output;
}

class StreamOutput implements Output {
  readonly #name: StreamName;
  readonly #needsThread: boolean;
  /** It is chosen for the first line, since most embedded members never log one. */
  #output: DirectOutput | ThreadOutput | undefined;
  /** Whether other processes may have the same open file, and so may make it blocking again. */
  #isShared = false;

  constructor(name: StreamName) {
    this.#name = name;
    this.#needsThread = process.platform !== "linux" || fstatSync(descriptors[name]).isFile();
  }

  send(batch: Batch): void {
    this.#output ??= this.#open();
    this.#output.send(batch);
  }

  poll(): void {
    const fd = descriptors[this.#name];
    if (this.#isShared && this.#output instanceof DirectOutput && isBlocking(fd)) {
      const thread = new ThreadOutput({ kind: "descriptor", fd });
      this.#output.moveTo(thread);
      this.#output = thread;
    }
    this.#output?.poll();
  }

  close(): void {
    // The stream belongs to the process.
  }

  #open(): DirectOutput | ThreadOutput {
    const fd = descriptors[this.#name];
    if (this.#needsThread) return new ThreadOutput({ kind: "descriptor", fd });
    try {
      const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants;
      return new DirectOutput(descriptorSink(openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY)));
    } catch {
      // A socket, or another user's pipe, cannot be opened again. Node makes those non-blocking when it creates the stream.
      void process[this.#name];
      this.#isShared = true;
      return new DirectOutput(descriptorSink(fd));
    }
  }
}

/** Source: proc_pid_fdinfo(5). Without that file, Node's setting is taken to hold. */
function isBlocking(fd: number): boolean {
  try {
    const [, flags = "0"] = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8")) ?? [];
    return (Number.parseInt(flags, 8) & constants.O_NONBLOCK) === 0;
  } catch {
    return false;
  }
}
