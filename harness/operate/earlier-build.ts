/** The previous release, built from the history of this repository. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

/** 1.5, from which a running cluster upgrades. */
const commit = "4df4c37f";

/** Laid out like this repository. */
export const previousRelease: string = join(repository, "build/earlier", commit);

/** Takes minutes, once. */
export function buildPreviousRelease(): void {
  if (existsSync(join(previousRelease, "built"))) return;
  mkdirSync(previousRelease, { recursive: true });
  // Installing builds it, too.
  const script = `git -C "$0" archive ${commit} | tar --extract && npm ci --no-audit --no-fund --loglevel=error && touch built`;
  execFileSync("sh", ["-euc", script, repository], { cwd: previousRelease, stdio: ["ignore", "ignore", "inherit"] });
}
