/** A member notes its backup history in its data directory, which may be full when backups matter most. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { findRestorePoint, Repository } from "@etcd-ts/backup";
import { startEtcd } from "@etcd-ts/server";
import { createNodeEnv, DiskError } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test, vi } from "vitest";
import { openContinuousBackup } from "../../packages/server/src/embed/continuous-backup.js";
import { MemoryDisk } from "../../packages/server/src/storage/memory/memory-disk.js";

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

test("a forced member goes on when another one leads and its note cannot be removed", async () => {
  const root = mkdtempSync(`${tmpdir()}/etcd-backup-notes-`);
  const log = vi.fn();
  const env = { ...createNodeEnv(), logger: { log } };
  const etcd = await startEtcd({ memory: true }, { env });
  const remove = vi.fn().mockRejectedValue("EIO");
  const disk = Object.assign(new MemoryDisk({ forgets: () => false }), { remove });
  await disk.makeDirectory("/data/member/forced-start");
  const config = { backupUrl: root, dataDir: "/data", memory: true, advertiseClientUrls: [] };
  const backup = await openContinuousBackup({ disk, process: {} }, config, 60_000);
  onTestFinished(async () => {
    await backup.stop();
    await etcd.close();
    rmSync(root, { recursive: true });
  });
  const subscribe = vi.spyOn(etcd.member, "onLeaderChange");
  vi.spyOn(etcd.member, "isLeader", "get").mockReturnValue(false);
  await backup.start(etcd.member);
  const leader = vi.spyOn(etcd.member, "leader", "get");
  const removalsAfter = (id) => {
    leader.mockReturnValue(id);
    for (const [listener] of subscribe.mock.calls) listener();
    return remove.mock.calls.length;
  };
  expect([0n, etcd.member.memberId, 2n, 3n].map(removalsAfter)).toEqual([0, 0, 1, 1]);
  leader.mockRestore();
  const warning = ["warn", "failed to note the backup history in the data directory", { error: "EIO" }];
  await expect.poll(() => log.mock.calls).toContainEqual(warning);
});

test("a forced member that starts under another leader does not begin a history when it leads again", async () => {
  const root = mkdtempSync(`${tmpdir()}/etcd-backup-notes-`);
  const etcd = await startEtcd({ memory: true });
  const disk = new MemoryDisk({ forgets: () => false });
  await disk.makeDirectory("/data/member/forced-start");
  const config = { backupUrl: root, dataDir: "/data", memory: true, advertiseClientUrls: [] };
  const backup = await openContinuousBackup({ disk, process: {} }, config, 60_000);
  vi.spyOn(etcd.member, "isLeader", "get").mockReturnValue(false);
  const leader = vi.spyOn(etcd.member, "leader", "get").mockReturnValue(2n);
  onTestFinished(async () => {
    leader.mockRestore();
    await backup.stop();
    await etcd.close();
    rmSync(root, { recursive: true });
  });
  await backup.start(etcd.member);
  await expect.poll(() => disk.exists("/data/member/forced-start")).toBe(false);
});
