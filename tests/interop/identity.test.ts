import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { commands, until } from "../../harness/cluster/cluster.js";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";

test("a wiped founder waits while a Go member leads, and doctor's command ends the wait", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const nodes = await Promise.all(["a", "b", "go"].map((name) => cluster.add(name)));
  const [a, b, go] = nodes;
  const initial = { "initial-cluster": nodes.map(({ name, peer }) => `${name}=${peer}`).join() };
  for (const node of nodes) node.start(initial, node === go ? commands.go : commands.ours);
  const first = await cluster.settled(...nodes);
  const flags = cluster.flags([a], 3);
  for (const node of [a, b]) {
    await node.stop();
    node.start(flags);
    await cluster.settled(...nodes);
  }
  await cluster.etcdctl(`--endpoints=${nodes.map(({ client }) => client)}`, "move-leader", first.go);

  // Only the Go member's requests tell of the cluster.
  await b.stop();
  await a.mount();
  a.start(flags);
  await a.logs(`${go.peer} belongs to a cluster that lists this peer URL`);
  await a.stop();
  b.start(flags);
  await b.logs("ready to serve client requests");
  await cluster.etcdctl(`--endpoints=${b.client},${go.client}`, "move-leader", first.go);
  a.start(flags);

  const { checks } = await cluster.diagnosis([b], ({ members }) => members[0].state === "waiting");
  const [step] = checks.find(({ check }) => check === "members").steps;
  expect(step.text).toContain("The leader go runs without --join");
  await cluster.etcdctl(...step.commands[0].split(" ").slice(1));
  expect((await cluster.settled(...nodes)).a).not.toBe(first.a);
});

test("a spare replaces a dead member at whose address an unrelated Go etcd runs", async () => {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const [a, b, c, spare] = await Promise.all(["a", "b", "c", "spare"].map((name) => cluster.add(name)));
  const flags = { ...cluster.flags([a, b, c], 3), "join-dead-time": "3s" };
  for (const node of [a, b, c]) node.start(flags);
  await cluster.settled(a, b, c);
  await c.mount();
  c.start({ "initial-cluster": `c=${c.peer}` }, commands.go);
  await c.logs("ready to serve client requests");
  spare.start(flags);
  expect(Object.keys(await cluster.settled(a, b, spare)).sort()).toEqual(["a", "b", "spare"]);
});

/**
 * A Go cluster grows from one member, which then dies. Its address and ids go to a sole voter with `--join`, which stops.
 * That runs on its own files, or on an old copy of the dead member's.
 */
async function stoppedSoleVoter(files) {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const [a, b, c] = await Promise.all(["a", "b", "c"].map((name) => cluster.add(name)));
  const listing = (...nodes) => ({ "initial-cluster": nodes.map(({ name, peer }) => `${name}=${peer}`).join() });
  const volume = join(cluster.root, "volume");
  a.start(listing(a), files === "old copy" ? commands.go : commands.ours);
  const { a: id } = await cluster.settled(a);
  await cluster.etcdctl(`--endpoints=${a.client}`, "put", "key", "first");
  await a.stop();
  cpSync(a.directory, volume, { recursive: true });
  if (files !== "old copy") await a.mount();

  a.start(listing(a), commands.go);
  await cluster.settled(a);
  for (const nodes of [
    [a, b],
    [a, b, c],
  ]) {
    const node = nodes.at(-1);
    const add = [`--endpoints=${a.client}`, "member", "add", node.name, `--peer-urls=${node.peer}`];
    await until("an added member", 90_000, async () => (await cluster.etcdctl(...add)) || undefined);
    node.start({ ...listing(...nodes), "initial-cluster-state": "existing" }, commands.go);
    await cluster.settled(...nodes);
  }
  await cluster.etcdctl(`--endpoints=${a.client}`, "put", "key", "of Go");
  await a.mount(volume);
  const expectStop = async () => {
    a.start(cluster.flags([a], 1));
    await a.logs("two possible causes");
    expect(a.log).toMatch(
      new RegExp(`at (${b.peer}|${c.peer}) leads.*unrelated.*member remove ${id}.*old copy.*member replace ${id}`),
    );
    await a.stop();
  };
  await expectStop();
  return { cluster, nodes: [a, b, c], id, listing, expectStop };
}

test("a sole voter at the address of an unrelated Go cluster's dead member runs after either step of its error", async () => {
  const { cluster, nodes, id } = await stoppedSoleVoter("unrelated");
  const [a, b, c] = nodes;
  const valueAt = ({ client }) => cluster.etcdctl(`--endpoints=${client}`, "get", "key", "--print-value-only");
  const moved = await cluster.add("moved");
  await moved.mount(a.directory);
  moved.start(cluster.flags([moved], 1));
  await cluster.settled(moved);
  expect(await valueAt(moved)).toBe("first\n");
  await moved.stop();

  const remove = [`--endpoints=${b.client}`, "member", "remove", id];
  await until("the removal", 90_000, async () => (await cluster.etcdctl(...remove)) || undefined);
  await cluster.settled(b, c);
  a.start(cluster.flags([a], 1));
  await cluster.settled(a);
  expect([await valueAt(a), await valueAt(b)]).toEqual(["first\n", "of Go\n"]);
  expect(a.log).not.toContain("two possible causes");
});

test("an old copy of a Go cluster's first member gets the same error, and its step works", async () => {
  const { cluster, nodes, id, listing, expectStop } = await stoppedSoleVoter("old copy");
  const [a, b] = nodes;
  await expectStop();
  await a.mount();
  const replaced = cluster.etcdctl(`--endpoints=${b.client}`, "member", "replace", id);
  await cluster.diagnosis([b], ({ members }) => members.length === 3 && members.every((member) => member.id !== id));
  a.start({ ...listing(...nodes), "initial-cluster-state": "existing" });
  expect(await replaced).toContain("INITIAL_CLUSTER_STATE");
  await cluster.settled(...nodes);
  expect(await cluster.etcdctl(`--endpoints=${a.client}`, "get", "key")).toBe("key\nof Go\n");
});
