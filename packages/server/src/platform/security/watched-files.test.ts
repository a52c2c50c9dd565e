import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { WatchedFiles } from "./watched-files.js";

test("looks once a second, and tells by the same array that nothing has changed", () => {
  const directory = mkdtempSync(join(tmpdir(), "watched-files-"));
  try {
    const paths = ["a", "b"].map((name) => join(directory, name));
    for (const path of paths) writeFileSync(path, "1");
    let nowMs = 0;
    const files = new WatchedFiles(paths, () => nowMs);
    const first = files.read();
    writeFileSync(paths[1] as string, "2");
    nowMs = 999;
    expect(files.read()).toBe(first);
    nowMs = 1000;
    const second = files.read();
    expect(second.map(String)).toEqual(["1", "2"]);
    writeFileSync(paths[1] as string, "2");
    nowMs = 2000;
    expect(files.read()).toBe(second);
    rmSync(paths[0] as string);
    nowMs = 3000;
    expect(() => files.read()).toThrow("ENOENT");
  } finally {
    rmSync(directory, { recursive: true });
  }
});
