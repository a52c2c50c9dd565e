/** Some hundred damaged inputs for every decoder, always the same ones; `npm run soak -- fuzz` looks for new ones. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

/** In a process of its own, from the built code: a test runner's rewriting is slow where so much is run. */
test("no decoder is brought down, or kept busy, by damaged input", async () => {
  const soak = join(repository, "build/scripts/soak.js");
  const output = await promisify(execFile)(process.execPath, [soak, "fuzz", "--count", "150"]).then(
    ({ stdout }) => stdout,
    ({ stdout, stderr }: { readonly stdout: string; readonly stderr: string }) => stdout + stderr,
  );
  expect(output).toMatch(/\d+ passed, 0 failed\n$/);
});
