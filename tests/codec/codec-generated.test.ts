import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { errorsPage } from "../../scripts/errors-page.js";
import { generate, generatedFiles } from "../../scripts/generate.js";

it("generated modules are those of proto/: run `npm run generate`", () => {
  const files = generate(process.cwd());
  expect([...generatedFiles(process.cwd())].sort()).toEqual([...files.keys()].sort());
  for (const [path, content] of files) {
    expect(readFileSync(path, "utf8") === content, path).toBe(true);
  }
});

it("docs/reference/errors.md is that of the error table: run `npm run generate`", () => {
  expect(readFileSync("docs/reference/errors.md", "utf8")).toBe(errorsPage());
});
