/** Builds and runs the load generators that are written in Go. */

import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { promisify } from "node:util";
import { repository } from "../harness/repository.js";

export function goProgram(name: string): string {
  return join(repository, "build", name);
}

/** Builds a directory of tests/interop/go as `goProgram(name)`. Needs Go. */
export async function buildGoProgram(name: string): Promise<void> {
  const options = { cwd: join(repository, "tests/interop/go"), env: { ...process.env, CGO_ENABLED: "0" } };
  await promisify(execFile)("go", ["build", "-mod=readonly", "-trimpath", "-o", goProgram(name), `./${name}`], options);
}

/** A running load generator that prints lines of JSON, and may take commands. */
export class GoLoad {
  readonly #name: string;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  readonly #kill = (): void => void this.#child.kill();

  constructor(name: string, words: readonly string[]) {
    this.#name = name;
    this.#child = spawn(goProgram(name), words, { stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    this.#closed = once(this.#child, "close");
    // A command to a program that has failed is reported by `next`.
    this.#child.stdin.on("error", this.#kill);
    process.once("exit", this.#kill);
  }

  /** Sends the command, if any, and returns the next line. */
  async next<T>(command?: string): Promise<T> {
    if (command !== undefined) this.#child.stdin.write(`${command}\n`);
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`${this.#name} ended early`);
    return JSON.parse(value);
  }

  async close(): Promise<void> {
    process.off("exit", this.#kill);
    this.#kill();
    await this.#closed;
  }
}
