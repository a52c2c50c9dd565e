import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { afterAll, expect, test, vi } from "vitest";

const compiler = fileURLToPath(new URL("bin/tsc", import.meta.resolve("typescript/package.json")));
const packageFolder = fileURLToPath(new URL("../..", import.meta.url));
// Beside the package's own modules, so that its name resolves.
const folder = mkdtempSync(join(packageFolder, ".readme-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("the counter in the README runs as written", async () => {
  const readme = readFileSync(join(packageFolder, "README.md"), "utf8");
  const [, code = ""] = /```ts\n([\s\S]*?)```/.exec(readme) ?? [];
  expect(code.split("\n").length).toBeLessThan(65);
  const file = join(folder, "counter.ts");
  writeFileSync(file, code);
  // Strictly typed too, but for the one liberty that keeps the example short.
  const options =
    "--strict --noEmit --target es2023 --module nodenext --lib es2023,dom --customConditions @etcd-ts/source";
  const { stdout } = spawnSync(process.execPath, [compiler, ...options.split(" "), "--ignoreConfig", file], {
    encoding: "utf8",
  });
  expect(stdout).toBe("");
  const printed: unknown[] = [];
  const log = vi.spyOn(console, "log").mockImplementation((value) => void printed.push(value));
  await import(/* @vite-ignore */ pathToFileURL(file).href);
  log.mockRestore();
  expect(printed).toEqual([[6, 6, 6]]);
});
