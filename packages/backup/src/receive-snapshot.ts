/** A snapshot from a running member into a file. */

import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import type { CallOptions, EtcdClient } from "@etcd-ts/client";
import { checksumBytes } from "./checksum.js";

/** A database is made of pages, the smallest of which have this many bytes. */
const pageBytesMin = 512;

/** Members send 32 KiB at a time, and a write of that size costs mostly its hand-over to the thread pool. */
const writeBytes = 1024 * 1024;

export interface ReceiveOptions extends CallOptions {
  /** It is called with the bytes received so far, and with the total. */
  readonly onProgress?: ((sizeBytes: number, totalBytes: number) => void) | undefined;
}

/**
 * Returns the member's version, empty of old ones. Rejects unless what came has the checksum that came with it. The bytes
 * that `appendFile` is given are valid until it resolves.
 */
export async function receiveSnapshot(
  client: EtcdClient,
  file: FileHandle | { appendFile(bytes: Uint8Array): Promise<void> },
  { onProgress, ...options }: ReceiveOptions = {},
): Promise<string> {
  let version = "";
  let size = 0;
  const hash = createHash("sha256");
  // The last bytes are the digest of all before them, so that many are always held back.
  const held = Buffer.allocUnsafeSlow(writeBytes + checksumBytes);
  let heldBytes = 0;
  for await (const { blob, version: announced, remainingBytes } of client.maintenance.snapshot(options)) {
    version ||= announced;
    for (let at = 0; at < blob.length;) {
      const part = blob.subarray(at, at + held.length - heldBytes);
      held.set(part, heldBytes);
      heldBytes += part.length;
      at += part.length;
      if (heldBytes < held.length) continue;
      hash.update(held.subarray(0, writeBytes));
      await file.appendFile(held.subarray(0, writeBytes));
      heldBytes = held.copy(held, 0, writeBytes);
    }
    size += blob.length;
    onProgress?.(size, size + Number(remainingBytes));
  }
  if (size % pageBytesMin !== checksumBytes) throw new Error(`sha256 checksum not found [bytes: ${size}]`);
  const digest = hash.update(held.subarray(0, heldBytes - checksumBytes)).digest();
  if (!digest.equals(held.subarray(heldBytes - checksumBytes, heldBytes))) {
    throw new Error("the snapshot does not have the checksum that the server sent");
  }
  await file.appendFile(held.subarray(0, heldBytes));
  return version;
}
