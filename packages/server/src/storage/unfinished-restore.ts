/** The file `member/UNFINISHED_RESTORE`. It exists while a restore writes, so that part of a database is never taken for the whole. */

import { BootstrapError } from "../config/bootstrap-error.js";
import type { Disk } from "../env.js";

const pathIn = (member: string): string => `${member}/UNFINISHED_RESTORE`;

export async function beginRestore(disk: Disk, member: string): Promise<void> {
  await (await disk.open(pathIn(member), "write")).close();
  await disk.syncDirectory(member);
}

export async function finishRestore(disk: Disk, member: string): Promise<void> {
  await disk.remove(pathIn(member));
  await disk.syncDirectory(member);
}

/** Rejects with `BootstrapError` if a restore into the directory was interrupted, or still runs. */
export async function refuseUnfinishedRestore(disk: Disk, member: string): Promise<void> {
  if (!(await disk.exists(pathIn(member)))) return;
  throw new BootstrapError(
    `a restore into ${member} has not finished; unless it still runs, remove that directory, empty any --wal-dir, and restore again`,
  );
}
