/** Earlier releases, built from the history of this repository. Their data is in tests/e2e/kept-data, too. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

/** 1.5, from which a running cluster upgrades. */
export const previousRelease = "4df4c37f";
export const release110 = "78a3b1eb";

/** Laid out like this repository. */
export function releaseDirectory(release: string): string {
  return join(repository, "build/earlier", release);
}

/** Takes minutes, once. */
export function buildRelease(release: string): void {
  const directory = releaseDirectory(release);
  if (existsSync(join(directory, "built"))) return;
  mkdirSync(directory, { recursive: true });
  // Installing builds it, too.
  const script = `git -C "$0" archive ${release} | tar --extract && npm ci --no-audit --no-fund --loglevel=error && touch built`;
  execFileSync("sh", ["-euc", script, repository], { cwd: directory, stdio: ["ignore", "ignore", "inherit"] });
}
