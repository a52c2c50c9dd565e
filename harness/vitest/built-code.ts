/**
 * Lets a vitest project run the packages as they are built. Node then loads them itself, which takes a fraction of the
 * time that transforming their sources takes for each test file, and the simulator runs faster.
 */

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "vitest/config";

const source = /^(.*\/packages\/[^/]+)\/src\/(.+)\.ts$/;

export const builtFiles: RegExp = /\/packages\/[^/]+\/dist\//;

/** Resolves a package's source to its build. Tests and their helpers have none, and stay as they are. */
export const builtCode: Plugin = {
  name: "built-code",
  enforce: "pre",
  async resolveId(id, importer, options) {
    const resolved = await this.resolve(id, importer, { ...options, skipSelf: true });
    const built = resolved?.id.replace(source, "$1/dist/$2.js");
    return built !== undefined && built !== resolved?.id && existsSync(built) ? built : resolved;
  },
};

/** The project's global setup: a test run never meets a stale build. */
export function setup(): void {
  const root = join(import.meta.dirname, "../..");
  execFileSync(process.execPath, ["node_modules/typescript/bin/tsc", "-b"], { cwd: root, stdio: "inherit" });
}
