/** Files of the real file system. Failures are `DiskError`s with the system's name of the failure. */

import fs from "node:fs";
import { dirname, resolve } from "node:path";
import { concatBytes } from "@etcd-ts/api";
import { diskRoomAt } from "@etcd-ts/backup/disk-room";
import { tryLock, unlock } from "fs-native-extensions";
import { type Disk, DiskError, type DiskFile, type DiskLock, type OnSynced, type OpenMode } from "../../env.js";
import {
  append,
  callOffLoop,
  type FileCalls,
  offLoopCalls,
  readAt,
  unlessMissing,
  writeAll,
  writeZeros,
} from "./file-calls.js";
import { type SyncTimes, totalSize } from "./file-thread.js";
import { placeCheck } from "./place-check.js";

const { close } = offLoopCalls;
const directoryMode = 0o700;
const fileMode = 0o600;
/** How many directories of a path are synced to its parents although they were there: a member's own and its parent. */
const existingLevelsSynced = 2;

const openFlags: Readonly<Record<OpenMode, number>> = {
  read: fs.constants.O_RDONLY,
  write: fs.constants.O_RDWR | fs.constants.O_CREAT,
  append: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_APPEND,
};

export class NodeDisk implements Disk {
  onSynced: OnSynced = () => {};
  /** These are only for names and directories: they do not change where an open file is read, written and synced. */
  calls: FileCalls = offLoopCalls;
  readonly #reportSync: OnSynced = (bytes, writeMs, syncMs) => this.onSynced(bytes, writeMs, syncMs);

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const fd = await attempt("open", path, () => this.calls.open(path, openFlags[mode], fileMode));
    return new NodeDiskFile(fd, path, this.#reportSync);
  }

  async readFile(path: string): Promise<Uint8Array | undefined> {
    return await attempt("read", path, () => unlessMissing(this.calls.readFile(path), undefined));
  }

  async list(path: string): Promise<readonly string[]> {
    const names = await attempt("list", path, () => unlessMissing(this.calls.readdir(path), []));
    return names.sort();
  }

  async exists(path: string): Promise<boolean> {
    try {
      return (await this.calls.stat(path)) !== undefined;
    } catch (error) {
      // Below a file there is nothing.
      if (codeOf(error) === "ENOTDIR") return false;
      throw new DiskError("stat", path, codeOf(error), error);
    }
  }

  async mode(path: string): Promise<number> {
    const stat = await attempt("stat", path, () => this.calls.stat(path));
    if (stat === undefined) throw new DiskError("stat", path, "ENOENT");
    return stat.mode & 0o777;
  }

  freeBytes(path: string): number | undefined {
    return diskRoomAt(path)?.freeBytes;
  }

  totalBytes(path: string): number | undefined {
    return diskRoomAt(path)?.totalBytes;
  }

  device(path: string): number | undefined {
    return fs.statSync(path, { throwIfNoEntry: false })?.dev;
  }

  async makeDirectory(path: string): Promise<void> {
    if (process.platform === "win32")
      throw new Error(
        "a data directory does not work on Windows, where Node cannot sync a directory; a member with `memory` runs there",
      );
    const first = await makeDirectories(path, this.calls).catch((error: NodeJS.ErrnoException) => {
      throw new DiskError("mkdir", error.path ?? path, codeOf(error), error);
    });
    const made = first === undefined ? Number.POSITIVE_INFINITY : first.length;
    // Existing ones need not be durable: a process may have been killed right after making them.
    let directory = resolve(path);
    for (let level = 1; level <= existingLevelsSynced || directory.length >= made; level++) {
      const parent = dirname(directory);
      if (parent === directory) break;
      await this.#syncParent(parent, { mustSync: directory.length >= made });
      directory = parent;
    }
  }

  /** An existing parent may be unreadable, or on a read-only file system. Its creator is responsible for syncing its directory entry. */
  async #syncParent(path: string, { mustSync }: { readonly mustSync: boolean }): Promise<void> {
    try {
      await this.syncDirectory(path);
    } catch (error) {
      if (mustSync || !(error instanceof DiskError && ["EACCES", "EINVAL", "EROFS"].includes(error.code))) throw error;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await attempt("rename", from, () => this.calls.rename(from, to));
  }

  async link(existing: string, path: string): Promise<void> {
    await attempt("link", path, () => callOffLoop("link", existing, path));
  }

  async remove(path: string): Promise<void> {
    await attempt("remove", path, () => this.calls.remove(path));
  }

  async syncDirectory(path: string): Promise<void> {
    const fd = await attempt("open", path, () => this.calls.open(path, fs.constants.O_RDONLY));
    try {
      await attempt("fsync", path, () => this.calls.fsync(fd));
    } finally {
      await this.calls.close(fd);
    }
  }

  async lock(
    path: string,
    { isShared }: { readonly isShared: boolean } = { isShared: false },
  ): Promise<DiskLock | undefined> {
    // Bun and Deno end the process at the native call, for lack of a libuv function (oven-sh/bun#18546).
    const runtime = ["Bun", "Deno"].find((name) => process.versions[name.toLowerCase()] !== undefined);
    if (runtime !== undefined)
      throw new Error(`a data directory needs Node: ${runtime} cannot lock it; a member with \`memory\` runs on both`);
    const fd = await attempt("open", path, () =>
      this.calls.open(path, isShared ? openFlags.read : openFlags.write, fileMode),
    );
    // An open file description lock: held against other opens of the file, even by this process, and gone with it.
    if (!tryLock(fd, { shared: isShared })) {
      await close(fd);
      return undefined;
    }
    let isHeld = true;
    return {
      state: placeCheck(fd, resolve(path)),
      release: async () => {
        if (!isHeld) return;
        isHeld = false;
        unlock(fd);
        await close(fd);
      },
    };
  }
}

/**
 * Makes a directory and its parents, mode 0700; returns the first that was made. `mkdir` with `recursive` would go on for
 * ever where a directory takes no other, as /proc does. Rejects with the system's error, which names the one at fault.
 */
export async function makeDirectories(path: string, calls: FileCalls = offLoopCalls): Promise<string | undefined> {
  const missing: string[] = [];
  for (let at = resolve(path); !(await isDirectory(at, calls)); at = dirname(at)) missing.push(at);
  for (const directory of missing.toReversed()) {
    await calls.mkdir(directory, directoryMode).catch(async (error: unknown) => {
      // Another process may have made it meanwhile.
      if (codeOf(error) !== "EEXIST" || !(await isDirectory(directory, calls))) throw error;
    });
  }
  return missing.at(-1);
}

/** Returns false when the path does not exist. */
async function isDirectory(path: string, calls: FileCalls): Promise<boolean> {
  const stat = await calls.stat(path);
  if (stat === undefined || (stat.mode & fs.constants.S_IFMT) === fs.constants.S_IFDIR) return stat !== undefined;
  throw Object.assign(new Error(`${path} is no directory`), { code: "ENOTDIR", path });
}

/**
 * Whether a write through a descriptor with O_DSYNC is as durable as `fdatasync` makes it. macOS leaves such writes in
 * the disk's own cache.
 */
const hasDurableWrites = process.platform === "linux";

class NodeDiskFile implements DiskFile {
  readonly #fd: number;
  readonly #path: string;
  /**
   * The same file with O_DSYNC: a write through it is one call where a write and a sync are two, and waits for no zeros
   * that are on their way to the disk. Null until it is needed, undefined where there is none.
   */
  #durableFd: number | undefined | null = null;
  /** Changes that only a sync makes durable: how many have begun or ended, and of these how many one has covered. */
  #changes = 0;
  #syncedChanges = 0;
  readonly #onSynced: OnSynced;
  #closed = false;

  constructor(fd: number, path: string, onSynced: OnSynced) {
    this.#onSynced = onSynced;
    this.#fd = fd;
    this.#path = path;
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    for (let done = 0; done < length;) {
      const piece = await attempt("read", this.#path, () => readAt(this.#fd, offset + done, length - done));
      if (piece.length === 0) break;
      pieces.push(piece);
      done += piece.length;
    }
    return pieces.length === 1 ? (pieces[0] as Uint8Array) : concatBytes(pieces);
  }

  readNow(offset: number, target: Uint8Array): number {
    let done = 0;
    attemptNow("read", this.#path, () => {
      for (let count = -1; count !== 0 && done < target.length; done += count)
        count = fs.readSync(this.#fd, target, done, target.length - done, offset + done);
    });
    return done;
  }

  async write(offset: number, parts: readonly Uint8Array[]): Promise<void> {
    await this.#change("write", () => writeAll({ fd: this.#fd, offset, parts, needsSync: false }));
  }

  writeAndSyncNow(offset: number, bytes: readonly Uint8Array[]): void {
    const durableFd = this.#forDurableWrite();
    const beganMs = performance.now();
    const size = this.#writeNow(durableFd ?? this.#fd, offset, bytes);
    const writtenMs = durableFd === undefined ? performance.now() : beganMs;
    if (durableFd === undefined) attemptNow("fdatasync", this.#path, () => fs.fdatasyncSync(this.#fd));
    this.#onSynced(size, writtenMs - beganMs, performance.now() - writtenMs);
  }

  /** Returns the size of `parts`, of which there is nearly always one. */
  #writeNow(fd: number, offset: number, parts: readonly Uint8Array[]): number {
    const bytes = parts.length === 1 ? (parts[0] as Uint8Array) : concatBytes(parts);
    const size = bytes.length;
    try {
      for (let done = 0; done < size;) done += fs.writeSync(fd, bytes, done, size - done, offset + done);
    } catch (error) {
      throw new DiskError("write", this.#path, codeOf(error), error);
    }
    return size;
  }

  async writeAndSync(offset: number, bytes: readonly Uint8Array[]): Promise<void> {
    const durableFd = this.#forDurableWrite();
    const needsSync = durableFd === undefined;
    const changes = this.#changes;
    let took: SyncTimes;
    try {
      took = await append({ fd: durableFd ?? this.#fd, offset, parts: bytes, needsSync });
    } catch (error) {
      throw new DiskError((error as NodeJS.ErrnoException).syscall ?? "write", this.#path, codeOf(error), error);
    }
    // All the time of a write that is durable by itself counts as its sync.
    if (!needsSync) return this.#onSynced(totalSize(bytes), 0, took.writeMs + took.syncMs);
    this.#syncedChanges = changes;
    this.#onSynced(totalSize(bytes), took.writeMs, took.syncMs);
  }

  /** The descriptor whose writes are durable; undefined when a sync must cover earlier changes, or there is none. */
  #forDurableWrite(): number | undefined {
    if (this.#changes !== this.#syncedChanges) return undefined;
    if (this.#durableFd === null) this.#durableFd = hasDurableWrites ? openDurable(this.#fd) : undefined;
    return this.#durableFd;
  }

  async #change(operation: string, work: () => Promise<unknown>): Promise<void> {
    this.#changes++;
    await attempt(operation, this.#path, work);
    this.#changes++;
  }

  async syncData(): Promise<void> {
    const changes = this.#changes;
    await attempt("fdatasync", this.#path, () => callOffLoop("fdatasync", this.#fd));
    this.#syncedChanges = changes;
  }

  async truncate(length: number): Promise<void> {
    await this.#change("truncate", () => callOffLoop("ftruncate", this.#fd, length));
  }

  async zero(offset: number, length: number): Promise<void> {
    for (let done = 0; done < length;) {
      done += await attempt("write", this.#path, () => writeZeros(this.#fd, offset + done, length - done));
    }
  }

  async size(): Promise<number> {
    const stat = await attempt("stat", this.#path, () => callOffLoop<fs.Stats>("fstat", this.#fd));
    return stat.size;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const durableFd = this.#durableFd ?? undefined;
    if (durableFd !== undefined) await attempt("close", this.#path, () => close(durableFd));
    await attempt("close", this.#path, () => close(this.#fd));
  }
}

/** Opens the file through its descriptor, as it may have been renamed. Returns undefined without /proc. */
function openDurable(fd: number): number | undefined {
  try {
    return fs.openSync(`/proc/self/fd/${fd}`, fs.constants.O_WRONLY | fs.constants.O_DSYNC);
  } catch {
    return undefined;
  }
}

async function attempt<T>(operation: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw new DiskError(operation, path, codeOf(error), error);
  }
}

function attemptNow(operation: string, path: string, work: () => void): void {
  try {
    work();
  } catch (error) {
    throw new DiskError(operation, path, codeOf(error), error);
  }
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? "EIO";
}
