/** Files of backups end with the SHA-256 of all before it, as etcd's snapshots do. */

import { createHash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import type { ReadableFile } from "@etcd-ts/bbolt";
import type { CancelSignal } from "@etcd-ts/client";
import { BackupError } from "./error.js";

export const checksumBytes = 32;
const pieceBytes = 1 << 20;

/** What lies before the checksum. */
export interface CheckedFile extends ReadableFile {
  readonly sizeBytes: number;
  close(): Promise<void>;
}

/** Rejects with `BackupError` when the file is not what was written, and with the signal's reason when it is aborted. */
export async function openChecked(path: string, signal?: CancelSignal): Promise<CheckedFile> {
  const handle = await open(path, "r");
  try {
    const sizeBytes = (await handle.stat()).size - checksumBytes;
    const sum = createHash("sha256");
    const piece = new Uint8Array(pieceBytes);
    for (let at = 0; at < sizeBytes; at += pieceBytes) {
      throwIfAborted(signal);
      sum.update(await fill(handle, piece.subarray(0, Math.min(pieceBytes, sizeBytes - at)), at));
    }
    if (sizeBytes < 0 || !sum.digest().equals(await readAt(handle, sizeBytes, checksumBytes))) {
      throw new BackupError(`${path} is damaged: its checksum is not that of its content`);
    }
    return { sizeBytes, read: (offset, length) => readAt(handle, offset, length), close: () => handle.close() };
  } catch (error) {
    await handle.close();
    throw error;
  }
}

export function throwIfAborted(signal: CancelSignal | undefined): void {
  if (signal?.aborted === true) throw signal.reason;
}

function readAt(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  return fill(file, new Uint8Array(length), offset);
}

/** The part of `bytes` that there was something for: less at the end of the file. */
async function fill(file: FileHandle, bytes: Uint8Array, offset: number): Promise<Uint8Array> {
  let size = 0;
  while (size < bytes.length) {
    const { bytesRead } = await file.read(bytes, size, bytes.length - size, offset + size);
    if (bytesRead === 0) break;
    size += bytesRead;
  }
  return bytes.subarray(0, size);
}
