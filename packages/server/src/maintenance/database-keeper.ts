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

const checkEveryMs = 1000;
/** If the whole data directory is gone, the check of the log stops the member first, and no directory is made again. */
const findingsMin = 3;
const retryMs = 30_000;

export class DatabaseKeeper {
  readonly #member: KeptMember;
  #timer: Timer | undefined;
  #findings = 0;
  #isStopped = false;

  constructor(member: KeptMember) {
    this.#member = member;
  }

  start(): void {
    this.#after(checkEveryMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #after(delayMs: number): void {
    if (!this.#isStopped) this.#timer = this.#member.clock.setTimer(delayMs, () => this.#check());
  }

  #check(): void {
    const { database, logger, quarantine } = this.#member;
    // A damaged database cannot be copied; its repair makes a new file.
    this.#findings = quarantine.finding !== undefined || database.isInPlace() ? 0 : this.#findings + 1;
    if (this.#findings < findingsMin) return this.#after(checkEveryMs);
    logger.log("error", "the database file was deleted, moved or replaced; writing it again, do not stop this member");
    // A failure is logged by the defragmentation.
    void this.#member.defragment().then((refusal) => {
      if (refusal === undefined) logger.log("warn", "the database has a file again");
      this.#after(refusal === undefined ? checkEveryMs : retryMs);
    });
  }
}
