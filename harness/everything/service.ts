/** A program under a supervisor: it is started again when it ends, until it is stopped. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { delay } from "../cluster/cluster.js";
import { memberEnvironment } from "../member.js";

const restartMs = 1000;
const stopMs = 30_000;

export class Service {
  readonly #command: () => readonly string[];
  readonly #logFile: string;
  #child: ChildProcess | undefined;
  #supervising: Promise<void> | undefined;
  #isWanted = false;

  /** `command` is asked at each start. */
  constructor(command: () => readonly string[], logFile: string) {
    this.#command = command;
    this.#logFile = logFile;
  }

  get isWanted(): boolean {
    return this.#isWanted;
  }

  start(): void {
    this.#isWanted = true;
    this.#supervising ??= this.#supervise();
  }

  signal(name: NodeJS.Signals): void {
    this.#child?.kill(name);
  }

  async stop(signal: "SIGTERM" | "SIGKILL" = "SIGKILL"): Promise<void> {
    this.#isWanted = false;
    this.signal(signal);
    const timer = setTimeout(() => this.signal("SIGKILL"), stopMs);
    await this.#supervising;
    clearTimeout(timer);
    this.#supervising = undefined;
  }

  async #supervise(): Promise<void> {
    while (this.#isWanted) {
      const [program = "", ...words] = this.#command();
      const log = openSync(this.#logFile, "a");
      this.#child = spawn(program, words, { stdio: ["ignore", log, log], env: memberEnvironment });
      closeSync(log);
      await once(this.#child, "exit");
      if (this.#isWanted) await delay(restartMs);
    }
  }
}
