/** An operator puts other data in the place of a data directory, and only then stops the member. */

import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { newLayout, startMember } from "../../harness/data-files/cluster.js";

const filesIn = (directory) =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => `${path} ${crc32(readFileSync(path))}`);

test.each([
  ["at once", 0, false],
  ["after five seconds, with its log elsewhere", 5000, true],
])("a member that is stopped %s leaves the other data as they are", async (_, waitMs, hasWalDirectory) => {
  const root = mkdtempSync(join(tmpdir(), "replaced-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [data, other] = [join(root, "m0"), join(root, "other")];
  const layout = await newLayout(1);
  const options = { flags: hasWalDirectory ? { "wal-dir": join(root, "wal") } : {} };
  await (await startMember(layout, root, 0, options)).close();
  cpSync(data, other, { recursive: true });
  const member = await startMember(layout, root, 0, options);
  await member.client.client.kv.put("later", "1");

  renameSync(data, join(root, "former"));
  renameSync(other, data);
  const before = filesIn(data);
  await sleep(waitMs);
  if (hasWalDirectory) await member.close();
  else await expect(member.close()).rejects.toThrow("deleted, moved or replaced");
  expect(filesIn(data)).toEqual(before);
});
