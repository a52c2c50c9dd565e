/**
 * Saves a database whose file was deleted, moved or replaced while the member runs. The open file still holds all rows,
 * and may be the only copy, but it ends with the process. A defragmentation writes it to a new file.
 */

import type { Clock, Logger, Timer } from "../env.js";
import type { Refusal } from "../refusal.js";

export interface KeptMember {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly database: { isInPlace(): boolean };
  readonly quarantine: { readonly finding: string | undefined };
  defragment(): Promise<Refusal | undefined>;
}

export interface KeptDirectory {
  /** What is now at the path of the member's directory. */
  find(): Promise<"own" | "other" | "none">;
  /** Stops the member, which would otherwise acknowledge writes that no restart finds, and overwrite the other data. */
  replaced(): void;
}

const checkEveryMs = 1000;
/** If the whole data directory is gone, the check of the log stops the member first, and no directory is made again. */
const findingsMin = 3;
const retryMs = 30_000;

export class DatabaseKeeper {
  readonly #member: KeptMember;
  readonly #directory: KeptDirectory;
  #timer: Timer | undefined;
  #saving: Promise<void> | undefined;
  #findings = 0;
  #isStopped = false;

  constructor(member: KeptMember, directory: KeptDirectory) {
    this.#member = member;
    this.#directory = directory;
  }

  start(): void {
    this.#after(checkEveryMs);
  }

  /** Resolves when the database has a file, or cannot get one. */
  async stop(): Promise<void> {
    const wasRunning = this.#timer !== undefined && !this.#isStopped;
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#saving;
    if (wasRunning && this.#lacksFile() && (await this.#directory.find()) === "own") await this.#save();
  }

  /** A damaged database cannot be copied; its repair makes a new file. */
  #lacksFile(): boolean {
    return this.#member.quarantine.finding === undefined && !this.#member.database.isInPlace();
  }

  #after(delayMs: number): void {
    if (!this.#isStopped) this.#timer = this.#member.clock.setTimer(delayMs, () => this.#check());
  }

  #check(): void {
    this.#findings = this.#lacksFile() ? this.#findings + 1 : 0;
    if (this.#findings < findingsMin) this.#after(checkEveryMs);
    else this.#saving = this.#save();
  }

  async #save(): Promise<void> {
    const { logger } = this.#member;
    if ((await this.#directory.find()) === "other") return this.#directory.replaced();
    logger.log("error", "the database file was deleted, moved or replaced; writing it again, do not kill this member");
    // A failure is logged by the defragmentation.
    const refusal = await this.#member.defragment();
    if (refusal === undefined) logger.log("warn", "the database has a file again");
    this.#after(refusal === undefined ? checkEveryMs : retryMs);
  }
}
