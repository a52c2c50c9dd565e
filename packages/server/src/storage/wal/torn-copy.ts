/** The copy of a segment whose torn end is about to be cut off. It is only for inspection, so it never takes needed space. */

import type { Env } from "../../env.js";
import { isLackOfSpace, NoRoomError } from "../disk-space.js";

/** The member has yet to apply its log, and the copy stays until an operator deletes it. */
const freeShareMax = 1 / 4;
const reserveBytes = 16 << 20;

/** Copies the segment at `path` to `path.broken` if the disk has room. Leaves no partial copy. */
export async function copyTornSegment(
  { disk, logger }: Pick<Env, "disk" | "logger">,
  { directory, path }: { readonly directory: string; readonly path: string },
): Promise<void> {
  const bytes = await disk.readFile(path);
  if (bytes === undefined) return;
  const copyPath = `${path}.broken`;
  const freeBytes = disk.freeBytes?.(directory) ?? Number.POSITIVE_INFINITY;
  try {
    if (bytes.length > (freeBytes - reserveBytes) * freeShareMax) throw new NoRoomError();
    const copy = await disk.open(copyPath, "write");
    try {
      await copy.truncate(0);
      await copy.writeAndSync(0, [bytes]);
    } finally {
      await copy.close();
    }
  } catch (error) {
    await disk.remove(copyPath);
    if (!isLackOfSpace(error)) throw error;
    logger.log("warn", "the disk has no room for a copy of the torn WAL segment", { path });
  }
  await disk.syncDirectory(directory);
}
