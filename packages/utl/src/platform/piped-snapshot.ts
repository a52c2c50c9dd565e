/** A snapshot that comes through a pipe. Its pages are not read in order, so it is copied to a temporary file first. */

import { open } from "node:fs/promises";
import { type InputStream, openInput } from "@etcd-ts/cli";
import type { ToolEnv } from "../tool-env.js";
import { withScratch } from "./scratch.js";

/** Offsets in the first meta page. Source: bbolt internal/common/meta.go. */
const meta = { magicAt: 16, pageSizeAt: 24, pageCountAt: 56, end: 64 } as const;
const magic = 0xed0cdaed;
const sectorBytes = 512;
const checksumBytes = 32;

export const withSeekable: ToolEnv["withSeekable"] = async (path, parents, use) => {
  const input = await openInput(path);
  if (input === undefined) return use(path);
  return withScratch(parents, async (scratch) => {
    await copySnapshot(input, `${scratch}/db`);
    return use(`${scratch}/db`);
  });
};

/** The end of a pipe does not say whether its writer has failed, so the size is checked even if the checksum is not. */
async function copySnapshot({ name, chunks }: InputStream, path: string): Promise<void> {
  let head = Buffer.alloc(0);
  let size = 0;
  const file = await open(path, "wx", 0o600);
  try {
    for await (const chunk of chunks) {
      if (head.length < meta.end) head = Buffer.concat([head, chunk]);
      if (head.length >= meta.end && head.readUInt32LE(meta.magicAt) !== magic) {
        throw new Error(`${name} is not a snapshot; if it is compressed or encrypted, decode it first`);
      }
      await file.appendFile(chunk).catch((error: Error) => {
        throw new Error(`cannot copy ${name} to ${path}: ${error.message}`);
      });
      size += chunk.length;
    }
  } finally {
    await file.close();
  }
  if (size === 0) throw new Error(`${name} is empty`);
  const hasAllPages =
    size >= meta.end && size >= head.readUInt32LE(meta.pageSizeAt) * Number(head.readBigUInt64LE(meta.pageCountAt));
  if (!hasAllPages || ![0, checksumBytes].includes(size % sectorBytes)) {
    throw new Error(`the snapshot from ${name} is cut short, or has other data behind it: it ends after ${size} bytes`);
  }
}
