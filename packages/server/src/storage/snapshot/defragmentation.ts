/**
 * Gives the database's free pages back to the disk: builds a copy beside the live database while that serves, and moves
 * to it. A crash at any moment leaves one of two databases that CURRENT names, both whole; boot removes the other.
 *
 * Source: etcd server/storage/backend/backend.go defrag (which stops the world instead).
 */

import type { Env } from "../../env.js";
import { Slices } from "../../scheduler/slices.js";
import { currentDatabase, nextDatabase, switchDatabase } from "../backend/directory.js";
import type { FormerDatabase, LiveDatabase } from "../backend/live-database.js";
import { readDataRecord, writeDataRecord } from "../data-record.js";
import { DiskSpace, reserveBytesMin, type SpaceClaim } from "../disk-space.js";

export class DefragmentationAbortedError extends Error {
  override readonly name = "DefragmentationAbortedError";
}

type DefragmentationEnv = Pick<Env, "clock" | "disk" | "logger" | "openDatabase">;

export class Defragmentation {
  /**
   * Gives the database in `directory` the record of the live one (data-record.ts), and then calls `switchOver`.
   * A member sets its own, since its record changes as it runs.
   */
  moveRecord = (directory: string, switchOver: () => Promise<void>): Promise<void> =>
    this.#copyRecord(directory).then(switchOver);
  /** Called when the disk needs the space of a former database that is still read: ends those reads. */
  endReads: () => void = () => {};
  /** See `MoveOptions`. */
  chunkBytesMax: number | undefined;
  readonly #env: DefragmentationEnv;
  readonly #space: DiskSpace;
  readonly #member: string;
  #running: Promise<void> | undefined;
  #abortReason: string | undefined;
  /** Settles when the databases moved away from are gone. */
  #cleaning: Promise<unknown> = Promise.resolve();
  /** How many of them are still read. */
  #pinnedCount = 0;

  /** `member`: the directory that holds the databases. */
  constructor(env: DefragmentationEnv, member: string, space: DiskSpace = new DiskSpace(env, member)) {
    this.#space = space;
    this.#env = env;
    this.#member = member;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Resolves when the live database has moved to a copy without free pages; a call during a defragmentation waits for
   * that one. Rejects with `DiskError`, `NoRoomError` or `DefragmentationAbortedError`; the live database then serves on
   * as it was.
   */
  run(live: LiveDatabase): Promise<void> {
    this.#running ??= this.#run(live).finally(() => {
      this.#running = undefined;
      this.#abortReason = undefined;
    });
    return this.#running;
  }

  /** Ends what is under way; resolves when nothing is. */
  async abort(reason: string): Promise<void> {
    if (this.#running === undefined) return;
    this.#abortReason = reason;
    await this.#running.catch(() => undefined);
  }

  /** Resolves when nothing is under way and only the live database is left. No read of another may be pinned. */
  async stop(): Promise<void> {
    await this.abort("the member is stopped");
    await this.#cleaning;
  }

  async #run(live: LiveDatabase): Promise<void> {
    // A slow reader of the last file must not hold this up.
    if (this.#pinnedCount === 0) await this.#cleaning;
    const claim = this.#space.claim();
    try {
      claim.check();
      await this.#move(live, claim);
    } finally {
      claim.release();
    }
  }

  async #move(live: LiveDatabase, claim: SpaceClaim): Promise<void> {
    const { clock, disk, openDatabase } = this.#env;
    const previous = await currentDatabase(disk, this.#member);
    const directory = await nextDatabase(disk, this.#member);
    await disk.makeDirectory(directory);
    const copy = await openDatabase(directory).catch(async (error: unknown) => {
      await disk.remove(directory);
      throw error;
    });
    let isSwitching = false;
    let former: FormerDatabase;
    try {
      former = await live.moveTo(copy, {
        chunkBytesMax: this.chunkBytesMax,
        pace: new Slices(clock, "transfers"),
        checkpoint: () => {
          this.#checkRunning();
          claim.check();
        },
        switchOver: () =>
          this.moveRecord(directory, () => {
            isSwitching = true;
            return switchDatabase(disk, this.#member, directory);
          }),
      });
    } catch (error) {
      await copy.close();
      // Once CURRENT may name the copy, boot has to find it.
      if (!isSwitching) await disk.remove(directory);
      throw error;
    }
    // A file that somebody has put in its place is left for the next start to examine.
    const cleaning = this.#clean(former, former.database.isInPlace?.() === false ? undefined : previous);
    this.#cleaning = Promise.all([this.#cleaning, cleaning]).then(() => undefined);
  }

  async #copyRecord(directory: string): Promise<void> {
    const { disk } = this.#env;
    const current = await currentDatabase(disk, this.#member);
    const record = current === undefined ? undefined : await readDataRecord(disk, current);
    if (typeof record === "object") await writeDataRecord(disk, directory, record);
  }

  async #clean({ database, unpinned }: FormerDatabase, directory: string | undefined): Promise<void> {
    const { disk, logger } = this.#env;
    let isRead = true;
    const claim = this.#space.claim({ reserveBytes: reserveBytesMin, onRevoked: () => isRead && this.endReads() });
    this.#pinnedCount++;
    await unpinned;
    this.#pinnedCount--;
    isRead = false;
    try {
      await database.close();
      if (directory !== undefined) await disk.remove(directory);
    } catch (error) {
      logger.log("warn", "a database that was moved away from is left until the next start", { error: String(error) });
    } finally {
      claim.release();
    }
  }

  #checkRunning(): void {
    if (this.#abortReason !== undefined) throw new DefragmentationAbortedError(this.#abortReason);
  }
}
