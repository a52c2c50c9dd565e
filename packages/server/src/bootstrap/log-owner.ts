/** Tells whose a write-ahead log is, without opening it. */

import { DiskError, type Env } from "../env.js";
import { WalError } from "../storage/wal/errors.js";
import { listSegments, readSegment } from "../storage/wal/log-reader.js";
import { RecordType } from "../storage/wal/record.js";

/** The metadata in the header of the log. It is undefined if there is no log, or the header cannot be read. */
export async function loggedMetadata(
  { disk, digest }: Pick<Env, "digest" | "disk">,
  directory: string,
): Promise<Uint8Array | undefined> {
  const segment = (await listSegments(disk, directory)).at(-1);
  if (segment === undefined) return undefined;
  let metadata: Uint8Array | undefined;
  await readSegment(disk, digest, directory, segment, {
    crc: 0,
    isLast: true,
    visit: ({ type, data }) => {
      if (type === RecordType.metadata && data !== undefined) metadata = Uint8Array.from(data);
      return undefined;
    },
  }).catch((error: unknown) => {
    if (!(error instanceof WalError || (error instanceof DiskError && error.code === "EIO"))) throw error;
  });
  return metadata;
}
