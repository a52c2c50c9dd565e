/**
 * The database in a member's data directory while no member runs on it: ours, or the bbolt file of a Go member that
 * ours has not taken over yet.
 */

import { ImageFile } from "@etcd-ts/bbolt";
import type { Database, DiskLock, MemberConfig } from "@etcd-ts/server/internal";
import {
  checkpointDirectory,
  checkStoppedMember,
  checkUnused,
  configFromFlags,
  currentDatabase,
  DatabaseImage,
  Defragmentation,
  EmptyDatabaseError,
  importImage,
  isImportOutdated,
  LiveDatabase,
  listSegments,
  liveDirectory,
  type OfflineEnv,
  openConverted,
  saveImage,
  tryLockForReading,
  withStoppedMember,
} from "@etcd-ts/server/internal";
import type { ToolEnv } from "./tool-env.js";

/** What a member that was started with these directories would have. */
export function directoriesOf(dataDir: string, walDir = ""): MemberConfig {
  const loaded = configFromFlags({ "data-dir": dataDir, "wal-dir": walDir });
  if (loaded.kind !== "run") throw new Error("the defaults make a configuration");
  return loaded.config;
}

/** What is done to a database; resolves when that is committed. */
export type Change = (database: Database) => Promise<void>;

interface Access {
  readonly isShared: boolean;
}

interface StartCheck {
  readonly withLog?: boolean;
  readonly openDatabase?: OfflineEnv["openDatabase"];
}

/** How often a lock that another process holds is tried again. */
const lockIntervalMs = 50;

export class DataDirectory {
  readonly #env: ToolEnv;
  readonly #path: string;
  readonly #member: string;
  /** How long to wait for another process; 0 = for ever. */
  readonly #timeoutMs: number;

  constructor(env: ToolEnv, path: string, timeoutMs: number) {
    this.#env = env;
    this.#path = path;
    this.#member = `${path}/member`;
    this.#timeoutMs = timeoutMs;
  }

  get walDirectory(): string {
    return `${this.#member}/wal`;
  }

  /** Changes the database and gives its free pages back. Rejects when there is none, or while a member runs. */
  async rebuild(change: Change = async () => {}): Promise<void> {
    if (!(await this.isOurs())) return this.#rebuildGo(change);
    await this.write(async (directory) => (await openConverted(this.#env, this.#member, directory)).database.close());
    await this.checkStart().catch((error: unknown) => this.#fillFromLog(error));
    await this.write(async (directory) => {
      const live = new LiveDatabase(await this.#env.openDatabase(directory, { mustExist: true }));
      try {
        await change(live);
        const defragmentation = new Defragmentation(this.#env, this.#member);
        await defragmentation.run(live);
        await defragmentation.stop();
        // It was made for the former database, and has the names of compacted keys.
        await this.#env.disk.remove(checkpointDirectory(this.#member));
        await this.#env.disk.syncDirectory(this.#member);
      } finally {
        await live.close();
      }
    });
  }

  /** Rejects unless a member can start on our database, as `openDatabase` gives it, and with `withLog` on the log. */
  async checkStart({ withLog = false, openDatabase = this.#env.openDatabase }: StartCheck = {}): Promise<void> {
    const member = { config: directoriesOf(this.#path), ignoresLog: !withLog };
    await this.read(() => checkStoppedMember({ ...this.#env, openDatabase }, member));
  }

  /** Writes what our member has to a file in etcd's format. */
  async exportImage(path: string): Promise<void> {
    await (await this.#lock({ isShared: true })).release();
    if ((await listSegments(this.#env.disk, this.walDirectory)).length === 0) {
      throw new Error(
        `${this.walDirectory} has no write-ahead log. Run "etcdutl snapshot save FILE --data-dir ${this.#path}" with the ` +
          "member's --wal-dir, or with --without-wal if the log is lost, and then name that file",
      );
    }
    await withStoppedMember(
      this.#env,
      { config: directoriesOf(this.#path), scratchDirectory: `${path}.tmp`, isReadOnly: true },
      (image) => saveImage(this.#env, image, path, { hasChecksum: false }),
    );
  }

  /** Calls `use` with the directory of our database, under the lock. Rejects when there is none, or while a member runs. */
  write<Result>(use: (directory: string) => Promise<Result>): Promise<Result> {
    return this.#locked(use, { isShared: false });
  }

  /** As `write`, but other readers may run too, and the directory may be read-only. */
  read<Result>(use: (directory: string) => Promise<Result>): Promise<Result> {
    return this.#locked(use, { isShared: true });
  }

  /** Rejects when there are databases of ours, but CURRENT names none of them. */
  async isOurs(): Promise<boolean> {
    if ((await liveDirectory(this.#env.disk, this.#member)) === undefined) return false;
    return !(await isImportOutdated(this.#env, { memberDirectory: this.#member, walDirectory: this.walDirectory }));
  }

  /** A member that was stopped before its first commit has everything in its log. Throws any other `error` again. */
  async #fillFromLog(error: unknown): Promise<void> {
    if (!(error instanceof EmptyDatabaseError)) throw error;
    if ((await listSegments(this.#env.disk, this.walDirectory)).length === 0) throw error;
    await withStoppedMember(this.#env, { config: directoriesOf(this.#path), scratchDirectory: "" }, async () => {});
    await this.checkStart();
  }

  async #locked<Result>(use: (directory: string) => Promise<Result>, access: Access): Promise<Result> {
    const { disk } = this.#env;
    if (!(await this.isOurs())) {
      throw new Error(
        `${this.#path} is not a data directory of etcd-ts: it has no member/CURRENT, or Go etcd has used it since`,
      );
    }
    const lock = await this.#lock(access);
    try {
      const directory = await currentDatabase(disk, this.#member);
      if (directory === undefined) throw new Error(`${this.#member} has no database`);
      return await use(directory);
    } finally {
      await lock.release();
    }
  }

  async #lock({ isShared }: Access): Promise<DiskLock> {
    const { clock, disk } = this.#env;
    for (const startedAt = clock.now(); ;) {
      const lock = await (isShared
        ? tryLockForReading(disk, directoriesOf(this.#path))
        : disk.lock(`${this.#member}/LOCK`));
      if (lock !== undefined) return lock;
      if (this.#timeoutMs > 0 && clock.now() - startedAt >= this.#timeoutMs) {
        throw new Error(`${this.#member} is in use by another process`);
      }
      await new Promise<void>((resolve) => void clock.setTimer(lockIntervalMs, resolve));
    }
  }

  /** By way of a database of ours, since bbolt files are written whole here. */
  async #rebuildGo(change: Change): Promise<void> {
    const { clock, digest, disk, openDatabase } = this.#env;
    const path = `${this.#member}/snap/db`;
    if (!(await disk.exists(path))) throw new Error(`stat ${path}: no such file or directory`);
    await checkUnused(this.#env, this.walDirectory);
    // The log of a member with --wal-dir is not known here.
    if (this.#env.hasFlock(path)) throw new Error(`${path} is in use by another process`);
    const passing = `${this.#member}/snap/etcdutl.tmp`;
    await disk.remove(passing);
    await disk.makeDirectory(passing);
    const database = await openDatabase(passing);
    try {
      const file = await disk.open(path, "read");
      try {
        await importImage({ clock, digest, image: new ImageFile(file, await file.size()), database });
      } finally {
        await file.close();
      }
      await change(database);
      await writeGoDatabase(this.#env, database, path);
    } finally {
      await database.close();
      await disk.remove(passing);
    }
  }
}

async function writeGoDatabase(env: OfflineEnv, database: Database, path: string): Promise<void> {
  database.refresh();
  const image = await DatabaseImage.open(env.clock, database.pin(), new AbortController().signal);
  try {
    await saveImage(env, image, path, { hasChecksum: false });
  } finally {
    image.close();
  }
}
