/** Real processes on old copies, clones and empty volumes. packages/sim/src/identity.slow.test.ts has many more cases. */

import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";

test("an old copy, a wiped founder and a clone never make a second cluster or a second vote", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const [a, b, c, d] = await Promise.all(["a", "b", "c", "d"].map((name) => cluster.add(name)));
  const problems = ({ checks }) => checks.filter(({ check }) => check === "identity" || check === "founders");

  a.start(cluster.flags([a], 1));
  const first = await cluster.settled(a);
  await a.stop();
  const copy = join(cluster.root, "copy");
  cpSync(a.directory, copy, { recursive: true });
  const flags = cluster.flags([a], 3);
  for (const node of [a, b, c]) node.start(flags);
  await cluster.settled(a, b, c);
  await cluster.etcdctl(`--endpoints=${b.client}`, "put", "key", "after the copy");

  // The only founder is wiped while another member is down.
  await b.stop();
  await a.mount();
  a.start(flags);
  await a.logs("adds this member when the cluster has a quorum");
  b.start(flags);
  const second = await cluster.settled(a, b, c);
  expect(second.a).not.toBe(first.a);

  await a.mount(copy);
  a.start(flags);
  const third = await cluster.settled(a, b, c);
  expect([first.a, second.a]).not.toContain(third.a);
  expect(a.log).toContain("has been permanently removed");
  expect(a.log).not.toContain("became leader");
  expect(existsSync(join(a.directory, "set-aside/member/wal"))).toBe(true);
  expect(await cluster.etcdctl(`--endpoints=${a.client}`, "get", "key")).toBe("key\nafter the copy\n");

  // The stored URL has an address, and the advertised one a name.
  await c.stop();
  await d.mount(c.directory);
  c.start({ ...flags, "initial-advertise-peer-urls": c.peer.replace("127.0.0.1", "localhost") });
  expect(await cluster.settled(a, b, c)).toEqual(third);

  d.start(flags);
  await d.logs("its files are a copy of those of member");
  const report = await cluster.diagnosis([a], (each) => problems(each).length === 2);
  expect(problems(report)).toMatchObject([
    { severity: "warning", message: expect.stringContaining("lists 1 founder for 3 members") },
    { severity: "warning", message: expect.stringContaining("A process with the data of c waits") },
  ]);
  expect(await cluster.etcdctl("doctor", `--endpoints=${d.peer}`)).toContain("its identity is in doubt");
  expect(d.log).not.toContain("started remote peer");
});
