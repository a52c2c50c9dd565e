/** The offline tools apply the entries that a stopped member has only in its log. */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { buffer } from "node:stream/consumers";
import { op } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { configFromFlags, createNodeEnv, withStoppedMember } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test } from "vitest";

test("a stopped member's image has a transaction that its database lacks", async () => {
  const root = mkdtempSync(`${tmpdir()}/etcd-stopped-log-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  await (await startEtcd({ dataDir: `${root}/new` })).close();
  cpSync(`${root}/new`, `${root}/old`, { recursive: true });
  const etcd = await startEtcd({ dataDir: `${root}/new` });
  await etcd.client.client.kv.txn({ success: [op.get("key"), op.put("key", "only in the log")] });
  await etcd.close();
  const { config } = configFromFlags({ "data-dir": `${root}/old`, "wal-dir": `${root}/new/member/wal` });
  for (const ignoresLog of [true, false]) {
    const member = { config, ignoresLog, scratchDirectory: "", isReadOnly: true };
    const bytes = await withStoppedMember(createNodeEnv(), member, (image) => buffer(image.pieces()));
    expect(bytes.includes("only in the log")).toBe(!ignoresLog);
  }
});
