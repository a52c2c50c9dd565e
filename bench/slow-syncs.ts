/** The wrapper that delays a program's syncs; see faults/slow-syncs.c. */

import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../harness/repository.js";

export const slowSyncs: string = join(repository, "build", "slow-syncs");

/** Needs gcc. Other runs may be using the wrapper meanwhile. */
export function compileSlowSyncs(): void {
  const compiled = `${slowSyncs}-${Math.random()}`;
  execFileSync("gcc", [
    "-std=gnu2x",
    "-O2",
    "-Wall",
    "-pthread",
    "-o",
    compiled,
    join(repository, "bench/faults/slow-syncs.c"),
  ]);
  renameSync(compiled, slowSyncs);
}
