/** A directory of backups: listing it, and giving a finished file its name. */

import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import { type FileDescription, type FileOrigin, fileNameOf, type NamedFile, parseFileName } from "./backup-file.js";
import { mkdir, open, readdir, rename, rm, stat } from "./files.js";

const unfinished = ".part";
/** The names that `withPart` gives, in any release. Other programs use the same extension. */
const unfinishedName = /^\d+-([0-9a-f]{12}|\d{13})\.part$/;
/** Nobody writes a file for longer. */
const strayMs = 24 * 3_600_000;

/** Lists the files in the order of their names. A missing directory has none. */
export async function filesIn(directory: string): Promise<readonly NamedFile[]> {
  const files: NamedFile[] = [];
  for (const name of (await unlessMissing(readdir(directory)))?.sort() ?? []) {
    const description = parseFileName(name);
    if (description === undefined) continue;
    const path = join(directory, name);
    const status = await unlessMissing(stat(path));
    if (status !== undefined) files.push({ ...description, path, sizeBytes: status.size });
  }
  return files;
}

/** Resolves with undefined when the file or directory does not exist. */
export async function unlessMissing<Result>(operation: Promise<Result>): Promise<Result | undefined> {
  try {
    return await operation;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Creates the directory if need be, and removes the unfinished files of backups that were killed. */
export async function prepareDirectory(directory: string): Promise<void> {
  // Parent directories are not created, because Node's recursive mkdir never returns below /proc.
  await mkdir(directory, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT")
      error.message = `cannot create ${directory}: ${error.code}: its parent directory is missing`;
    if (error.code !== "EEXIST") throw error;
  });
  for (const name of await readdir(directory)) {
    if (!unfinishedName.test(name)) continue;
    const path = join(directory, name);
    const status = await unlessMissing(stat(path));
    if (status !== undefined && Date.now() - status.mtimeMs > strayMs) await rm(path, { force: true });
  }
}

/** Calls `use` with a path to write a file at until it is whole. What is still there afterwards is removed. */
export async function withPart<Result>(directory: string, use: (path: string) => Promise<Result>): Promise<Result> {
  const path = join(directory, `${process.pid}-${randomBytes(6).toString("hex")}${unfinished}`);
  try {
    return await use(path);
  } finally {
    await rm(path, { force: true });
  }
}

/** Gives a whole file its name; durable when the promise resolves. */
export async function publish(
  directory: string,
  part: string,
  description: FileDescription & { readonly origin: FileOrigin },
): Promise<NamedFile> {
  const path = join(directory, fileNameOf(description));
  const { size } = await stat(part);
  await renameDurably(part, path);
  return { ...description, path, sizeBytes: size };
}

export async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to);
  const handle = await open(dirname(to), "r");
  await handle.sync().finally(() => handle.close());
}
