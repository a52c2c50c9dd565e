/**
 * The system's calls on a data directory. They are made on the threads of file-threads.ts while a member runs, and on
 * Node's pool otherwise. All reject with the system's error.
 */

import fs from "node:fs";
import { promisify } from "node:util";
import type { SyncTimes, Write } from "./file-thread.js";
import { fileThreads } from "./file-threads.js";

/** The calls about names and directories. */
export interface FileCalls {
  open(path: string, flags: number, mode?: number): Promise<number>;
  close(fd: number): Promise<void>;
  fsync(fd: number): Promise<void>;
  /** Undefined when there is nothing. */
  stat(path: string): Promise<Pick<fs.Stats, "mode"> | undefined>;
  readFile(path: string): Promise<Uint8Array>;
  readdir(path: string): Promise<string[]>;
  mkdir(path: string, mode: number): Promise<unknown>;
  rename(from: string, to: string): Promise<void>;
  /** With all that is below it; no error when there is nothing. */
  remove(path: string): Promise<void>;
}

const statNow = async (path: string): Promise<fs.Stats> => fs.statSync(path);
const lstatNow = async (path: string): Promise<fs.Stats> => fs.lstatSync(path);
const wholly = { recursive: true, force: true };
const read = promisify(fs.read);
const writev = promisify(fs.writev);
const zeros = new Uint8Array(1 << 20);

type CallName = { [Name in keyof typeof fs]: `${Name}Sync` extends keyof typeof fs ? Name : never }[keyof typeof fs];

/** Calls a function of `node:fs`. Its result may be a copy without methods. */
export function callOffLoop<Result = void>(name: CallName, ...args: readonly unknown[]): Promise<Result> {
  if (fileThreads.isRunning) return fileThreads.run({ name: `${name}Sync`, args });
  return Reflect.apply(promisify(fs[name]), fs, args);
}

export const offLoopCalls: FileCalls = {
  open: (path, flags, mode) => callOffLoop("open", path, flags, mode),
  close: (fd) => callOffLoop("close", fd),
  fsync: (fd) => callOffLoop("fsync", fd),
  stat: (path) => unlessMissing(callOffLoop<fs.Stats>("stat", path), undefined),
  async readFile(path) {
    const bytes = await callOffLoop<Uint8Array>("readFile", path);
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  },
  readdir: (path) => callOffLoop("readdir", path),
  mkdir: (path, mode) => callOffLoop("mkdir", path, mode),
  rename: (from, to) => callOffLoop("rename", from, to),
  async remove(path) {
    // In Node 24, `rmSync` passes over a file on the way, which `rm` reports.
    if (await unlessMissing(callOffLoop<fs.Stats>("lstat", path), undefined)) await callOffLoop("rm", path, wholly);
  },
};

/**
 * These block the loop, and are for a process that has nothing else to do. A start makes a hundred such calls one after the other, and the
 * way to a thread and back costs more than most of them: on a busy machine, two waits for a core.
 */
export const blockingCalls: FileCalls = {
  open: async (path, flags, mode) => fs.openSync(path, flags, mode),
  close: async (fd) => fs.closeSync(fd),
  // A member that waits to join serves probes and peers meanwhile, and a sync may take seconds.
  fsync: offLoopCalls.fsync,
  // Not by `throwIfNoEntry`, which in later versions of Node also passes over a file on the way.
  stat: (path) => unlessMissing(statNow(path), undefined),
  readFile: async (path) => fs.readFileSync(path),
  readdir: async (path) => fs.readdirSync(path),
  mkdir: async (path, mode) => fs.mkdirSync(path, mode),
  rename: async (from, to) => fs.renameSync(from, to),
  async remove(path) {
    // Mostly there is nothing, and Node would load its code for removing trees.
    if (await unlessMissing(lstatNow(path), undefined)) fs.rmSync(path, wholly);
  },
};

/** Makes one read, which may return less than `length`. It returns nothing at the end of the file. */
export async function readAt(fd: number, offset: number, length: number): Promise<Uint8Array> {
  if (fileThreads.isRunning) return fileThreads.run({ name: "readAt", args: [fd, offset, length] });
  const { buffer, bytesRead } = await read(fd, new Uint8Array(length), 0, length, offset);
  return buffer.subarray(0, bytesRead);
}

/** Makes one write of at most `length` zeros, and returns how many it wrote. */
export async function writeZeros(fd: number, offset: number, length: number): Promise<number> {
  if (fileThreads.isRunning) return fileThreads.run({ name: "writeZeros", args: [fd, offset, length] });
  return (await writev(fd, [zeros.subarray(0, length)], offset)).bytesWritten;
}

export function writeAll(write: Write): Promise<SyncTimes> {
  return fileThreads.isRunning ? fileThreads.run(write) : writeOnPool(write);
}

/** As `writeAll`, but ahead of all other calls. */
export function append(write: Write): Promise<SyncTimes> {
  return fileThreads.isRunning ? fileThreads.append(write) : writeOnPool(write);
}

async function writeOnPool({ fd, offset, parts, needsSync }: Write): Promise<SyncTimes> {
  const beganMs = performance.now();
  for (let rest = parts, at = offset; rest.length > 0;) {
    const { bytesWritten } = await writev(fd, rest, at);
    at += bytesWritten;
    rest = skipBytes(rest, bytesWritten);
  }
  const writtenMs = performance.now();
  if (needsSync) await callOffLoop("fdatasync", fd);
  return { writeMs: writtenMs - beganMs, syncMs: performance.now() - writtenMs };
}

/** What remains of `parts` behind their first `count` bytes. */
function skipBytes(parts: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let rest = count;
  let first = 0;
  for (const part of parts) {
    if (rest < part.length) break;
    rest -= part.length;
    first++;
  }
  const [partial, ...others] = parts.slice(first);
  return partial === undefined ? [] : [partial.subarray(rest), ...others];
}

export async function unlessMissing<T, U>(work: Promise<T>, missing: U): Promise<T | U> {
  try {
    return await work;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return missing;
    throw error;
  }
}
