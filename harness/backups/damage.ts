/** Random damage to a directory of backups. */

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Below } from "./operations.js";

/** Removes, truncates or changes one or two backup files. Returns the names of those that are still there. */
export function damageFiles(directory: string, below: Below): ReadonlySet<string> {
  // The name of a history's record is a dot and its id, which may begin with "db".
  const names = readdirSync(directory).filter((name) => /.\.[dp]b/.test(name));
  const damaged = new Set<string>();
  for (const name of new Set([0, 1].map(() => names[below(names.length)] ?? ""))) {
    const path = join(directory, name);
    const bytes = readFileSync(path);
    const at = below(bytes.length);
    const how = below(4);
    if (how < 2) rmSync(path);
    else damaged.add(name);
    if (how === 2) writeFileSync(path, bytes.subarray(0, at));
    if (how === 3) writeFileSync(path, bytes.fill((bytes[at] ?? 0) ^ 1, at, at + 1));
  }
  return damaged;
}
