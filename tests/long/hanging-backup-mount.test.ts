/** Every call on the backup directory hangs, as on a network mount whose server is gone. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

/** Nobody serves this file system, so its calls wait for as long as the descriptor is open. */
const mount = 'exec 3<>/dev/fuse && mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 none "$0"';
const canMount = spawnSync("unshare", ["--mount", "sh", "-c", mount, tmpdir()]).status === 0;

test.skipIf(!canMount).concurrent.for([
  ["--backup-url", []],
  ["--backup-dir", ["--backup-interval", "1s", "--backup-copy-command", "cat > /dev/null"]],
  ["--restore-from", []],
] as const)("a member whose %s hangs writes, signs users in and exits", async ([flag, more], { onTestFinished }) => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-mount-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const isReplica = flag === "--restore-from";
  const store = isReplica ? mkdtempSync(join(tmpdir(), "etcd-mount-")) : directory;
  if (isReplica) onTestFinished(() => rmSync(store, { recursive: true }));
  const flags = ["--log-level=info", isReplica ? "--backup-url" : flag, store, ...more];
  // As PID 1 the member cannot end by a signal, and Node waits for its threads. One call would fill this pool.
  const member = await Member.start({
    name: "mount",
    command: ["unshare", "--mount", "--pid", "--kill-child", process.execPath, join(repository, "bin/etcd")],
    flags,
    environment: { UV_THREADPOOL_SIZE: "1" },
  });
  onTestFinished(() => member.stop({ force: true }).then(() => member.close()));
  if (isReplica) {
    // Only a member that has data starts with an empty store.
    await member.stop({ force: true });
    flags.push(flag, directory);
    await member.boot();
  }
  const post = async (path: string, body: object) =>
    expect(await member.post(`/v3/${path}`, JSON.stringify(body))).toMatchObject({ status: 200 });
  while (!readFileSync(member.logFile, "utf8").includes("took a backup")) await delay(50);
  expect(readFileSync(member.logFile, "utf8")).not.toContain("failed to take a backup");

  const holder = spawn("nsenter", [
    `--target=${member.pid}`,
    "--mount",
    "sh",
    "-c",
    `${mount} && echo && exec cat`,
    directory,
  ]);
  onTestFinished(() => void holder.kill());
  const [printed] = await Promise.race([once(holder.stdout, "data"), once(holder.stderr, "data")]);
  expect(String(printed)).toBe("\n");
  // Several backups become due meanwhile. A replica is read every ten seconds.
  for (let i = 0; i < (isReplica ? 70 : 20); i++) {
    await post("kv/put", { key: "a2V5", value: Buffer.alloc(200_000).toString("base64") });
    await delay(200);
  }
  await post("auth/user/add", { name: "root", password: "secret" });
  await post("auth/user/grant", { user: "root", role: "root" });
  await post("auth/enable", {});
  await post("auth/authenticate", { name: "root", password: "secret" });

  process.kill(Number.parseInt(readFileSync(`/proc/${member.pid}/task/${member.pid}/children`, "utf8"), 10), "SIGTERM");
  await member.ended();
  expect(member.logTail()).toContain("closed etcd server");
});
