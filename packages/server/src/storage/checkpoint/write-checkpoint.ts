/** Leaves an index checkpoint for a database that a tool has just read whole, so that the next start need not do so again. */

import type { RestoringIndex } from "@etcd-ts/store";
import type { Env } from "../../env.js";
import { baseFrame, baseName, checkpointDirectory, databaseIdentity, FrameFile } from "./checkpoint-files.js";
import { checkpointLimits, checkSpace, isWorthCheckpoint } from "./checkpointer.js";

/** The live database of a member that does not run. */
export interface IndexedDatabase {
  /** It has all rows. */
  readonly rows: RestoringIndex;
  readonly revision: number;
  /** Of the last finished compaction, or 0. */
  readonly compactedRevision: number;
  readonly appliedIndex: number;
  readonly dataBytes: number;
  readonly owner: Uint8Array;
}

/** The member must have no checkpoint. It is only a cache, so a failure is logged and leaves none. */
export async function writeCheckpoint(
  env: Pick<Env, "digest" | "disk" | "logger">,
  memberDirectory: string,
  { rows, revision, compactedRevision, appliedIndex, dataBytes, owner }: IndexedDatabase,
): Promise<void> {
  const { disk, digest, logger } = env;
  if (!isWorthCheckpoint(checkpointLimits, rows.index.revisionCount, dataBytes)) return;
  const directory = checkpointDirectory(memberDirectory);
  const path = `${directory}/${baseName}`;
  try {
    const identity = await databaseIdentity(env, memberDirectory, owner);
    await disk.makeDirectory(directory);
    const file = new FrameFile(await disk.open(`${path}.tmp`, "write"), digest, identity);
    try {
      await file.append([baseFrame.head, revision, compactedRevision]);
      for (const piece of rows.pieces(revision, checkpointLimits.pieceBytes)) {
        checkSpace(disk, directory);
        await file.append([baseFrame.piece, 0, 0], piece);
      }
      await file.append([baseFrame.end, appliedIndex, 0]);
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.rename(`${path}.tmp`, path);
    await disk.syncDirectory(directory);
  } catch (error) {
    logger.log("warn", "failed to write the index checkpoint; the next start may read all keys", {
      error: String(error),
    });
    await disk.remove(directory);
  }
}
