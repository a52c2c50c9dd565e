/** A program that runs beside members, `etcd gateway` or `etcd grpc-proxy`, and what it logs. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { repository } from "../repository.js";

export class ProgramBeside {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  /** The line that `start` has waited for. */
  readyLine = "";

  private constructor(child: ChildProcess, lines: AsyncIterator<string>) {
    this.#child = child;
    this.#lines = lines;
  }

  /** Resolves when the program has logged `ready`. */
  static async start(
    args: readonly string[],
    ready: string,
    variables: NodeJS.ProcessEnv = {},
  ): Promise<ProgramBeside> {
    const child = spawn(process.execPath, [join(repository, "bin", "etcd"), ...args], {
      stdio: ["ignore", "inherit", "pipe"],
      env: { ...process.env, ...variables },
    });
    if (child.stderr === null) throw new Error("no standard error");
    const program = new ProgramBeside(child, createInterface({ input: child.stderr })[Symbol.asyncIterator]());
    program.readyLine = await program.logged(ready);
    return program;
  }

  /** The next line of its log with this text in it. */
  async logged(text: string): Promise<string> {
    const lines: string[] = [];
    for (let line = await this.#lines.next(); line.done !== true; line = await this.#lines.next()) {
      if (line.value.includes(text)) return line.value;
      lines.push(line.value);
    }
    throw new Error(`the program ended without ${text}:\n${lines.join("\n")}`);
  }

  async close(): Promise<void> {
    if (this.#child.exitCode !== null) return;
    this.#child.kill();
    await once(this.#child, "exit");
  }
}
