/** An image of a database as a file: whole under its name, or not there. */

import type { Env } from "../../env.js";
import type { DatabaseImage } from "./database-image.js";

export interface SaveOptions {
  /** Behind the image, as snapshot files have it and databases of Go etcd do not. */
  readonly hasChecksum: boolean;
}

/** Returns the file's size. Replaces a file of that name. Rejects with `DiskError` or `ImageAbortedError`. */
export async function saveImage(
  { disk, digest }: Pick<Env, "disk" | "digest">,
  image: DatabaseImage,
  path: string,
  { hasChecksum }: SaveOptions,
): Promise<number> {
  const building = `${path}.part`;
  await disk.remove(building);
  const file = await disk.open(building, "write");
  let size = 0;
  try {
    const sum = digest.startSha256();
    for await (const piece of image.pieces()) {
      sum.update(piece);
      await file.write(size, [piece]);
      size += piece.length;
    }
    if (hasChecksum) {
      const checksum = sum.finish();
      await file.write(size, [checksum]);
      size += checksum.length;
    }
    await file.syncData();
  } catch (error) {
    await file.close();
    await disk.remove(building);
    throw error;
  }
  await file.close();
  await disk.rename(building, path);
  await disk.syncDirectory(path.includes("/") ? path.slice(0, path.lastIndexOf("/")) || "/" : ".");
  return size;
}
