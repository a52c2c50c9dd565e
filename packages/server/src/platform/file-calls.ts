/** The system's calls about files' names and descriptors, made in one of two places. All reject with the system's error. */

import fs from "node:fs";
import { promisify } from "node:util";

export interface FileCalls {
  open(path: string, flags: number, mode?: number): Promise<number>;
  close(fd: number): Promise<void>;
  fsync(fd: number): Promise<void>;
  /** Undefined when there is nothing. */
  stat(path: string): Promise<fs.Stats | undefined>;
  readFile(path: string): Promise<Uint8Array>;
  readdir(path: string): Promise<string[]>;
  mkdir(path: string, mode: number): Promise<unknown>;
  rename(from: string, to: string): Promise<void>;
  /** With all that is below it; no error when there is nothing. */
  remove(path: string): Promise<void>;
}

const stat = promisify(fs.stat);
const statNow = async (path: string): Promise<fs.Stats> => fs.statSync(path);
const rm = promisify(fs.rm);
const wholly = { recursive: true, force: true };

/** By Node's pool of threads, while the loop goes on. */
export const pooledCalls: FileCalls = {
  open: promisify(fs.open),
  close: promisify(fs.close),
  fsync: promisify(fs.fsync),
  stat: (path) => unlessMissing(stat(path), undefined),
  readFile: promisify(fs.readFile),
  readdir: promisify(fs.readdir),
  mkdir: promisify(fs.mkdir),
  rename: promisify(fs.rename),
  remove: (path) => rm(path, wholly),
};

/**
 * In the loop, for a process that has nothing else to do. A start makes a hundred such calls one after the other, and the
 * way to a thread and back costs more than most of them: on a busy machine, two waits for a core.
 */
export const blockingCalls: FileCalls = {
  open: async (path, flags, mode) => fs.openSync(path, flags, mode),
  close: async (fd) => fs.closeSync(fd),
  // A member that waits to join serves probes and peers meanwhile, and a sync may take seconds.
  fsync: pooledCalls.fsync,
  // Not by `throwIfNoEntry`, which in later versions of Node also passes over a file on the way.
  stat: (path) => unlessMissing(statNow(path), undefined),
  readFile: async (path) => fs.readFileSync(path),
  readdir: async (path) => fs.readdirSync(path),
  mkdir: async (path, mode) => fs.mkdirSync(path, mode),
  rename: async (from, to) => fs.renameSync(from, to),
  async remove(path) {
    // Mostly there is nothing, and Node would load its code for removing trees.
    if (fs.lstatSync(path, { throwIfNoEntry: false }) !== undefined) fs.rmSync(path, wholly);
  },
};

export async function unlessMissing<T, U>(work: Promise<T>, missing: U): Promise<T | U> {
  try {
    return await work;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return missing;
    throw error;
  }
}
