/** An earlier build of ours, made from the history of this repository. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

/** The last release, whose data lie in tests/e2e/kept-data, too. */
const commit = "b0a6836";

/** Its directory, laid out like this repository. */
export const earlierBuild: string = join(repository, "build/earlier", commit);

/** Takes minutes, once. */
export function buildEarlier(): void {
  if (existsSync(join(earlierBuild, "built"))) return;
  mkdirSync(earlierBuild, { recursive: true });
  // Installing builds it, too.
  const script = `git -C "$0" archive ${commit} | tar --extract && npm ci --no-audit --no-fund --loglevel=error && touch built`;
  execFileSync("sh", ["-euc", script, repository], { cwd: earlierBuild, stdio: ["ignore", "ignore", "inherit"] });
}
