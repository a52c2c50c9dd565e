/** A snapshot from a running member into a file. */

import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import type { CallOptions, EtcdClient } from "@etcd-ts/client";
import { checksumBytes } from "./checksum.js";

/** A database is made of pages, the smallest of which have this many bytes. */
const pageBytesMin = 512;

export interface ReceiveOptions extends CallOptions {
  /** It is called with the bytes received so far, and with the total. */
  readonly onProgress?: ((sizeBytes: number, totalBytes: number) => void) | undefined;
}

/** Returns the member's version, empty of old ones. Rejects unless what came has the checksum that came with it. */
export async function receiveSnapshot(
  client: EtcdClient,
  file: FileHandle | { appendFile(bytes: Uint8Array): Promise<void> },
  { onProgress, ...options }: ReceiveOptions = {},
): Promise<string> {
  let version = "";
  let size = 0;
  const hash = createHash("sha256");
  let tail = Buffer.alloc(0);
  for await (const { blob, version: announced, remainingBytes } of client.maintenance.snapshot(options)) {
    version ||= announced;
    await file.appendFile(blob);
    size += blob.length;
    onProgress?.(size, size + Number(remainingBytes));
    // The last bytes are the digest of all before them.
    const pending = Buffer.concat([tail, blob]);
    const end = Math.max(0, pending.length - checksumBytes);
    hash.update(pending.subarray(0, end));
    tail = pending.subarray(end);
  }
  if (size % pageBytesMin !== checksumBytes) throw new Error(`sha256 checksum not found [bytes: ${size}]`);
  if (!hash.digest().equals(tail)) throw new Error("the snapshot does not have the checksum that the server sent");
  return version;
}
