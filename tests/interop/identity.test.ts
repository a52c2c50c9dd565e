import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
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
  await a.logs(`${go.peer} belongs to a cluster that counts this one in`);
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
