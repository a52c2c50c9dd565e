/**
 * Backup jobs for Go etcd copy `member/snap/db`. Here that is a directory, which `cp -a`, `rsync -a` and `tar` copy without
 * complaint. So it holds a hard link to the live database's file, and `etcdutl` restores a copy of it. A member never reads it.
 */

import { type Disk, DiskError } from "../../env.js";

/**
 * Links the database in `directory`, once `member/snap/db` is a directory. If the disk refuses, this leaves no link to another
 * database, and returns the error: the member can serve without the link.
 */
export async function linkDatabase(disk: Disk, member: string, directory: string): Promise<DiskError | undefined> {
  if (disk.link === undefined || !(await disk.exists(`${member}/snap/db/.`))) return undefined;
  const link = `${member}/snap/db/data.mdb`;
  const next = `${member}/snap/db.link`;
  try {
    await disk.remove(next);
    await disk.link(`${directory}/data.mdb`, next);
    await disk.rename(next, link);
    // If both were links to one file, the rename has done nothing.
    await disk.remove(next);
    return undefined;
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    await Promise.allSettled([disk.remove(link), disk.remove(next)]);
    return error;
  }
}
