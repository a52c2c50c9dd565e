import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { FileProcess } from "./file-process.js";

test("no process is started, and this one goes on, after Node's executable was removed", async () => {
  const { execPath } = process;
  onTestFinished(() => {
    process.execPath = execPath;
  });
  process.execPath = join(import.meta.dirname, "removed", "node");
  expect(FileProcess.start("backups")).toBeUndefined();
  // Node emits the error later. Without a listener it would fail the run.
  await new Promise(setImmediate);
});
