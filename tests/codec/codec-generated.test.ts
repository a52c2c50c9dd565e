import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { assembleWasm, wasmModulePath } from "../../scripts/assemble-wasm.js";
import { errorsPage } from "../../scripts/errors-page.js";
import { generate, generatedFiles } from "../../scripts/generate.js";

it("generated modules are those of proto/: run `npm run generate`", () => {
  const files = generate(process.cwd());
  expect([...generatedFiles(process.cwd())].sort()).toEqual([...files.keys()].sort());
  for (const [path, content] of files) {
    expect(readFileSync(path, "utf8") === content, path).toBe(true);
  }
});

it("the LZ4 decoder is that of its WebAssembly text: run `npm run generate`", async () => {
  expect(readFileSync(wasmModulePath, "utf8")).toBe(await assembleWasm(process.cwd()));
});

it("docs/reference/errors.md is that of the error table: run `npm run generate`", () => {
  expect(readFileSync("docs/reference/errors.md", "utf8")).toBe(errorsPage());
});
