/**
 * The functions of `node:fs/promises` for paths that may be in a backup directory. Such a directory is often a network
 * mount, so a member isolates it: calls on it are then made by a child process, and can hold up nothing but the backup.
 * The files of a member's scratch directory exist only for these functions (unnamed-files.ts).
 */

import type { StatsFs } from "node:fs";
import {
  appendFile as nodeAppendFile,
  copyFile as nodeCopyFile,
  link as nodeLink,
  mkdir as nodeMkdir,
  open as nodeOpen,
  readdir as nodeReaddir,
  readFile as nodeReadFile,
  rename as nodeRename,
  rm as nodeRm,
  stat as nodeStat,
  statfs as nodeStatfs,
  writeFile as nodeWriteFile,
} from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { FileProcess } from "./file-process.js";
import { type FileHandle, type FileStatus, UnnamedFiles } from "./unnamed-files.js";

type Mode = { readonly mode: number };

/** The keys are absolute paths. A process is started by the first call. */
const isolated = new Map<string, { readonly users: Set<object>; process: FileProcess | undefined }>();

/**
 * Isolates a directory and the files directly in it, until the returned function is called. If calls still hang then,
 * further ones fail at once for as long as they do.
 */
export function isolateDirectory(directory: string): () => void {
  const entry = isolated.get(resolve(directory)) ?? { users: new Set(), process: undefined };
  if (entry.users.size === 0) entry.process = undefined;
  const release = (): void => {
    if (entry.users.delete(release) && entry.users.size === 0) entry.process?.stop();
  };
  entry.users.add(release);
  isolated.set(resolve(directory), entry);
  return release;
}

function processFor(paths: readonly string[]): FileProcess | undefined {
  for (const [directory, entry] of isolated) {
    if (entry.process?.isOver === true) entry.process = undefined;
    if (entry.users.size === 0 && entry.process === undefined) isolated.delete(directory);
    else if (paths.some((path) => path === directory || dirname(path) === directory)) {
      entry.process ??= FileProcess.start(directory);
      return entry.process;
    }
  }
  return undefined;
}

/** The first `pathCount` arguments are paths. */
function routed<Call extends (...args: never[]) => Promise<unknown>>(
  name: string,
  direct: NoInfer<Call>,
  pathCount = 1,
): Call {
  return (async (...args) => {
    const paths = args.slice(0, pathCount).map((path) => resolve(path));
    return processFor(paths)?.call({ name, args: [...paths, ...args.slice(pathCount)] }) ?? direct(...args);
  }) as Call;
}

export const appendFile: (path: string, text: string, options: Mode) => Promise<void> = routed(
  "appendFile",
  nodeAppendFile,
);
export const copyFile: (from: string, to: string) => Promise<void> = routed("copyFile", nodeCopyFile, 2);
export const mkdir: (path: string, options: Mode) => Promise<unknown> = routed("mkdir", nodeMkdir);
export const readFile: (path: string, encoding: "utf8") => Promise<string> = routed("readFile", nodeReadFile);
export const statDevice: (path: string) => Promise<{ readonly dev: number }> = routed("stat", nodeStat);
export const statfs: (path: string) => Promise<StatsFs> = routed("statfs", nodeStatfs);
export const writeFile: (path: string, text: string, options: Mode) => Promise<void> = routed(
  "writeFile",
  nodeWriteFile,
);

const named = {
  link: routed<(from: string, to: string) => Promise<void>>("link", nodeLink, 2),
  readdir: routed<(path: string) => Promise<string[]>>("readdir", nodeReaddir),
  rename: routed<(from: string, to: string) => Promise<void>>("rename", nodeRename, 2),
  rm: routed<typeof nodeRm>("rm", nodeRm),
  stat: routed<(path: string) => Promise<FileStatus>>("stat", nodeStat),
};

/** By directory. */
const unnamed = new Map<string, UnnamedFiles>();

/** New files directly in this directory get no name on the disk. They can be linked and renamed only within it. */
export function keepUnnamed(directory: string): void {
  unnamed.set(directory, new UnnamedFiles(directory));
}

/** Removes a directory with all its files. */
export async function removeDirectory(directory: string): Promise<void> {
  const files = unnamed.get(directory);
  unnamed.delete(directory);
  await files?.removeAll();
  await nodeRm(directory, { recursive: true, force: true });
}

export async function link(from: string, to: string): Promise<void> {
  if ((await unnamed.get(dirname(from))?.link(from, to)) !== true) await named.link(from, to);
}

export async function readdir(directory: string): Promise<string[]> {
  return [...(await named.readdir(directory)), ...(unnamed.get(directory)?.names ?? [])];
}

export async function rename(from: string, to: string): Promise<void> {
  const files = unnamed.get(dirname(from));
  const isUnnamed = (await files?.link(from, to)) === true;
  if (!isUnnamed) await named.rename(from, to);
  await files?.remove(isUnnamed ? from : to);
}

export async function rm(path: string, options?: { readonly force: boolean }): Promise<void> {
  if ((await unnamed.get(dirname(path))?.remove(path)) !== true) await named.rm(path, options);
}

export async function stat(path: string): Promise<FileStatus> {
  return unnamed.get(dirname(path))?.stat(path) ?? named.stat(path);
}

export async function open(path: string, flags: string, mode?: number): Promise<FileHandle> {
  const handle = unnamed.get(dirname(path))?.open(path, flags);
  if (handle !== undefined) return handle;
  const child = processFor([resolve(path)]);
  if (child === undefined) return nodeOpen(path, flags, mode);
  const fd = await child.call<number>({ name: "open", args: [resolve(path), flags, mode] });
  let closing: Promise<void> | undefined;
  // The number of a closed file may be that of another by now.
  const call = <Result>(name: string, ...args: readonly unknown[]): Promise<Result> =>
    closing === undefined ? child.call({ name, args, fd }) : Promise.reject(new Error(`${path} is closed`));
  return {
    async read(target, at, length, offset) {
      const bytes = await call<Uint8Array>("read", length, offset);
      target.set(bytes, at);
      return { bytesRead: bytes.length };
    },
    appendFile: (bytes) => call("appendFile", bytes),
    chmod: (newMode) => call("chmod", newMode),
    stat: () => call("stat"),
    sync: () => call("sync"),
    close() {
      closing ??= call("close");
      return closing;
    },
  };
}
