/**
 * Scratch directories, and access to local files that may lie in one.
 *
 * No handler runs after SIGKILL or a power failure. The temporary files of encrypted backups are therefore encrypted themselves,
 * with a key that exists only in this process. Such a file is a marker, a random nonce, and the content in AES-256-CTR, which can
 * be read at any offset. The content has its own checksum.
 */

import { createCipheriv, randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { dirname, join } from "node:path";
import { keepUnnamed, open, removeDirectory } from "./files.js";
import type { FileHandle } from "./unnamed-files.js";

/** Each call is awaited before the next one. */
export interface FileWriter {
  appendFile(bytes: Uint8Array): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface FileReader {
  readonly sizeBytes: number;
  /** Reads into `bytes`, and returns the part that was filled, which is shorter at the end of the file. */
  fill(bytes: Uint8Array, offset: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

const cipherName = "aes-256-ctr";
const marker = Buffer.from("etcd-scratch\n");
const keyBytes = 32;
const blockBytes = 16;
/** The other six bytes of a counter block number the file's blocks. */
const nonceBytes = 10;
const prefixBytes = marker.length + nonceBytes;
const pieceBytes = 64 << 10;

/** The scratch directories of this process, with the keys of those that are encrypted. */
const directories = new Map<string, Uint8Array | undefined>();

export async function makeScratch(
  parent: string,
  { isEncrypted, isUnnamed = false }: { readonly isEncrypted: boolean; readonly isUnnamed?: boolean | undefined },
): Promise<string> {
  const directory = await mkdtemp(join(parent, "etcd-backup-"));
  if (isUnnamed) keepUnnamed(directory);
  directories.set(directory, isEncrypted ? randomBytes(keyBytes) : undefined);
  return directory;
}

export async function removeScratch(directory: string): Promise<void> {
  await removeDirectory(directory);
  // The key goes last, so that a late writer cannot create a file in clear.
  directories.delete(directory);
}

/** A program calls this just before a signal ends it. */
export function removeAllScratch(): void {
  for (const directory of directories.keys()) rmSync(directory, { recursive: true, force: true });
}

/** The file must not be there yet. In an encrypted directory it is encrypted, and can be renamed or linked only within that. */
export async function createFile(path: string): Promise<FileWriter> {
  const key = directories.get(dirname(path));
  const handle = await open(path, "wx", 0o600);
  if (key === undefined) return handle;
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv(cipherName, key, counterBlockOf(nonce, 0));
  await closeOnFailure(handle, () => handle.appendFile(Buffer.concat([marker, nonce])));
  return {
    appendFile: (bytes) => handle.appendFile(cipher.update(bytes)),
    // Nothing can read the file after a crash, so it need not be durable.
    sync: async () => {},
    close: () => handle.close(),
  };
}

/** Opens a plain file, or one that `createFile` has encrypted. */
export async function openFile(path: string): Promise<FileReader> {
  const key = directories.get(dirname(path));
  const handle = await open(path, "r");
  return closeOnFailure(handle, async () => {
    const plain: FileReader = {
      sizeBytes: (await handle.stat()).size,
      fill: (bytes, offset) => fill(handle, bytes, offset),
      close: () => handle.close(),
    };
    if (key === undefined || plain.sizeBytes < prefixBytes) return plain;
    const prefix = await plain.fill(new Uint8Array(prefixBytes), 0);
    // Users of `Repository.scratch` may put files of their own there.
    if (!marker.equals(prefix.subarray(0, marker.length))) return plain;
    return decrypting(plain, key, prefix.subarray(marker.length));
  });
}

/** Reads a file from front to back, as `openFile` does. */
export async function* piecesOf(path: string): AsyncGenerator<Uint8Array> {
  const file = await openFile(path);
  try {
    for (let at = 0; at < file.sizeBytes; at += pieceBytes) {
      yield await file.fill(new Uint8Array(Math.min(pieceBytes, file.sizeBytes - at)), at);
    }
  } finally {
    await file.close();
  }
}

function decrypting(file: FileReader, key: Uint8Array, nonce: Uint8Array): FileReader {
  return {
    sizeBytes: file.sizeBytes - prefixBytes,
    fill: async (bytes, offset) => {
      const filled = await file.fill(bytes, prefixBytes + offset);
      // In CTR mode, encrypting again decrypts.
      const cipher = createCipheriv(cipherName, key, counterBlockOf(nonce, offset));
      cipher.update(new Uint8Array(offset % blockBytes));
      filled.set(cipher.update(filled));
      return filled;
    },
    close: file.close,
  };
}

function counterBlockOf(nonce: Uint8Array, offset: number): Uint8Array {
  const block = Buffer.concat([nonce], blockBytes);
  block.writeUIntBE(Math.floor(offset / blockBytes), nonceBytes, blockBytes - nonceBytes);
  return block;
}

async function fill(handle: FileHandle, bytes: Uint8Array, offset: number): Promise<Uint8Array> {
  let size = 0;
  while (size < bytes.length) {
    const { bytesRead } = await handle.read(bytes, size, bytes.length - size, offset + size);
    if (bytesRead === 0) break;
    size += bytesRead;
  }
  return bytes.subarray(0, size);
}

async function closeOnFailure<Result>(handle: FileHandle, use: () => Promise<Result>): Promise<Result> {
  try {
    return await use();
  } catch (error) {
    await handle.close();
    throw error;
  }
}
