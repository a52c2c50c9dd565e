/** `etcdctl space` counts the rows that a snapshot of the same store has, whether the member measures them or it reads all. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { eachRow, findRestorePoint, takeBackup } from "@etcd-ts/backup";
import { EtcdClient } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { expect, test } from "vitest";

const etcdctl = new URL("../../bin/etcdctl", import.meta.url).pathname;

interface Usage {
  readonly prefix: string;
  readonly keys: number;
  readonly liveBytes: number;
  readonly revisions: number;
  readonly historyBytes: number;
}

test("space is told by prefix, live and history apart, before and after compaction", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-space-"));
  await using etcd = await startEtcd({ memory: true });
  const { kv, auth } = etcd.client.client;
  const root = new EtcdClient({ endpoints: etcd.endpoints, credentials: { username: "root", password: "root" } });
  const measure = async (user?: "reader" | "root"): Promise<readonly Usage[]> => {
    const words = [`--endpoints=${etcd.endpoints.join()}`, ...(user === undefined ? [] : [`--user=${user}:${user}`])];
    const { stdout } = await promisify(execFile)(etcdctl, [...words, "space", "-w=json"]);
    return (JSON.parse(stdout) as Usage[]).map((usage) => ({ ...usage, prefix: atob(usage.prefix) }));
  };
  const storedBytes = async (): Promise<number> => {
    await takeBackup(root, directory, { isFull: true, fullIntervalMs: 1e9, keptMs: 0 });
    let sum = 0;
    await eachRow(await findRestorePoint(directory, undefined), (bucket, key, value) => {
      if (bucket === "key") sum += key.length + value.length;
      return undefined;
    });
    return sum;
  };
  const sumOf = (usages: readonly Usage[]): number =>
    usages.reduce((sum, { liveBytes, historyBytes }) => sum + liveBytes + historyBytes, 0);
  try {
    expect(await measure()).toEqual([]);
    // More than a page of large values, and of small ones.
    for (let i = 0; i < 60; i++) await kv.put(`/registry/pods/a/${i % 30}`, "x".repeat(50_000));
    await Promise.all(Array.from({ length: 1500 }, (_, i) => kv.put(`/registry/leases/${i}`, "x")));
    await kv.delete("/registry/pods/a/1");
    const { header } = await kv.put("plain", "x");
    const before = await measure();
    expect(before.map(({ prefix, keys, revisions }) => [prefix, keys, revisions])).toEqual([
      ["/registry/pods/", 29, 32],
      ["/registry/leases/", 1500, 0],
      ["", 1, 0],
    ]);
    for (const user of ["root", "reader"]) await auth.userAdd(user, user);
    await auth.userGrantRole("root", "root");
    await auth.roleAdd("reading");
    await auth.roleGrantPermission("reading", { type: "READ", key: "\0", rangeEnd: "\0" });
    await auth.userGrantRole("reader", "reading");
    await auth.enable();
    // Only root may ask the member to measure.
    expect(await measure("reader")).toEqual(before);
    expect(sumOf(before)).toBe(await storedBytes());
    await root.kv.compact(header.revision, { physical: true });
    const after = await measure("root");
    expect(await measure("reader")).toEqual(after);
    expect(after).toEqual(before.map((usage) => ({ ...usage, revisions: 0, historyBytes: 0 })));
    expect(sumOf(after)).toBe(await storedBytes());
  } finally {
    root.close();
    rmSync(directory, { recursive: true });
  }
});
