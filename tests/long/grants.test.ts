/** Some thousand random requests of users with random grants; `npm run soak -- grants` makes 100 000. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

/** In a process of its own, from the built code: a test runner's rewriting is slow where so much is run. */
test("nobody is shown a key that he may not read", async () => {
  const soak = join(repository, "build/scripts/soak.js");
  const output = await promisify(execFile)(process.execPath, [soak, "grants", "--count", "3000"]).then(
    ({ stdout }) => stdout,
    ({ stdout, stderr }: { readonly stdout: string; readonly stderr: string }) => stdout + stderr,
  );
  expect(output).toMatch(/\d+ passed, 0 failed\n$/);
});
