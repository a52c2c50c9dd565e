import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { prepareDirectory, withPart } from "./directory.js";

test("the unfinished files of killed backups are removed after a day, and those of other programs never", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-directory-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const partName = () => withPart(directory, async (path) => basename(path));
  const [killed, running, ofFirstRelease] = [await partName(), await partName(), "17-1790000000000.part"];
  const foreign = ["snapshot.db.part", "2026-12.part"];
  for (const name of [killed, running, ofFirstRelease, ...foreign]) writeFileSync(join(directory, name), "");
  mkdirSync(join(directory, "copy.part"));
  for (const name of readdirSync(directory)) {
    const time = new Date(Date.now() - (name === running ? 23 : 25) * 3_600_000);
    utimesSync(join(directory, name), time, time);
  }
  await prepareDirectory(directory);
  expect(readdirSync(directory).sort()).toEqual([running, ...foreign, "copy.part"].sort());
});
