/** Go's etcdutl restores what ours has salvaged, and Go etcd serves it. */

import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { clockRevision } from "../../harness/clock-revision.js";
import { Cluster, commands } from "../../harness/cluster/cluster.js";
import { flipBitIn } from "../../harness/data-files/damage.js";
import { Member } from "../../harness/member.js";
import { etcdutl, runTool } from "../../harness/programs/tools.js";

const go = (name: string) => join(import.meta.dirname, "bin", name);

test("a salvaged snapshot has its keys, leases and users in Go etcd", async () => {
  const output = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
  onTestFinished(() => rmSync(output, { recursive: true }));
  const cluster = await Cluster.start({ kinds: ["ours"] });
  onTestFinished(() => cluster.close());
  const { client, process } = cluster.members[0]!;
  const large = randomBytes(3000);
  await client.lease.grant(1000, { id: 77n });
  await client.kv.put("leased", "v", { lease: 77n });
  await client.kv.put("large", large);
  await client.auth.userAdd("root", "secret");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  await process.stop();
  flipBitIn(process.dataDirectory, large);
  const file = `${output}/salvaged.db`;
  const lowest = clockRevision();
  expect(etcdutl("salvage", file, "--data-dir", process.dataDirectory).status).toBe(0);
  const { revision } = JSON.parse(
    runTool([go("etcdutl"), "snapshot", "status", file, "-w", "json"]).output.split("\n")[0]!,
  );
  expect(revision).toBeGreaterThanOrEqual(lowest);

  const directory = ["--data-dir", `${output}/restored`];
  expect(runTool([go("etcdutl"), "snapshot", "restore", file, ...directory]).status).toBe(0);
  const restored = await Member.start({ name: "default", command: commands.go, flags: directory });
  onTestFinished(() => restored.close());
  const etcdctl = (...args: string[]) => runTool([go("etcdctl"), "--endpoints", restored.endpoint, ...args]).output;
  expect(etcdctl("get", "leased")).toContain("user name is empty");
  const asRoot = (...args: string[]) => etcdctl("--user=root:secret", ...args);
  expect(asRoot("get", "leased")).toBe("leased\nv\n");
  // The damaged row has come back from the WAL.
  expect(asRoot("get", "large", "-w", "json")).toContain(large.toString("base64"));
  expect(asRoot("lease", "timetolive", "4d", "--keys")).toContain("[leased]");
  expect(asRoot("put", "new", "v", "-w", "json")).toContain(`"revision":${revision + 1}`);
  expect(asRoot("get", "leased", "--rev=2")).toContain("compacted");
});
