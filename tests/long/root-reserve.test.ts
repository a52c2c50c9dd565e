/** A member that runs as root, on an ext4 disk that is full for every other user. Needs root and a loop device. */

import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

test("it starts, warns, and serves writes, compactions and a defragmentation", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-reserve-"));
  const [image, volume] = [join(directory, "image"), join(directory, "volume")];
  chmodSync(directory, 0o755);
  mkdirSync(volume);
  execFileSync("mkfs.ext4", ["-q", "-m", "40", image, "600M"]);
  execFileSync("mount", ["-o", "loop", image, volume]);
  onTestFinished(() => {
    execFileSync("umount", ["--lazy", volume]);
    rmSync(directory, { recursive: true });
  });
  chmodSync(volume, 0o777);
  spawnSync("dd", ["if=/dev/zero", `of=${volume}/filler`, "bs=1M"], { uid: 65534, gid: 65534 });
  const { bavail, bsize } = statfsSync(volume);
  expect(bavail * bsize).toBeLessThan(1 << 20);

  let log = "";
  const member = await Member.start({
    name: "root",
    command: [process.execPath, join(repository, "bin/etcd")],
    dataDirectory: join(volume, "data"),
    onLog: (text) => (log += text),
  });
  onTestFinished(() => member.close());
  const client = new EtcdClient({ endpoints: [member.endpoint] });
  onTestFinished(() => client.close());
  for (let round = 0; round < 20; round++) {
    const { header } = await client.kv.put("key", randomBytes(500_000));
    await client.kv.compact(header.revision, { physical: true });
  }
  await client.maintenance.defragment();
  expect(log.match(/the disk is full except for the space that is reserved for root/g)).toHaveLength(1);
  expect((await member.get("/metrics")).body).toMatch(/resource_state\{resource="data-disk-bytes"\} 1\n/);
}, 120_000);
