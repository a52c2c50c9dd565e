import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

const root = mkdtempSync(join(tmpdir(), "etcd-ci-"));
afterAll(() => rmSync(root, { recursive: true }));
cpSync(join(repository, ".ci"), join(root, ".ci"), { recursive: true });
writeFileSync(
  join(root, ".ci/steps"),
  `. "$(dirname "$0")/steps.sh"
always=1 step build echo built
step good echo "2 passed, 0 failed"
step empty echo "0 passed, 0 failed"
step bad false
needs=no-such-program step absent true
step unable sh -c 'echo checking; echo no cgroups; exit 77'
finish
`,
);

// The steps run under GNU timeout, which macOS lacks.
test.runIf(process.platform === "linux").each([
  ["good", 0, /2 passed, 0 failed\n$/],
  ["good absent", 0, /SKIPPED: no-such-program is missing.*2 passed, 0 failed\n$/s],
  ["good unable", 0, /SKIPPED: no cgroups\n.*2 passed, 0 failed\n$/s],
  ["absent", 1, /nothing was checked\n\n0 passed, 1 failed\n$/],
  ["good empty", 1, /2 passed, 1 failed\n$/],
  ["bad", 1, /0 passed, 1 failed\n$/],
  ["good god", 2, /^no step is named god; --list names them\n$/],
  ["--list", 0, /^build\ngood\nempty\nbad\nabsent\nunable\n$/],
])("the steps %s end with the code %i", (words, code, output) => {
  const { status, stdout } = spawnSync("bash", [".ci/steps", ...words.split(" ")], { cwd: root, encoding: "utf8" });
  expect(stdout).toMatch(output);
  expect(status).toBe(code);
});
