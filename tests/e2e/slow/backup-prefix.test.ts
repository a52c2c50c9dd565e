/** The keys under a prefix, from a backup back into a cluster that runs. */

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { applyPrefixRestore, findRestorePoint, planPrefixRestore, takeBackup } from "@etcd-ts/backup";
import { type EtcdClient, op } from "@etcd-ts/client";
import { type EmbeddedEtcd, startEtcd } from "@etcd-ts/server";
import { afterEach, beforeEach, expect, test } from "vitest";
import { runTool } from "../../../harness/backups/subject.js";

let directory: string;
let etcd: EmbeddedEtcd;
let client: EtcdClient;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "etcd-prefix-"));
  etcd = await startEtcd({ memory: true });
  ({ client } = etcd.client);
});

afterEach(async () => {
  await etcd.close();
  rmSync(directory, { recursive: true });
});

const backUp = () => takeBackup(client, directory, { fullIntervalMs: 1e12, keptMs: 0 });
const plan = async () => planPrefixRestore(client, await findRestorePoint(directory, undefined), Buffer.from("/a/"));

async function contents() {
  const { kvs } = await client.kv.get("", { prefix: true });
  return kvs.map(
    ({ key, value, lease }) => `${Buffer.from(key)}=${Buffer.from(value)}${lease === 0n ? "" : `@${lease}`}`,
  );
}

test("etcdctl shows a preview, and with --apply restores the prefix and nothing else", async () => {
  for (const id of [1n, 2n]) await client.lease.grant(1000, { id });
  for (const key of ["/a/same", "/a/changed", "/a/deleted\n", "/a/gone before", "/b"]) await client.kv.put(key, "0");
  await backUp();
  await client.kv.put("/a/changed", "1");
  await client.kv.delete("/a/gone before");
  await client.kv.put("/a/lock", "1", { lease: 1n });
  const { header } = await client.kv.put("/a/registered", "1", { lease: 2n });
  await client.lease.revoke(1n);
  for (const key of ["/a/deleted\n", "/a/registered", "/b"]) await client.kv.delete(key);
  for (const key of ["/a/changed", "/a/new"]) await client.kv.put(key, "2");
  await backUp();
  const before = await contents();
  const words = [
    `--endpoints=${etcd.endpoints}`,
    "backup",
    "restore",
    directory,
    "--prefix=/a/",
    `--revision=${header.revision}`,
  ];
  expect((await runTool("etcdctl", ...words)).stdout.split("\n").slice(1)).toEqual([
    ...["Keys to create: 2", '  "/a/deleted\\n"', '  "/a/registered"', "Keys to overwrite: 1", '  "/a/changed"'],
    ...["Keys to keep, although the backup does not have them (see --delete): 1", '  "/a/new"'],
    ...["Keys to skip, because their leases have ended: 1", '  "/a/lock"', "Keys that are as in the backup: 1"],
    ...["Nothing was changed. To do this, run the command with --revision=10 --apply", ""],
  ]);
  expect(await contents()).toEqual(before);
  expect((await runTool("etcdctl", ...words, "--apply", "--delete")).stdout).toContain("Restored: 4 keys changed");
  expect(await contents()).toEqual(["/a/changed=1", "/a/deleted\n=0", "/a/registered=1@2", "/a/same=0"]);
});

test("the preview and a restore's summary warn if the newest files are missing", async () => {
  await client.kv.put("/a/first", "1");
  await backUp();
  await client.kv.put("/a/second", "1");
  await backUp();
  const preview = () =>
    runTool("etcdctl", `--endpoints=${etcd.endpoints}`, "backup", "restore", directory, "--prefix=/a/");
  expect((await preview()).stdout).not.toContain("Warning");
  for (const name of readdirSync(directory)) if (name.includes("-changes-")) rmSync(join(directory, name));
  const warning = "Warning: the newest files are missing: the backups end at revision 2, but had reached revision 3\n";
  expect((await preview()).stdout).toContain(warning);
  const { stdout } = await runTool("etcdutl", "snapshot", "restore", directory, `--data-dir=${directory}/restored`);
  expect(stdout).toContain(warning);
});

test("more than a transaction takes is restored, and a write since the plan is not overwritten", async () => {
  for (const part of [0, 1]) {
    await client.kv.txn({ success: Array.from({ length: 100 }, (_, i) => op.put(`/a/${part}.${i}`, `${i}`)) });
    await client.kv.put(`/a/large${part}`, "x".repeat(1 << 20));
  }
  await backUp();
  const before = await contents();
  await client.kv.delete("/a/", { prefix: true });
  const outdated = await plan();
  await client.kv.put("/a/0.99", "newer");
  await expect(applyPrefixRestore(client, outdated)).rejects.toThrow("stopped after 64 keys: a key was changed");
  expect(await client.kv.getText("/a/0.99")).toBe("newer");
  expect(await applyPrefixRestore(client, await plan())).toBe(202 - 64);
  expect(await contents()).toEqual(before);
});
