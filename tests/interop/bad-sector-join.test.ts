import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";
import { type BadSectorVolume, mountBadSectorVolume } from "../../harness/disk-faults/bad-sector.js";

test("with --join, a member that cannot read its WAL stops, moves nothing, and prints steps that work", async () => {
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
  const path = join(a.directory, "member/wal", segment);
  const beyondEnd = 2 ** 40;

  volume.damage(path, 0);
  a.start(flags);
  await a.logs("input/output error");
  expect(a.log).toMatch(/"fatal".*start the member again.*move its data directory/);
  await a.stop();
  expect(existsSync(join(a.directory, "set-aside"))).toBe(false);

  volume.damage(path, beyondEnd);
  a.start(flags);
  expect(await cluster.settled(...nodes)).toEqual(first);
  await a.stop();

  await volume.close();
  volume = undefined;
  await a.mount();
  a.start(flags);
  expect((await cluster.settled(...nodes)).a).not.toBe(first.a);
  expect(await cluster.etcdctl(`--endpoints=${a.client}`, "get", "key")).toBe("key\nvalue\n");
});
