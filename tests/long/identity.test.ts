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

test("a cluster leaves localhost, ignores a forced copy, and moves to new addresses by the printed steps", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const all = await Promise.all([..."abcxdef"].map((name) => cluster.add(name)));
  const [nodes, copy, moved] = [all.slice(0, 3), all[3], all.slice(4)];
  const [a, b] = nodes;
  const at = (node, ...words) => cluster.etcdctl(`--endpoints=${node.client}`, ...words);
  const peerUrlsAt = async (node) =>
    JSON.parse(await at(node, "member", "list", "--write-out=json"))
      .members.flatMap(({ peerURLs }) => peerURLs)
      .sort();

  const local = a.peer.replace("127.0.0.1", "localhost");
  a.start({ "initial-advertise-peer-urls": local, "initial-cluster": `a=${local}` });
  await a.logs("ready to serve client requests");
  await a.stop();
  const flags = cluster.flags(nodes, 3);
  for (const node of nodes) node.start(flags);
  const ids = await cluster.settled(...nodes);
  expect(await peerUrlsAt(b)).toEqual(nodes.map(({ peer }) => peer).sort());

  await a.stop();
  await copy.mount(a.directory);
  a.start(flags);
  await at(b, "put", "key", "after the copy");
  copy.start({ ...flags, join: copy.peer, "cluster-size-file": "", "cluster-size": "1", "force-new-cluster": "true" });
  await cluster.settled(copy);
  expect(await cluster.settled(...nodes)).toEqual(ids);

  await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
  for (const [index, node] of moved.entries()) await node.mount(nodes[index].directory);
  const newFlags = cluster.flags(moved, 3);
  moved[0].start(newFlags);
  await moved[0].logs("this member waits");
  expect(await cluster.etcdctl("doctor", `--endpoints=${moved[0].peer}`)).toMatch(
    /start\s+all\s+members\s+once\s+with\s+--unsafe-rejoin/,
  );
  await moved[0].stop();
  for (const node of moved) node.start({ ...newFlags, "unsafe-rejoin": "true" });
  for (const node of moved) await node.logs("updated this member's peer URLs");
  expect(await cluster.settled(...moved)).toEqual({ d: ids.a, e: ids.b, f: ids.c });
  expect(await peerUrlsAt(moved[0])).toEqual(moved.map(({ peer }) => peer).sort());
  expect(await at(moved[0], "get", "key")).toBe("key\nafter the copy\n");
});
