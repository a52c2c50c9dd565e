/** Runs the unit test that a bug names, with the bug in the sources. harness/vitest/replaced-source.ts puts it there. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { Bug } from "./bug.js";
import { packagesDirectory, sourceWith } from "./copy.js";

type TestedBug = Bug & { readonly unitTest: string };

/** Tests outside `packages/` start the built programs, which do not have the bug. */
export function hasUnitTest(bug: Bug): bug is TestedBug {
  return bug.unitTest?.startsWith("../") === false;
}

/** Returns the names of the tests that fail. A file that does not load has none. `npm test` runs them without the bug. */
export function testsFailingWith(bug: TestedBug): readonly string[] {
  const args = ["run", "--project", "unit", "--reporter", "tap-flat", join("packages", bug.unitTest)];
  const { stdout, error } = spawnSync(process.execPath, ["node_modules/vitest/vitest.mjs", ...args], {
    cwd: join(packagesDirectory, ".."),
    env: {
      ...process.env,
      REPLACED_SOURCE_PATH: join(packagesDirectory, bug.file),
      REPLACED_SOURCE_TEXT: sourceWith(bug),
    },
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (error !== undefined) throw error;
  return stdout.match(/(?<=^not ok \d+ - \S+ > ).*(?= # time)/gm) ?? [];
}
