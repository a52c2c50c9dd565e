/**
 * Notices a database that crashes the process. LMDB trusts its pages, so damage can end a member with a signal, again
 * after each restart. The file `member/STARTS` counts the starts in a row that ended abruptly and soon. That is only a
 * suspicion, since a member may be killed for other reasons: a probe that reads the whole database decides.
 *
 * The file is not synced, since it has to outlast a process and not a machine. No failure to write it stops the member.
 */

import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import type { Env, Timer } from "../env.js";
import { currentDatabase } from "../storage/backend/directory.js";

const crashesMax = 3;
/** A member that has served this long did not crash because of its start. */
const settledMs = 600_000;

type CounterEnv = Pick<Env, "clock" | "disk" | "logger">;

export function crashCountPath(memberDirectory: string): string {
  return `${memberDirectory}/STARTS`;
}

export class CrashCounter {
  readonly #env: CounterEnv;
  readonly #probe: (databaseDirectory: string) => Promise<void>;
  /** It is undefined while there is no count of this start to be removed. */
  #path: string | undefined;
  /** The probe has failed, so the count stays until the member has served with another database. */
  #isConfirmed = false;
  #timer: Timer | undefined;

  /** `probe` rejects for a database that crashes a process. */
  constructor(env: CounterEnv, probe: (databaseDirectory: string) => Promise<void>) {
    this.#env = env;
    this.#probe = probe;
  }

  /** Call this before the database is opened. It rejects if the probe does. */
  async starting(memberDirectory: string): Promise<void> {
    const { disk, logger } = this.#env;
    const path = crashCountPath(memberDirectory);
    const stored = await disk.readFile(path).catch(() => undefined);
    let crashes = Number(/^\d/.exec(stored === undefined ? "" : latin1FromBytes(stored))?.[0] ?? 0);
    this.#path = path;
    const directory = crashes >= crashesMax ? await currentDatabase(disk, memberDirectory) : undefined;
    if (directory !== undefined) {
      logger.log("warn", "the last starts ended abruptly; reading the whole database", { crashes });
      this.#isConfirmed = true;
      await this.#probe(directory);
      this.#isConfirmed = false;
      crashes = 0;
    }
    await this.#write(path, Math.min(crashes + 1, crashesMax)).catch((error: unknown) => this.#logFailure(error));
  }

  serving(): void {
    this.#isConfirmed = false;
    if (this.#path !== undefined) this.#timer = this.#env.clock.setTimer(settledMs, () => void this.ended());
  }

  /** This start has not ended in a crash. Never rejects. */
  async ended(): Promise<void> {
    const path = this.#path;
    this.#path = undefined;
    this.#timer?.cancel();
    if (path === undefined || this.#isConfirmed) return;
    await this.#env.disk.remove(path).catch((error: unknown) => this.#logFailure(error));
  }

  async #write(path: string, count: number): Promise<void> {
    // A new file does not share a bad sector with the old one.
    await this.#env.disk.remove(path);
    const file = await this.#env.disk.open(path, "write");
    await file.write(0, [bytesFromLatin1(`${count}\n`)]).finally(() => file.close());
  }

  #logFailure(error: unknown): void {
    this.#env.logger.log("warn", "failed to count the member's starts", { error: String(error) });
  }
}
