/** Measures running processes and whole programs, through tests/interop/go/meter. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { GoLoad } from "../go-program.js";

export interface Usage {
  /** User and system time of all threads. */
  readonly cpuMs: number;
  readonly wallMs: number;
  /** The peak of the resident memory, if a whole program was measured. */
  readonly peakBytes?: number;
}

export interface ProgramOptions {
  readonly input?: string;
  /** Says when a program that runs until it is stopped has done its work. */
  readonly isDone?: (outputFile: string) => boolean | Promise<boolean>;
}

/** A process is idle when it has used less than a twentieth of a core for this long. */
const idleMs = 15;
const busyMsMax = 3000;
const programMsMax = 600_000;

export class Meter {
  readonly #program = new GoLoad("meter", []);
  readonly #files: { readonly in: string; readonly out: string; readonly log: string };

  constructor(directory: string) {
    this.#files = { in: join(directory, "in"), out: join(directory, "out"), log: join(directory, "log") };
  }

  cpuMs(pid: number): Promise<number> {
    return this.#program.next(JSON.stringify({ cpuOf: pid }));
  }

  /** The CPU time of a process once it is idle, so that its garbage collection and its compiler count for the work that caused them. */
  async idleCpuMs(pid: number): Promise<number> {
    const deadlineMs = performance.now() + busyMsMax;
    for (let before = await this.cpuMs(pid); ;) {
      await sleep(idleMs);
      const now = await this.cpuMs(pid);
      if (now - before < idleMs / 20 || performance.now() > deadlineMs) return now;
      before = now;
    }
  }

  /** Runs a program with its standard output in a file, and throws if it fails. */
  async run(words: readonly string[], { input = "", isDone }: ProgramOptions = {}): Promise<[Usage, Buffer]> {
    writeFileSync(this.#files.in, input);
    const pid = await this.#program.next<number>(JSON.stringify({ start: words, ...this.#files }));
    const deadlineMs = performance.now() + programMsMax;
    let hasEnded = false;
    const ended = this.#program.next<Usage & { readonly exitCode: number }>("{}").finally(() => {
      hasEnded = true;
    });
    let isStopped = false;
    while (isDone !== undefined && !hasEnded && !isStopped && performance.now() < deadlineMs) {
      await sleep(idleMs);
      isStopped = await isDone(this.#files.out);
    }
    if (isDone !== undefined && !hasEnded) process.kill(pid, "SIGKILL");
    const { exitCode, ...usage } = await ended;
    if (exitCode !== 0 && !isStopped) {
      throw new Error(`${words.join(" ")} exited with ${exitCode}:\n${readFileSync(this.#files.log, "utf8")}`);
    }
    return [usage, readFileSync(this.#files.out)];
  }

  close(): Promise<void> {
    return this.#program.close();
  }
}
