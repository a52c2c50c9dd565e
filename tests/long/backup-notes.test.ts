/** A member notes its backup history in its data directory, which may be full when backups matter most. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { findRestorePoint, Repository } from "@etcd-ts/backup";
import { startEtcd } from "@etcd-ts/server";
import { createNodeEnv, DiskError } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test } from "vitest";

test.each([
  ["backup-url", {}],
  ["backup-dir", { "backup-interval": "1s" }],
])("--%s goes on when its history cannot be noted", async (flag, flags) => {
  const root = mkdtempSync(`${tmpdir()}/etcd-backup-notes-`);
  const logged = [];
  const env = { ...createNodeEnv(), logger: { log: (_level, message) => logged.push(message) } };
  const open = env.disk.open.bind(env.disk);
  env.disk.open = (path, mode) =>
    path.includes("backup-history") ? Promise.reject(new DiskError("open", path, "ENOSPC")) : open(path, mode);
  const etcd = await startEtcd({ dataDir: `${root}/data`, [flag]: `${root}/store`, ...flags }, { env });
  onTestFinished(() => etcd.close().then(() => rmSync(root, { recursive: true })));
  await expect.poll(() => logged).toContain("failed to note the backup history in the data directory");
  const { header } = await etcd.client.client.kv.put("key", "value");
  const latest = () => Repository.use(`${root}/store`, {}, (backups) => findRestorePoint(backups, undefined));
  await expect.poll(latest).toMatchObject({ revision: header.revision });
});
