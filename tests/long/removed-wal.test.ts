/** Writes to a file that has lost its name succeed, and no restart finds them. */

import { cpSync, renameSync, rmSync, truncateSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { newLayout, startMember } from "../../harness/data-files/cluster.js";
import { withDirectory } from "../../packages/server/src/storage/wal/testing/directory.js";

const segment = "0000000000000000-0000000000000000.wal";

function replace(path: string): void {
  cpSync(path, `${path}.copy`, { recursive: true });
  rmSync(path, { recursive: true });
  renameSync(`${path}.copy`, path);
}

test.each([
  ["its segment is deleted", true, (wal) => rmSync(`${wal}/${segment}`)],
  ["its segment is replaced by a copy", true, (wal) => replace(`${wal}/${segment}`)],
  ["its directory is moved", true, (wal) => renameSync(wal, `${wal}.old`)],
  ["its directory is replaced while it is idle", false, replace],
])("a member stops when %s", (_name, writes, change) =>
  withDirectory(async (root) => {
    let onFailure: (error: Error) => void;
    const failure = new Promise<Error>((resolve) => (onFailure = resolve));
    const etcd = await startMember(await newLayout(1), root, 0, { onFailure });
    try {
      await etcd.client.client.kv.put("a", "1");
      change(`${root}/m0/member/wal`);
      // Longer than a check's result is reused.
      await delay(20);
      if (writes) await expect(etcd.client.client.kv.put("b", "2")).rejects.toThrow();
      expect((await failure).message).toMatch(/deleted, moved or replaced.*member\/wal\/0+-0+\.wal/);
    } finally {
      await etcd.close();
    }
  }),
);

test("a member stops when its segment is truncated, and does not start again without the lost records", () =>
  withDirectory(async (root) => {
    const layout = await newLayout(1);
    let onFailure: (error: Error) => void;
    const failure = new Promise<Error>((resolve) => (onFailure = resolve));
    // The database does not have the put, so it cannot show the loss.
    const flags = { "backend-batch-interval": "1h" };
    const etcd = await startMember(layout, root, 0, { onFailure, flags });
    try {
      await etcd.client.client.kv.put("a", "x".repeat(10_000));
      await delay(20);
      const path = `${root}/m0/member/wal/${segment}`;
      truncateSync(path, 5000);
      expect((await failure).message).toMatch(/was truncated while the member was running.*0+-0+\.wal/);
      // The process of a member that has failed ends without a commit.
      cpSync(`${root}/m0`, `${root}/after/m0`, { recursive: true });
    } finally {
      await etcd.close();
    }
    await expect(startMember(layout, `${root}/after`, 0)).rejects.toThrow("has lost synced records");
  }));
