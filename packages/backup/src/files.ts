/**
 * The functions of `node:fs/promises` for paths that may be in a backup directory. Such a directory is often a network
 * mount, so a member isolates it: calls on it are then made by a child process, and can hold up nothing but the backup.
 */

import type { Stats, StatsFs } from "node:fs";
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

type FileStatus = Pick<Stats, "size" | "mode" | "mtimeMs">;
type Mode = { readonly mode: number };

export interface FileHandle {
  read(target: Uint8Array, at: number, length: number, offset: number): Promise<{ readonly bytesRead: number }>;
  appendFile(bytes: Uint8Array): Promise<void>;
  chmod(mode: number): Promise<void>;
  stat(): Promise<FileStatus>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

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
export const link: (from: string, to: string) => Promise<void> = routed("link", nodeLink, 2);
export const mkdir: (path: string, options: Mode) => Promise<unknown> = routed("mkdir", nodeMkdir);
export const readdir: (path: string) => Promise<string[]> = routed("readdir", nodeReaddir);
export const readFile: (path: string, encoding: "utf8") => Promise<string> = routed("readFile", nodeReadFile);
export const rename: (from: string, to: string) => Promise<void> = routed("rename", nodeRename, 2);
export const rm: typeof nodeRm = routed("rm", nodeRm);
export const stat: (path: string) => Promise<FileStatus> = routed("stat", nodeStat);
export const statfs: (path: string) => Promise<StatsFs> = routed("statfs", nodeStatfs);
export const writeFile: (path: string, text: string, options: Mode) => Promise<void> = routed(
  "writeFile",
  nodeWriteFile,
);

export async function open(path: string, flags: string, mode?: number): Promise<FileHandle> {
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
