import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";
import { type BadSectorVolume, mountBadSectorVolume } from "../../harness/disk-faults/bad-sector.js";

test("with --join, a member outlasts a passing I/O error in its WAL, and joins again after a bad sector", async () => {
  const cluster = new JoinNodes();
  const nodes = await Promise.all(["a", "b", "c"].map((name) => cluster.add(name)));
  const [a, b] = nodes;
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
  const path = join(a.directory, "member/wal", segment);
  const beyondEnd = 2 ** 40;

  // A short error moves nothing, although the others could replace the member.
  volume.damage(path, 0);
  a.start(flags);
  await a.logs("input/output error");
  volume.damage(path, beyondEnd);
  expect(await cluster.settled(...nodes)).toEqual(first);
  await Promise.all([a.stop("SIGKILL"), b.stop("SIGKILL")]);

  // After a long error, the member returns to a cluster that has no quorum without it.
  volume.damage(path, 0);
  a.start(flags);
  await a.logs("waiting to found or join a cluster");
  volume.damage(path, beyondEnd);
  await a.logs("ready to serve client requests");
  b.start(flags);
  expect(await cluster.settled(...nodes)).toEqual(first);
  expect(existsSync(join(a.directory, "set-aside"))).toBe(false);
  await a.stop();

  volume.damage(path, 0);
  a.start(flags);
  await a.logs("this member needs a new id");
  expect((await cluster.settled(...nodes)).a).not.toBe(first.a);
  expect(await cluster.etcdctl(`--endpoints=${a.client}`, "get", "key")).toBe("key\nvalue\n");
  expect(readdirSync(join(a.directory, "set-aside/member/wal"))).toContain(segment);
});
