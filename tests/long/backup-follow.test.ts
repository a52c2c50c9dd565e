/** `etcdctl backup --follow` with several endpoints. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, Repository, verifyBackups } from "@etcd-ts/backup";
import { expect, onTestFinished, test } from "vitest";
import { restoredStateOf, stateOf } from "../../harness/backups/state.js";
import { Trio } from "../../harness/backups/trio.js";
import { until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

test("it continues with another member when its own stops, and ships the last write when it is interrupted", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-follow-"));
  const [store, trio] = [join(root, "store"), new Trio()];
  onTestFinished(() => trio.stop().then(() => rmSync(root, { recursive: true })));
  await trio.start(root);
  const leader = await trio.leader();
  const first = trio.members.find((member) => member !== leader);
  const words = [join(repository, "bin/etcdctl"), `--endpoints=${first.endpoint},${leader.endpoint}`, "backup", store];
  const child = spawn("node", [...words, "--follow", "--command-timeout=30s"], {
    env: memberEnvironment,
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (text) => (output += text));
  const started = (count) => until("start", 60_000, async () => output.split("Following").length > count || undefined);
  await started(1);
  await first.stop();
  await leader.client.kv.put("a", "while no member is followed");
  await started(2);
  await leader.client.kv.put("b", "last");
  child.kill("SIGTERM");
  expect(await once(child, "exit")).toEqual([0, null]);
  await Repository.use(store, {}, async (backups) => {
    expect(await verifyBackups(backups)).toMatchObject([{ problems: [] }]);
    expect(await restoredStateOf(await findRestorePoint(backups, undefined))).toEqual(await stateOf(leader.client));
  });
});
