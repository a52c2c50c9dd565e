/** Files of backups end with the SHA-256 of all before it, as etcd's snapshots do. */

import { createHash } from "node:crypto";
import type { ReadableFile } from "@etcd-ts/bbolt";
import type { CancelSignal } from "@etcd-ts/client";
import { type BackupFile, copyOf } from "./backup-file.js";
import { UnreadableFileError } from "./error.js";
import { type FileReader, openFile } from "./scratch.js";

export const checksumBytes = 32;
const pieceBytes = 1 << 20;

/** Gives access to the bytes that precede the checksum. */
export interface CheckedFile extends ReadableFile {
  readonly sizeBytes: number;
  close(): Promise<void>;
}

type FileSource = Pick<BackupFile, "path" | "content">;

/** Rejects with `UnreadableFileError` when the file is not what was written, and with the signal's reason. */
export async function openChecked(source: FileSource, signal?: CancelSignal): Promise<CheckedFile> {
  const { path } = source;
  const { handle, file } = await openSource(source, signal);
  try {
    const { sizeBytes } = file;
    const sum = createHash("sha256");
    const piece = new Uint8Array(Math.min(pieceBytes, sizeBytes));
    for (let at = 0; at < sizeBytes; at += pieceBytes) {
      throwIfAborted(signal);
      sum.update(await handle.fill(piece.subarray(0, Math.min(pieceBytes, sizeBytes - at)), at));
    }
    if (!sum.digest().equals(await file.read(sizeBytes, checksumBytes))) throw damaged(path);
    return file;
  } catch (error) {
    await file.close();
    throw (error as NodeJS.ErrnoException).code === "EIO" ? unreadable(path, error) : error;
  }
}

/** Opens a file without verifying it. Use it for a file that was checked before, or that only needs to be described. */
export async function openUnchecked(source: FileSource): Promise<CheckedFile> {
  return (await openSource(source)).file;
}

async function openSource(
  { path, content }: FileSource,
  signal?: CancelSignal,
): Promise<{ readonly handle: FileReader; readonly file: CheckedFile }> {
  const encoding = /\.[dp]b((?:\.\w+)+)$/.exec(path)?.[1];
  if (encoding !== undefined && content === undefined) {
    throw new UnreadableFileError(`${path} is encoded as ${encoding}, which this version cannot read in place`);
  }
  const local = content === undefined ? path : await copyOf(content, signal);
  const handle = await openFile(local).catch((error: NodeJS.ErrnoException) => {
    throw error.code === "ENOENT" || error.code === "EIO" ? unreadable(path, error) : error;
  });
  const sizeBytes = handle.sizeBytes - checksumBytes;
  if (sizeBytes < 0) {
    await handle.close();
    throw damaged(path);
  }
  const read = (offset: number, length: number): Promise<Uint8Array> => handle.fill(new Uint8Array(length), offset);
  return { handle, file: { sizeBytes, read, close: () => handle.close() } };
}

function damaged(path: string): UnreadableFileError {
  return new UnreadableFileError(`${path} is damaged: its checksum is not that of its content`);
}

function unreadable(path: string, cause: unknown): UnreadableFileError {
  return new UnreadableFileError(`${path} cannot be read: ${(cause as NodeJS.ErrnoException).code}`, { cause });
}

export function throwIfAborted(signal: CancelSignal | undefined): void {
  if (signal?.aborted === true) throw signal.reason;
}
