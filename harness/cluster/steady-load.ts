/** Go's client writes, reads, renews and watches, and checks that each put is applied once: tests/interop/go/steadyload. */

import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { promisify } from "node:util";
import { foreignPrograms, repository } from "../repository.js";

const program = join(foreignPrograms, "steadyload");

export class SteadyLoad {
  /** Resolves when every worker has written once, or the program has ended. */
  readonly ready: Promise<unknown>;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #closed: Promise<unknown[]>;

  static async build(): Promise<void> {
    const options = { cwd: join(repository, "tests/interop/go"), env: { ...process.env, CGO_ENABLED: "0" } };
    await promisify(execFile)("go", ["build", "-mod=readonly", "-trimpath", "-o", program, "./steadyload"], options);
  }

  /** Failed calls and their total are printed. */
  constructor(endpoints: readonly string[], flags: readonly string[] = []) {
    this.#child = spawn(program, [...flags, ...endpoints], { stdio: ["pipe", "pipe", "inherit"] });
    this.#closed = once(this.#child, "close");
    const lines = createInterface(this.#child.stdout);
    const ready = new Promise<void>((resolve) => {
      lines.on("line", (line) => (line === "ready" ? resolve() : console.log(line)));
    });
    this.ready = Promise.race([ready, this.#closed]);
  }

  /** Lets the calls in flight end. True when none has failed. */
  async stop(): Promise<boolean> {
    this.#child.stdin.end();
    return (await this.#closed)[0] === 0;
  }

  kill(): void {
    this.#child.kill();
  }
}
