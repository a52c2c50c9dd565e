/** The database file of either server, and its place in the page cache. */

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { databaseFile } from "../../harness/data-files/damage.js";
import type { Member } from "../../harness/member.js";

export function fileOf({ dataDirectory }: Member): string {
  const isOurs = existsSync(join(dataDirectory, "member", "CURRENT"));
  return isOurs ? databaseFile(dataDirectory) : join(dataDirectory, "member", "snap", "db");
}

export function cacheFile(member: Member): Promise<void> {
  return dd(`if=${fileOf(member)}`, "of=/dev/null", "bs=1M");
}

/** The member must be stopped. The file is synced first, because only clean pages can be evicted. */
export function evictFile(member: Member): Promise<void> {
  return dd(`of=${fileOf(member)}`, "oflag=nocache", "conv=notrunc,fdatasync", "count=0");
}

async function dd(...operands: readonly string[]): Promise<void> {
  await promisify(execFile)("dd", operands);
}
