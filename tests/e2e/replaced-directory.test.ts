/** An operator puts other data in the place of a data directory, and only then stops the member. */

import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { contentsOf, newLayout, startMember } from "../../harness/data-files/cluster.js";

const filesIn = (directory) =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => `${path} ${crc32(readFileSync(path))}`);

/** `other` is a copy of the member's directory from before its last write. */
async function running({ hasWalDirectory }) {
  const root = mkdtempSync(join(tmpdir(), "replaced-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [data, other] = [join(root, "m0"), join(root, "other")];
  const layout = await newLayout(1);
  const failures = [];
  const flags = hasWalDirectory ? { "wal-dir": join(root, "wal") } : {};
  const start = () => startMember(layout, root, 0, { flags, onFailure: ({ message }) => failures.push(message) });
  await (await start()).close();
  cpSync(data, other, { recursive: true });
  const member = await start();
  await member.client.client.kv.put("later", "1");
  const replace = () => {
    renameSync(data, join(root, "former"));
    renameSync(other, data);
    return filesIn(data);
  };
  return { data, member, failures, start, replace };
}

test("a member that is stopped at once leaves the other data as they are", async () => {
  const { data, member, replace } = await running({ hasWalDirectory: false });
  const before = replace();
  // The log reuses its last check for a moment, so the stop may end before it notices.
  await member.close().catch(({ message }) => expect(message).toContain("deleted, moved or replaced"));
  expect(filesIn(data)).toEqual(before);
});

test("a member whose log is elsewhere stops by itself, and leaves the other data as they are", async () => {
  const { data, member, failures, replace } = await running({ hasWalDirectory: true });
  const before = replace();
  await expect.poll(() => failures).toEqual([expect.stringContaining("replaced while the member was running")]);
  await member.close();
  expect(filesIn(data)).toEqual(before);
});

test("a directory that has only lost its lock file and its database is still the member's own", async () => {
  const { data, member, failures, start } = await running({ hasWalDirectory: false });
  for (const name of ["LOCK", "lmdb-1/data.mdb"]) rmSync(join(data, "member", name));
  await member.close();
  const again = await start();
  expect(await contentsOf(again).finally(() => again.close())).toContain("later=1");
  expect(failures).toEqual([]);
});
