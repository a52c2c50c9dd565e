/** The open file of a database that has lost its name may be the only copy of the data. */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test, vi } from "vitest";
import { contentsOf, newLayout, startMember } from "../../harness/data-files/cluster.js";
import { databaseFile } from "../../harness/data-files/damage.js";
import { withDirectory } from "../../packages/server/src/storage/wal/testing/directory.js";

function replace(path: string): void {
  rmSync(path);
  writeFileSync(path, "another file");
}

test.concurrent.each([
  ["deleted", (path) => rmSync(path)],
  ["moved with its directory", (path) => renameSync(dirname(path), `${dirname(path)}.old`)],
  ["replaced", replace],
])("a running member writes its database again when the file is %s", (name, change) =>
  withDirectory(async (root) => {
    const layout = await newLayout(1);
    const etcd = await startMember(layout, root, 0);
    const path = databaseFile(`${root}/m0`);
    let contents: string;
    try {
      for (let i = 0; i < 5; i++) await etcd.client.client.kv.put(`key${i}`, "before");
      await etcd.client.client.maintenance.hash();
      change(path);
      // Large enough for a commit in the worker thread.
      await etcd.client.client.kv.put("large", "x".repeat(600_000));
      await vi.waitUntil(() => databaseFile(`${root}/m0`) !== path, { timeout: 25_000 });
      await etcd.client.client.kv.put("key0", "after");
      contents = await contentsOf(etcd);
    } finally {
      await etcd.close();
    }
    expect(existsSync(path) && readFileSync(path, "utf8")).toBe(name === "replaced" && "another file");
    const restarted = await startMember(layout, root, 0);
    try {
      expect(await contentsOf(restarted)).toBe(contents);
    } finally {
      await restarted.close();
    }
  }),
);
