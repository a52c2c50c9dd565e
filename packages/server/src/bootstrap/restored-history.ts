/** The file `member/restored-from` names the backup history that the member's cluster was founded from. */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Disk } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";

const name = "restored-from";

export function writeRestoredHistory(disk: Disk, memberDirectory: string, history: string): Promise<void> {
  return replaceFile(disk, memberDirectory, name, `${history}\n`);
}

/** Undefined when the cluster was not founded from a backup, or this member joined it later. */
export async function readRestoredHistory(disk: Disk, memberDirectory: string): Promise<string | undefined> {
  const bytes = await disk.readFile(`${memberDirectory}/${name}`);
  return bytes && /^[0-9a-f]{8}$/m.exec(latin1FromBytes(bytes))?.[0];
}
