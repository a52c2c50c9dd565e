/**
 * The files of a repair. The copy is built in `member/repair`, which no start reads. It becomes the live database as
 * any other does, by the rename of CURRENT, so a crash leaves either the damaged database or the complete copy in
 * force. Only then do the damaged files move to `member/damaged`, which holds those of the last repair.
 */

import { assert } from "@etcd-ts/api";
import type { RestoringIndex } from "@etcd-ts/store";
import type { Database } from "../../database.js";
import type { Env } from "../../env.js";
import {
  currentDatabase,
  listDatabases,
  nextDatabase,
  receivedDatabase,
  switchDatabase,
} from "../backend/directory.js";
import type { DiskSpace } from "../disk-space.js";
import { type ReceivedMessage, ReceivedSnapshots } from "./received-snapshots.js";

/** A transfer leaves half of the free space, within these bounds: what the log writes ahead, and its next segment. */
const reserveBytesMin = 16 << 20;
const reserveBytesMax = 80 << 20;

export class RepairFiles {
  /** See `ImportOptions`. */
  commitBytesMax: number | undefined;
  readonly #env: Env;
  readonly #member: string;
  readonly #staging: string;
  readonly #space: DiskSpace | undefined;
  #receiving: ReceivedSnapshots | undefined;

  /** Databases that `env` creates must belong to the member's log. */
  constructor(env: Env, memberDirectory: string, space?: DiskSpace) {
    this.#space = space;
    this.#env = env;
    this.#member = memberDirectory;
    this.#staging = `${memberDirectory}/repair`;
  }

  /** Builds a durable database from the image at `index`. Rejects as `ReceivedSnapshots.receive`. */
  async receive(
    body: AsyncIterable<Uint8Array>,
    index: number,
    rows: RestoringIndex,
    recordState?: ReceivedMessage["recordState"],
  ): Promise<void> {
    const receiving = new ReceivedSnapshots(this.#env, this.#staging, undefined, this.#space);
    receiving.commitBytesMax = this.commitBytesMax;
    this.#receiving = receiving;
    await this.discard();
    await this.#env.disk.makeDirectory(this.#staging);
    await receiving.receive(this.#leavingSpace(body), { term: 0, index, rows, recordState, offer: () => true });
  }

  /** Removes a copy that will not be used, or what a crash left of one. */
  async discard(): Promise<void> {
    if (await this.#env.disk.exists(this.#staging)) await this.#env.disk.remove(this.#staging);
  }

  /** Makes the received copy the live database and opens it. No other database may be under construction. */
  async switchToCopy(): Promise<Database> {
    const { disk, openDatabase } = this.#env;
    const received = await receivedDatabase(disk, this.#staging);
    assert(received !== undefined, "a copy was received");
    const directory = await nextDatabase(disk, this.#member);
    await disk.rename(received.directory, directory);
    await disk.syncDirectory(this.#member);
    await switchDatabase(disk, this.#member, directory);
    await this.discard();
    return openDatabase(directory, { mustExist: true });
  }

  /**
   * To be called before a damaged database is replaced. Returns what moves it aside once it is closed, together with
   * any other database that is there now and has not become the live one. A failure of that is only logged.
   */
  async prepareToKeep(): Promise<() => Promise<void>> {
    const names = await listDatabases(this.#env.disk, this.#member);
    return () =>
      this.#keep(names).catch((error: unknown) => {
        this.#env.logger.log("warn", "failed to move the damaged database aside", { error: String(error) });
      });
  }

  /** Ends a transfer that is under way. */
  async stop(): Promise<void> {
    await this.#receiving?.stop();
  }

  /**
   * Ends the transfer before it fills the disk, which would fail the log and stop a member that should go on voting. The
   * files of the last repair are then removed, as they would be at the end of this one.
   */
  async *#leavingSpace(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const { disk } = this.#env;
    const freeBytes = (): number => disk.freeBytes?.(this.#member) ?? Number.POSITIVE_INFINITY;
    const reserveBytes = Math.max(reserveBytesMin, Math.min(reserveBytesMax, Math.floor(freeBytes() / 2)));
    for await (const piece of body) {
      if (freeBytes() < reserveBytes) {
        await disk.remove(`${this.#member}/damaged`);
        throw new Error(`the disk of ${this.#member} has no room for a copy and ${reserveBytes} bytes for the log`);
      }
      yield piece;
    }
  }

  async #keep(names: readonly string[]): Promise<void> {
    const { disk, logger } = this.#env;
    const current = await currentDatabase(disk, this.#member);
    const damaged = names.filter((name) => `${this.#member}/${name}` !== current);
    if (damaged.length === 0) return;
    const path = `${this.#member}/damaged`;
    await disk.remove(path);
    await disk.makeDirectory(path);
    for (const name of damaged) await disk.rename(`${this.#member}/${name}`, `${path}/${name}`);
    await disk.syncDirectory(path);
    await disk.syncDirectory(this.#member);
    logger.log("warn", "kept the damaged database until the next repair; remove it if it is not needed", { path });
  }
}
