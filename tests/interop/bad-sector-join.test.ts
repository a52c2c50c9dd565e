import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";
import { type BadSectorVolume, mountBadSectorVolume } from "../../harness/disk-faults/bad-sector.js";

test("with --join, a member with a bad sector in its WAL joins again and keeps its old files", async () => {
  const cluster = new JoinNodes();
  const nodes = await Promise.all(["a", "b", "c"].map((name) => cluster.add(name)));
  const [a] = nodes;
  let volume: BadSectorVolume | undefined;
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(async () => {
    await a.stop("SIGKILL");
    await volume?.close();
    await cluster.close();
  });
  const flags = cluster.flags(nodes, 3);
  for (const node of nodes) node.start(flags);
  const first = await cluster.settled(...nodes);
  await cluster.etcdctl(`--endpoints=${a.client}`, "put", "key", "value");
  await a.stop();

  volume = await mountBadSectorVolume(a.directory);
  const segment = "0000000000000000-0000000000000000.wal";
  volume.damage(join(a.directory, "member/wal", segment), 0);
  a.start(flags);
  await a.logs("input/output error");
  expect(a.log).toContain("this member needs a new id");
  expect((await cluster.settled(...nodes)).a).not.toBe(first.a);
  expect(await cluster.etcdctl(`--endpoints=${a.client}`, "get", "key")).toBe("key\nvalue\n");
  expect(readdirSync(join(a.directory, "set-aside/member/wal"))).toContain(segment);
});
