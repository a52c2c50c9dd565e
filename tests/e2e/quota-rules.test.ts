/** Quota rules through the SDK, and across restores. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { takeBackup } from "@etcd-ts/backup";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { runTool, Subject } from "../../harness/backups/subject.js";

const root = mkdtempSync(join(tmpdir(), "etcd-quota-rules-"));
let subject: Subject;

beforeAll(async () => {
  subject = await Subject.start("ours", join(root, "data"));
});

afterAll(async () => {
  await subject.stop();
  rmSync(root, { recursive: true });
});

test("the SDK sets, replaces, lists and deletes a rule, and stores no invalid one", async () => {
  const { quota } = subject.client;
  await quota.set("team-a", { prefix: "/team-a/", keys: 1 });
  await quota.set("team-a", { prefix: "/team-a/", bytes: 500e6 });
  await expect(quota.set("bad", { prefix: "/b/", keys: -1 })).rejects.toThrow(TypeError);
  await expect(quota.set("", { prefix: "/b/", keys: 1 })).rejects.toThrow(TypeError);
  await expect(quota.set("root", { user: "root", leases: 1 })).rejects.toThrow(TypeError);
  const namespaced = new EtcdClient({ endpoints: [subject.endpoint], namespace: "n/" });
  onTestFinished(() => namespaced.close());
  await expect(namespaced.quota.set("n", { prefix: "/b/", keys: 1 })).rejects.toThrow("without a namespace");
  expect((await quota.list()).map(({ name, rule }) => [name, rule])).toEqual([
    ["team-a", { prefix: "/team-a/", bytes: 500e6 }],
  ]);
  expect([await quota.delete("team-a"), await quota.delete("team-a"), await quota.list()]).toEqual([true, false, []]);
});

test("a member that is restored from a snapshot or a backup enforces the rules of that time", async () => {
  const [snapshot, backups] = [join(root, "snapshot.db"), join(root, "backups")];
  const backUp = () => takeBackup(subject.client, backups, { fullIntervalMs: 1e12, keptMs: 0 });
  await backUp();
  const rule = { prefix: "/q/", keys: 2 };
  await subject.client.quota.set("q", rule);
  const { header } = await subject.client.kv.put("/q/1", "");
  await runTool("etcdctl", `--endpoints=${subject.endpoint}`, "snapshot", "save", snapshot);
  await subject.client.quota.delete("q");
  await backUp();
  for (const source of [[snapshot], [backups, `--revision=${header.revision}`]] as const) {
    await subject.restore(source[0], ...source.slice(1));
    const { kv, quota } = subject.client;
    expect(await quota.list()).toMatchObject([{ name: "q", rule, keys: 1, counting: false }]);
    await kv.put("/q/2", "");
    await expect(kv.put("/q/3", "")).rejects.toThrow('quota "q" exceeded');
  }
});
