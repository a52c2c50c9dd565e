/** Real processes on old copies, clones and empty volumes. packages/sim/src/long/identity.test.ts has many more cases. */

import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";

test("an old copy, a wiped founder and a clone never make a second cluster or a second vote", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const [a, b, c, d] = await Promise.all(["a", "b", "c", "d"].map((name) => cluster.add(name)));
  const problems = ({ checks }) => checks.filter(({ check }) => check === "identity");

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
  const report = await cluster.diagnosis([a], (each) => problems(each).length === 1);
  expect(problems(report)).toMatchObject([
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

test("doctor names a member with another join token or cluster name, and shows neither", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const nodes = await Promise.all(["a", "b", "c"].map((name) => cluster.add(name)));
  const [a, , c] = nodes;
  const flags = cluster.flags(nodes, 3);
  for (const node of nodes) node.start(flags);
  await cluster.settled(...nodes);
  const otherToken = join(cluster.root, "other-token");
  writeFileSync(otherToken, "a secret of somebody else\n");

  for (const [changed, expected] of [
    [{ "join-token-file": otherToken }, /^c has another join token than (a, b|b, a)\.[^|]*$/],
    [{ "initial-cluster-token": "a secret name" }, /^c has another cluster name than (a, b|b, a)\.[^|]*$/],
    [{}, /^$/],
  ]) {
    await c.stop();
    c.start({ ...flags, ...changed });
    await cluster.settled(...nodes);
    const report = await cluster.diagnosis([a], ({ checks }) =>
      expected.test(checks.flatMap(({ check, message }) => (check === "join" ? message : [])).join("|")),
    );
    const shown = JSON.stringify(report) + (await (await fetch(`${a.client}/console/cluster.json`)).text());
    expect(shown).not.toMatch(/a secret|token:/);
  }
});

test("the steps of the error work after the WAL's device was missing for one start (this needs root)", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const nodes = await Promise.all(["a", "b", "c"].map((name) => cluster.add(name)));
  const [a, b, c] = nodes;
  const [device, mountPoint, elsewhere] = ["device", "mount", "elsewhere"].map((name) => join(cluster.root, name));
  for (const path of [device, mountPoint, elsewhere]) mkdirSync(path);
  const mounted = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', device, mountPoint];
  const flags = cluster.flags(nodes, 3);
  const restart = async ({ isMounted }) => {
    await a.stop();
    a.start({ ...flags, "wal-dir": `${mountPoint}/wal` }, [...(isMounted ? mounted : []), ...commands.ours]);
  };
  await restart({ isMounted: true });
  for (const node of [b, c]) node.start(flags);
  await cluster.settled(...nodes);
  await cluster.etcdctl(`--endpoints=${a.client}`, "put", "key", "value");
  await restart({ isMounted: false });
  const second = await cluster.settled(...nodes);
  await restart({ isMounted: true });
  await a.logs("failed to start etcd");
  expect(a.log).toMatch(new RegExp(`move the files in ${mountPoint}/wal elsewhere.*Otherwise unmount the device`));

  // Without a quorum the member goes on from the hidden log.
  await c.stop();
  await restart({ isMounted: false });
  await a.logs("ready to serve client requests");
  c.start(flags);
  expect(await cluster.settled(...nodes)).toEqual(second);

  for (const name of readdirSync(join(device, "wal"))) renameSync(join(device, "wal", name), join(elsewhere, name));
  await restart({ isMounted: true });
  expect((await cluster.settled(...nodes)).a).not.toBe(second.a);
  expect(await cluster.etcdctl(`--endpoints=${a.client}`, "get", "key")).toBe("key\nvalue\n");
});
