/** Judges a disk by what the member still needs there. */

import { type Amounts, type ResourceUse, resourceUse } from "@etcd-ts/api";
import { logReserveBytes } from "../consensus/log-space.js";
import { freeBytesMin } from "../storage/backend/commit-room.js";

export interface DiskAmounts {
  readonly bytes: Amounts | undefined;
  readonly inodes: Amounts | undefined;
  /** The member can write these too, although they count as used. A disk that has only them left is low, and not exhausted. */
  readonly rootOnlyBytes?: number;
}

/** What a disk holds. */
export interface DiskContents {
  /** `growthBytes` is what the quota still allows. It is infinite without a quota. */
  readonly database?: { readonly sizeBytes: number; readonly growthBytes: number };
  readonly walBytesMax?: number;
}

/** A defragmentation, a received snapshot and a repair each build a second database, with blocks rounded up to pages. */
const copyBytesPerByte = 1.2;
/** A disk may be too small for the quota on purpose, so room for growth is asked for only up to this share of it. */
const growthShareMax = 1 / 20;
/** A member creates only a few files at a time: WAL segments, a second database, a checkpoint. */
export const spareFiles = { needed: 32, minimum: 4 } as const;

export function diskRows(disk: "data" | "wal", amounts: DiskAmounts, contents: DiskContents): ResourceUse[] {
  const { bytes, inodes, rootOnlyBytes = 0 } = amounts;
  return [
    ...(bytes
      ? [resourceUse(`${disk}-disk-bytes`, { ...bytes, ...needsOf(contents, bytes.limit, rootOnlyBytes) })]
      : []),
    ...(inodes ? [resourceUse(`${disk}-disk-inodes`, { ...inodes, ...spareFiles })] : []),
  ];
}

function needsOf(
  { database, walBytesMax = 0 }: DiskContents,
  diskBytes: number,
  rootOnlyBytes: number,
): Pick<Amounts, "needed" | "minimum"> {
  // The database refuses a commit that might leave less than `freeBytesMin`, and a few large writes take as much.
  const minimum = database === undefined ? freeBytesMin : 2 * freeBytesMin;
  // The WAL may fill a small disk up to its own reserve again and again, and that is no shortage.
  const reserveBytes = Math.max(minimum, logReserveBytes(walBytesMax) / 2);
  const workingBytes = minimum + reserveBytes + (database?.sizeBytes ?? 0) * copyBytesPerByte;
  const grownBytes = workingBytes + walBytesMax + (database?.growthBytes ?? 0);
  return {
    minimum: minimum - rootOnlyBytes,
    needed: Math.ceil(Math.max(workingBytes, Math.min(grownBytes, diskBytes * growthShareMax))),
  };
}
